"""The README's file is safe without another setting. The test is a stranger on the switch of the nodes."""

import json
import signal
import time
import unittest

from lab import PROGRAM, Network, ask, chat, isolate, run, wait_for, write
from lab.engines import Rehearsal
from lab.service import PORT, Service

KEY = "key-for-the-test-of-the-defaults"
WITH_KEY = {"Authorization": f"Bearer {KEY}"}


class Defaults(unittest.TestCase):
    def service(self, layout="mixed", router="sglang_router", **settings):
        service = self.enterContext(Service(Rehearsal(router, load_seconds=1), layout, firewall_trusted=None))
        service.settings |= {"api_key_file": str(write(service.directory / "api-key", KEY, 0o600))} | settings
        return service

    def await_words(self, service, words):
        wait_for(words, lambda: words in json.dumps(service.status()),
                 details=lambda: service.glm("status", check=False).stdout)

    def test_a_stranger_reaches_only_the_model_and_a_node_reaches_all_from_each_address(self):
        service = self.service()
        second = f"{Network.subnet}.202"
        service.network.ip(2, "address", "add", f"{second}/24", "dev", "eth0")
        service.form()
        engine = service.group("mixed-0")["url"]
        self.assertIsNone(ask(f"{engine}/health")[0])
        with service.network.at(2):
            self.assertEqual(ask(f"{engine}/health", source=second)[0], 200)
        self.assertIsNone(chat(service.url, headers=WITH_KEY).error)
        self.assertEqual([ask(service.url + path, method=method, headers=WITH_KEY)[0]
                          for method, path in (("GET", "/workers"), ("POST", "/flush_cache"))], [401, 401])
        run(*service[1].inside("nft", "flush", "ruleset"))
        wait_for("closed ports after a flush", lambda: ask(f"{engine}/health")[0] is None, seconds=15)

    def test_open_ports_hold_the_first_start_and_no_repair(self):
        service = self.service(host_root="/proc")
        service.start()
        self.await_words(service, "cannot be closed: nft is not installed")
        self.assertEqual(service.loads(), set())
        for firewall, words in ("off", "firewall: off"), ("apply", "firewall: nft is not installed"):
            for node in service.nodes:
                node.end(signal.SIGTERM)
            service.settings["firewall"] = firewall
            service.form()
            self.await_words(service, words)
        service.glm("restart", "mixed-0", "--yes")
        self.assertEqual(len(service.loads()), 2)

    def test_a_file_that_says_nothing_about_a_key_begins_no_cluster(self):
        service = self.service(api_key_file=None)
        service.start()
        self.await_words(service, "sets no key for the clients")
        self.assertIn("api_key_file: none", service.glm("apply", service[1].file, "--yes", check=False).stderr)
        self.assertEqual(service.loads(), set())
        for node in service.nodes:
            node.end(signal.SIGTERM)
        service.settings["api_key_file"] = "none"
        service.form()
        self.assertIsNone(chat(service.url).error)

    def test_a_model_that_misses_every_known_answer_serves_only_as_random_weights(self):
        service = self.service("1P1D")
        service.settings["overrides"]["environment"]["GLM_REHEARSAL_FAULT"] = "nonsense/decode"
        service.start()
        holders = wait_for("a holder of the address", service.holders)
        self.await_words(service, "random_weights")
        end = time.monotonic() + 15
        while time.monotonic() < end:
            self.assertRegex(chat(service.url, headers=WITH_KEY).error, "^status 503")
            self.assertEqual(service.holders(), holders)
        service.glm("apply", service[1].configure(service.directory / "new.yaml", random_weights=True), "--yes")
        wait_for("an answer", lambda: not chat(service.url, headers=WITH_KEY).error)
        self.assertEqual(len(service.loads()), 2)

    def test_wrong_text_from_the_start_ends_the_wait_and_a_corrected_file_reloads_both_roles(self):
        service = self.service("1P1D", timing={"settle_after": "2s"})
        environment = service.settings["overrides"]["environment"]
        environment["GLM_REHEARSAL_FAULT"] = "nonsense"
        service.start()
        self.await_words(service, "random_weights")
        self.assertIn("has never answered",
                      service.glm("apply", service[1].file, "-y", "--timeout", "2m", check=False).stderr)
        del environment["GLM_REHEARSAL_FAULT"]
        service.glm("apply", service[1].configure(service.directory / "new.yaml"), "--yes", "--timeout", "2m")
        self.assertIsNone(chat(service.url, headers=WITH_KEY).error)
        self.assertEqual(len(service.loads()), 4)

    def test_a_router_with_fixed_workers_ends_while_its_last_group_gives_wrong_text(self):
        service = self.service("1P1D", router="sgl-router", api_key_file="none")
        service.form()
        question = service.engine.question(6, 4)
        self.assertIsNone(chat(service.url, question).error)
        with service.network.at(1):
            self.assertEqual(ask(f"{service.group('decode-0')['url']}/rehearsal/fault", {"fault": "nonsense"})[0], 200)
        wait_for("no router", lambda: ask(f"{service.url}/health")[0] is None)
        self.assertEqual(len(service.loads()), 2)
        wait_for("the repair", lambda: not chat(service.url, question).error, 240)

    def test_a_router_that_is_too_old_for_an_admin_key_serves_and_is_named(self):
        service = self.service()
        service.settings["router"] = "sglang"
        write(service.directory / "wheels/sglang_router-0.3.0.dist-info/METADATA",
              "Name: sglang-router\nVersion: 0.3.0\n")
        service.form()
        self.await_words(service, "0.3.1")
        self.assertEqual(ask(f"{service.url}/workers", headers=WITH_KEY)[0], 200)

    def test_the_rendered_scripts_serve_with_the_same_key_after_the_nodes_have_lost_it(self):
        service = self.service("1P1D")
        service.settings["python_environment"] = str(service.directory)
        service.settings["overrides"]["source"] = []
        service.form()
        scripts = service.directory / "scripts"
        # The nodes have a newer SGLang than the profile.
        run("env", f"GLM_AGENT_SOCKET={service[1].socket}", PROGRAM, "render", service[1].file, "--interface", "eth0",
            "--output", scripts)
        service.glm("stop", "--yes")
        for node in service.nodes:
            node.end(signal.SIGTERM)
            run(*node.inside(PROGRAM, "untune", "--config", node.file))
        self.assertNotIn(".sh", (scripts / ".gitignore").read_text())
        (service.directory / "api-key").unlink()
        for node in service.nodes:
            service.spawn(f"{node}.log", *node.inside("bash", scripts / f"{node}.sh"),
                          env={"PATH": "/usr/sbin:/usr/bin:/bin", "GLM_AGENT_HOST_TUNING": "skip",
                               "GLM_AGENT_GROUP": "script"})
        url = f"http://{service[1].address}:{PORT}"
        wait_for("an answer", lambda: not chat(url, headers=WITH_KEY).error, 40,
                 details=lambda: "".join(log.read_text()[-2000:] for log in service.directory.glob("node-?.log")))
        self.assertRegex(chat(url).error, "^status 401")
        (scripts / "api-key").unlink()
        self.assertIn("there is no key for clients", run("bash", scripts / "router.sh", check=False).stderr)


if __name__ == "__main__":
    isolate()
    unittest.main()
