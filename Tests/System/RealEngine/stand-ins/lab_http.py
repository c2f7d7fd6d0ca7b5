"""Changes of the HTTP server. Each has a variable. Because of the .pth file, Python loads this in every process."""

import os
import time

# /v1/loads gives 500, as with --enable-metrics in SGLang 0.5.15.
BREAKS_LOADS = "GLM_LAB_BREAKS_LOADS" in os.environ
# Each byte for /generate blocks the server for so long, as the tokenizer does with a much longer prompt.
BYTE_SECONDS = float(os.environ.get("GLM_LAB_BYTE_SECONDS", 0))


def changed(serve):
    async def call(app, scope, receive, send):
        if scope.get("path") == "/v1/loads" and BREAKS_LOADS:
            raise AttributeError("the lab breaks this path")
        if scope.get("path") == "/generate":
            time.sleep(BYTE_SECONDS * int(dict(scope["headers"]).get(b"content-length", 0)))
        await serve(app, scope, receive, send)
    return call


if BREAKS_LOADS or BYTE_SECONDS:
    from starlette.applications import Starlette

    Starlette.__call__ = changed(Starlette.__call__)
