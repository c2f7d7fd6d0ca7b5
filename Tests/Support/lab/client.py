"""HTTP requests, and a client that streams chats and checks their answers. No request is repeated, and none uses a
proxy."""

import concurrent.futures
import contextlib
import http.client
import itertools
import json
import socket
import threading
import time
import urllib.parse
from typing import NamedTuple


@contextlib.contextmanager
def request(url, body=None, method=None, headers=(), timeout=60, source=None, unix_socket=None):
    """Yields the open response. `body` is sent as JSON, and `source` is the address of the client."""
    parts = urllib.parse.urlsplit(url)
    kind = http.client.HTTPSConnection if parts.scheme == "https" else http.client.HTTPConnection
    connection = kind(parts.netloc, timeout=timeout, source_address=source and (source, 0))
    with contextlib.closing(connection):
        if unix_socket:
            connection.sock = socket.socket(socket.AF_UNIX)
            connection.sock.settimeout(timeout)
            connection.sock.connect(str(unix_socket))
        path = parts._replace(scheme="", netloc="").geturl()
        if body is None:
            connection.request(method or "GET", path, headers=dict(headers))
        else:
            connection.request(method or "POST", path, json.dumps(body),
                               {"Content-Type": "application/json", **dict(headers)})
        with connection.getresponse() as response:
            yield response


def ask(url, body=None, limit=None, **options):
    """The status and the text of an answer. If no whole answer arrives, the status is None and the text is the error.

    smg sends a comment every 15 s on a stalled stream, so a longer timeout never ends it. With `limit`, it ends at the
    first comment or event after so many seconds.
    """
    begun, start = time.monotonic(), b""
    try:
        with request(url, body, **options) as response:
            while limit and response.chunked and (part := response.read1()):
                start += part
                if time.monotonic() - begun > limit:
                    raise TimeoutError(f"no end after {limit} s")
            return response.status, (start + response.read()).decode(errors="replace")
    except (OSError, http.client.HTTPException) as error:
        return None, repr(error)


class Question(NamedTuple):
    prompt: str = "Who answers?"
    tokens: int = 8
    answer: str | None = None  # None accepts every whole answer.

    def body(self):
        return {"model": "glm-5", "messages": [{"role": "user", "content": self.prompt}], "max_tokens": self.tokens,
                "temperature": 0, "ignore_eos": True, "stream": True}


class Chat(NamedTuple):
    """The result of one question. The times are those of `time.monotonic`."""

    question: Question
    begun: float
    ended: float
    text: str
    error: str | None  # None for a whole and right answer. The words before the colon are the kind of the error.


def read_stream(question, status, body):
    """The text of a streamed answer, and its error."""
    if status is None:
        return "", f"{'timeout' if body.startswith('TimeoutError') else 'no answer'}: {body}"
    if status != 200:
        return "", f"status {status}: {body[:200]}"
    if not body.rstrip().endswith("data: [DONE]"):
        return "", f"cut stream: {body[-200:]}"
    events = [json.loads(line.removeprefix("data: ")) for line in body.split("\n") if line.startswith("data: {")]
    choices = [choice for event in events for choice in event.get("choices", [])]
    text = "".join(choice["delta"].get("content") or "" for choice in choices).strip()
    if errors := [event["error"] for event in events if "error" in event]:
        return text, f"error event: {errors[0]}"
    if not any(choice["finish_reason"] == "length" for choice in choices):
        return text, f"cut stream: {body[-200:]}"
    return text, None if question.answer in (None, text) else f"wrong text: {text[:200]}"


def chat(url, question=Question(), **options):
    """Streams one chat from the router or the engine at this URL. The options are those of `ask`."""
    begun = time.monotonic()
    status, body = ask(f"{url}/v1/chat/completions", question.body(), **options)
    return Chat(question, begun, time.monotonic(), *read_stream(question, status, body))


class Client:
    """Asks the questions in turn until the end of `with`, and then waits for the open chats.

    A chat begins every `pause` seconds. With `users`, each user waits for an answer and then for `pause` seconds.
    `chats` has the results in the order of their ends. `url` and `is_quiet` may be changed at any time.
    """

    def __init__(self, url, questions=(Question(),), users=None, pause=0.5, timeout=15, **options):
        self.url, self.chats, self._options = url, [], options
        self._questions, self._users, self._pause, self._timeout = itertools.cycle(questions), users, pause, timeout
        self._is_over = threading.Event()
        self._pool = concurrent.futures.ThreadPoolExecutor(1000)
        self._tasks = []
        self.is_quiet = False

    def __enter__(self):
        self._loops = [self._pool.submit(self._repeat) for _ in range(self._users or 1)]
        return self

    def __exit__(self, *_):
        self._is_over.set()
        with self._pool:
            for task in itertools.chain(self._loops, self._tasks):
                task.result()

    def errors(self):
        return [chat.error for chat in self.chats if chat.error]

    def _repeat(self):
        while not self._is_over.is_set():
            if self._users:
                self._chat()
            else:
                self._tasks.append(self._pool.submit(self._chat))
            self._is_over.wait(self._pause)

    def _chat(self):
        if self.is_quiet:
            return
        self.chats.append(chat(self.url, next(self._questions), timeout=self._timeout, **self._options))
