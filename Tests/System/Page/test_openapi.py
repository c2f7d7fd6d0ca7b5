"""Validates openapi.yaml, and checks a real answer of every operation against it."""

import json
import unittest
import urllib.parse

import jsonschema
import openapi_spec_validator
import referencing
import yaml

from lab import ROOT, ask, request, wait_for
from rehearsal import Rehearsal

FILE = ROOT / "Protocols/openapi.yaml"
API = yaml.safe_load(FILE.read_text())
STATUS = referencing.Resource.from_contents(json.loads(FILE.with_name("status.schema.json").read_text()))
OPERATIONS = {(method, path) for path, methods in API["paths"].items() for method in methods}


def resolved(part):
    if "$ref" not in part:
        return part
    _, _, kind, name = part["$ref"].split("/")
    return API["components"][kind][name]


def validate(document, schema):
    """Clients must ignore unknown members, but this test refuses them, so that the description stays complete."""
    strict = {name: part | {"additionalProperties": False} for name, part in API["components"]["schemas"].items()}
    registry = referencing.Registry().with_resource("status.schema.json", STATUS)
    jsonschema.Draft202012Validator(schema | {"components": {"schemas": strict}}, registry=registry).validate(document)


class OpenAPI(unittest.TestCase):
    def test_the_description_is_valid(self):
        openapi_spec_validator.validate(API, base_uri=FILE.as_uri())

    def check(self, target, body=None, expected=200):
        url = urllib.parse.urlsplit(target)
        method = "get" if body is None else "post"
        operation = API["paths"][url.path][method]
        self.checked.add((method, url.path))
        with self.subTest(f"{method} {target}"):
            parameters = {resolved(parameter)["name"] for parameter in operation.get("parameters", [])}
            self.assertLessEqual(set(urllib.parse.parse_qs(url.query)), parameters)
            if "requestBody" in operation:
                validate(body, operation["requestBody"]["content"]["application/json"]["schema"])
            is_change = operation["x-role"] == "change"
            if is_change:
                self.assertEqual(ask(self.listener + target, body)[0], 401)
            with request(self.listener + target, body, unix_socket=is_change and self.cluster[1].socket,
                         timeout=120) as response:
                code, media_type, text = response.status, response.headers.get_content_type(), response.read().decode()
            self.assertEqual(code, expected, text)
            self.assertTrue(text)
            content = resolved(operation["responses"]["200" if code == 200 else "default"])["content"][media_type]
            if media_type.endswith("json"):
                for line in text.splitlines():
                    validate(json.loads(line), content["schema"])
            return text

    def test_every_operation_answers_as_described(self):
        self.cluster = self.enterContext(Rehearsal())
        self.cluster.start()
        self.listener = self.cluster.status()["page"].rstrip("/")
        self.checked = set()
        # After a failure, fewer members of the answers are null.
        self.check("/v1/drill", {"what": "kill-shard", "target": "decode-0/1"})
        wait_for("a restart", lambda: self.cluster.status()["groups"][1]["generation"] > 1)
        self.cluster.wait_until_ready()
        for target in ["why?group=decode-0", "logs?shard=decode-0&lines=5", "plan?confirmed=true",
                       "inventory?node=node-2", "redacted/why?group=decode-0"]:
            self.check(f"/v1/{target}")
        for method, path in sorted(OPERATIONS - self.checked):
            if method == "get":
                self.check(path)
        self.check("/v1/why?group=nothing", expected=404)
        self.check("/v1/events?after=x", expected=400)

        deployment = json.loads(self.check("/v1/deployment"))
        self.check("/v1/revisions")
        self.check("/v1/state")
        self.check("/v1/diff", {"deployment": deployment | {"model_path": deployment["model_path"] + "/other"}})
        # The files of the nodes do not allow these changes.
        for change in [{"model_path": "/other/weights"}, {"engine": {"command": ["x"]}},
                       {"engine": {"image": "x", "mounts": []}}]:
            self.check("/v1/diff", {"deployment": deployment | change}, expected=400)
        self.check("/v1/apply", {"deployment": deployment, "at_once": False})
        for order in ["cordon", "drain", "uncordon"]:
            self.check(f"/v1/{order}", {"node": "node-5"})
        self.check("/v1/pause", {"seconds": 600})
        wait_for("the pause", lambda: json.loads(self.check("/v1/status"))["pause"])
        self.check("/v1/resume", {})
        self.check("/v1/scale", {"groups": {"prefill": 1}})
        self.check("/v1/restart", {"group": "decode-0", "dry_run": True, "no_borrow": True})
        self.check("/v1/stop", {"group": "decode-0"}, expected=409)
        for order in ["restart", "stop"]:
            self.check(f"/v1/{order}", {"group": "decode-0", "interrupt": True})
        wait_for("the stop", lambda: self.cluster.status()["groups"][1]["state"] == "stopped")
        self.assertIn("glm-agent start decode-0", self.check("/v1/problems"))
        self.check("/readyz", expected=503)
        self.check("/v1/start", {})
        self.check("/v1/members", {"order": "demote", "node": "node-5"})
        self.check("/v1/record", {"text": "a new driver for node-5"})
        self.check("/v1/maintain", {"maintenance": {"renew": {}}})
        # A rehearsal has no webhook.
        self.check("/v1/notify", {}, expected=404)
        self.assertEqual(self.checked, OPERATIONS)
