"""The page of a real cluster in headless Chromium. The screenshots are in .build/page; look at them after a change."""

import json
import os
import re
import shutil
import unittest

from playwright.sync_api import Error, expect, sync_playwright

from lab import ROOT, Client, Cluster, Loopback, Question, ask, wait_for
from rehearsal import Rehearsal

PHONE = {"width": 360, "height": 740}
DESKTOP = {"width": 1160, "height": 700}
expect.set_options(timeout=60_000)

# The colour of each text, and the nearest background behind it.
COLOURS = """() => [...document.querySelectorAll("body *")]
  .filter((node) => [...node.childNodes].some((child) => child.data?.trim()))
  .map((node) => {
    let back = node;
    while (getComputedStyle(back).backgroundColor === "rgba(0, 0, 0, 0)") back = back.parentElement;
    return [getComputedStyle(node).color, getComputedStyle(back).backgroundColor];
  })"""


def luminance(colour):
    """The relative luminance of WCAG 2."""
    channels = [int(value) / 255 for value in re.findall(r"\d+", colour)]
    red, green, blue = [value / 12.92 if value <= 0.04045 else ((value + 0.055) / 1.055) ** 2.4 for value in channels]
    return 0.2126 * red + 0.7152 * green + 0.0722 * blue


def with_100_nodes(status):
    """A real status, enlarged to 16 prefill groups of two nodes, 16 decode groups of four, and four spares."""
    names = [f"node-{number}" for number in range(1, 101)]
    free = iter(names)
    groups = [
        group | {
            "name": f"{group['role']}-{index}",
            "ranks": [group["ranks"][0] | {"rank": rank, "node": next(free)} for rank in range(size)],
        }
        for group, size in zip(status["groups"], [2, 4]) for index in range(16)]
    return status | {"groups": groups, "members": [status["members"][0] | {"node": name} for name in names]}


class LostNode(unittest.TestCase):
    def test_all_views_begin_with_three_lines_and_the_map_is_on_the_first_screen(self):
        """With UPDATE_GOLDEN=1, this makes the picture of the README."""
        cluster = self.enterContext(Cluster(
            Loopback(5), cluster="glm", profile="glm-5.1-w4a8-1p1d-32p-in64k-out1k-50ms", timing={"stable_view": "3m"}))
        cluster.start()
        cluster.wait_until_ready()
        browser = self.enterContext(sync_playwright()).chromium.launch(executable_path=shutil.which("chromium"))
        page = browser.new_page(viewport=DESKTOP)
        page.goto(cluster.status()["page"])
        cluster[4].end()
        cluster[4].agent.stdin.close()
        lines = ["node-4 is lost, so decode-0 is down.", "node-5 takes its rank at .* Answers return at about .*",
                 "You need to do nothing now. Later, check node-4."]
        expect(page.locator("#briefing .sentence")).to_have_text(list(map(re.compile, lines)))
        expect(page.locator("#group-decode-0")).to_contain_text(re.compile("waiting.*agent dead"))
        for node in page.locator(".node").all():
            expect(node).to_be_in_viewport(ratio=1)
        page.screenshot(path=ROOT / ("Deploy/Guide" if os.getenv("UPDATE_GOLDEN") else ".build/page") / "page.png")
        for command in "status", "why":
            self.assertRegex(cluster.glm(command, check=False).stdout, "^" + "\n".join(lines))


class Page(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        playwright = cls.enterClassContext(sync_playwright())
        cls.browser = playwright.chromium.launch(executable_path=shutil.which("chromium"), args=["--disable-gpu"])
        cls.cluster = cls.enterClassContext(Rehearsal())
        cls.cluster.start()
        cls.urls = {node.name: node.status()["page"] for node in cls.cluster.nodes}

    def setUp(self):
        self.cluster.wait_until_ready()
        self.status = self.cluster.status()
        self.page = self.browser.new_page(viewport=DESKTOP)
        self.addCleanup(self.page.close)
        self.find = self.page.locator
        self.errors, self.requests = [], []
        self.page.on("pageerror", lambda error: self.errors.append(error.message))
        self.page.on("console", lambda message: self.errors.append(message.text))
        self.page.on("request", lambda request: self.requests.append(request.url))

    def tearDown(self):
        """No test may cause an error of the script, a violation of the policy, or a request to another server."""
        self.assertEqual(self.errors, [])
        self.assertEqual([url for url in self.requests if not url.startswith(self.page.url)], [])

    def open(self, node="node-1", **answers):
        """`answers` replace those of the agent, by the last word of their paths."""
        for name, answer in answers.items():
            self.page.route(f"**/v1/{name}*", lambda route, _, answer=answer: route.fulfill(json=answer))
        self.page.goto(self.urls[node])
        expect(self.find("h1")).to_be_visible()

    def look(self, name):
        """Checks the width and the contrast on a phone and on a desktop, dark and light, and takes screenshots."""
        for suffix, size, scheme in [("-phone", PHONE, "dark"), ("", DESKTOP, "light")]:
            self.page.set_viewport_size(size)
            self.page.emulate_media(color_scheme=scheme)
            self.page.screenshot(path=ROOT / f".build/page/{name}{suffix}.png", full_page=True)
            self.assertLessEqual(self.page.evaluate("document.documentElement.scrollWidth"), size["width"])
            background = self.page.evaluate("getComputedStyle(document.body).backgroundColor")
            self.assertEqual(luminance(background) < 0.1, scheme == "dark")
            for pair in self.page.evaluate(COLOURS):
                dark, light = sorted(map(luminance, pair))
                self.assertGreaterEqual((light + 0.05) / (dark + 0.05), 4.5, pair)

    def why(self, *words):
        done = self.cluster.glm("why", *words, check=False)
        self.assertIn(done.returncode, (0, 3), done.stderr)
        return done.stdout.replace("`", "")

    def probes(self, node):
        return [ask(self.urls[node] + path)[0] for path in ["healthz", "readyz"]]

    def test_status_and_rehearse_name_the_page(self):
        self.assertIn(self.urls["node-1"], self.cluster.glm("status").stdout)
        self.assertTrue(any(url in self.cluster.output for url in self.urls.values()))

    def test_a_busy_cluster_is_shown_by_a_follower(self):
        self.open(next(node for node in self.urls if node != self.status["leader"]))
        expect(self.find("#headline")).to_have_text("✓ Serving")
        expect(self.find("#service")).to_contain_text(
            re.compile("1 of 1 prefill group.*Outages: .*failed or aborted requests: "))
        expect(self.find("#group-router")).to_contain_text(self.status["routers"][0]["url"])
        expect(self.find("#group-decode-0 .node b")).to_have_text(["node-3", "node-4"])
        expect(self.find("#spares .die")).to_have_count(16)
        expect(self.find(".die.used")).to_have_count(4 * 16)
        expect(self.find("#events")).to_contain_text("ready")
        expect(self.find(".error")).to_have_count(0)
        with Client(self.status["routers"][0]["url"], [Question("word " * 440, 24)], users=12, pause=0,
                    timeout=120) as client:
            expect(self.find(".figures strong")).to_have_text([re.compile("[1-9]")] * 4)
            expect(self.find(".chain li")).to_have_count(5)
            expect(self.find(".chain > .warning")).to_have_text(re.compile("waiting for prefill.*bottleneck"))
            expect(self.find("#traffic .sentence")).to_contain_text("for prefill")
            expect(self.find("#headline")).to_have_text("▲ Serving, but slow")
            expect(self.find("#time_to_first_token_seconds .warning")).to_have_count(1)
            expect(self.find("#time_per_token_seconds")).to_contain_text("published: 55.2 ms")
            # The line gains one point at each update.
            expect(self.find("#requests_per_second path")).to_have_attribute("d", re.compile("(L[^L]+){20}"))
            self.look("traffic")
        self.assertEqual(client.errors(), [])

    def test_a_failure_has_the_sentences_of_why(self):
        def is_in_backoff():
            group = self.cluster.status()["groups"][1]
            if group["state"] in ("ready", "starting") and group["generation"] not in failed:
                # A new engine does not listen at once.
                if ask(f"{group['url']}/rehearsal/fault", {"fault": "fail:npu-memory"})[0] == 200:
                    failed.add(group["generation"])
            return group["state"] == "backoff"

        self.open(self.status["leader"])
        # During a long backoff, the sentences do not change.
        failed = set()
        self.cluster.glm("cordon", "node-5")
        self.addCleanup(self.cluster.glm, "uncordon", "node-5", "--yes")
        self.addCleanup(self.cluster.glm, "apply", "--undo", "--yes")
        deployment = json.loads(self.cluster.glm("deployment", "--json").stdout)
        deployment["timing"] = {"backoff_initial": "20m", "backoff_limit": "20m"}
        self.cluster.glm("apply", "-", "--yes", stdin=None, input=json.dumps(deployment))
        self.addCleanup(self.cluster.glm, "restart", "decode-0", "--yes")
        wait_for("the failed starts", is_in_backoff, seconds=60)
        expect(self.find("#problem-decode-0")).to_contain_text(re.compile("is down.*out of memory on the NPU"))
        why = self.why("decode-0")
        sentences = why[why.index("The agent saw"):why.index(" The group is launched again")].splitlines()
        expect(self.find("#problem-decode-0 .sentence")).to_have_text(sentences)
        expect(self.find("#group-decode-0 .sentence")).to_have_text(sentences[:1])
        expect(self.find("#node-node-3-decode-0 .die.error")).to_have_text("✕")
        expect(self.find("#headline")).to_have_text("✕ Not serving")
        expect(self.find("#briefing .sentence")).to_have_text(self.why().splitlines()[:3])
        self.assertEqual(self.probes("node-1"), [200, 503])
        expect(self.find("#events .warning", has_text="▲ ended").first).to_be_visible()
        self.look("failure")
        for sentence in sentences:
            self.assertIn(sentence, self.why("-v"))

    def test_the_page_says_that_its_agent_has_stopped_and_recovers(self):
        self.open("node-5")
        expect(self.find("#outdated")).to_be_empty()
        with self.cluster.frozen([self.cluster[5]]):
            expect(self.find("#outdated")).to_contain_text("This data is old. node-5 has not answered")
            expect(self.page).to_have_title(re.compile("State unknown"))
            expect(self.find(".node")).to_have_count(5)
            expect(self.find("#group-decode-0 .badge")).to_have_text("○ was ready")
            self.look("old")
        expect(self.find("#outdated")).to_be_empty()

    def test_without_a_quorum_the_data_is_old_and_the_probes_pass(self):
        self.open()
        with self.cluster.frozen(self.cluster.nodes[2:]):
            expect(self.find("#outdated")).to_contain_text("has not heard from a leader")
            expect(self.find("#problems")).to_contain_text("no quorum")
            expect(self.find("#spares .node.error")).to_contain_text("dead")
            self.assertEqual(self.probes("node-1"), [200, 200])
            expect(self.find("#traffic")).not_to_contain_text("generating")
            expect(self.find("#spares")).to_contain_text("0 of 1 alive")
            self.look("no-quorum")

    def test_keyboard_focus_and_selection_survive_updates(self):
        self.open()
        expect(self.find("#problems")).to_have_count(0)
        for key in ["Tab", "Tab", "Enter", "Tab"]:
            self.page.keyboard.press(key)
        link = self.page.get_by_role("link", name="Log of prefill-0/0")
        expect(link).to_be_focused()
        for path in self.find("a").evaluate_all("links => links.map((link) => link.href)"):
            self.assertEqual(ask(path)[0], 200, path)
        event = self.find("#events .sentence").first
        text = event.evaluate("node => (getSelection().selectAllChildren(node), node.textContent)")
        # The stop adds a section above the focus, and events above the selection.
        self.addCleanup(self.cluster.glm, "start", "decode-0")
        self.cluster.glm("stop", "decode-0", "--yes")
        expect(self.find("#problems")).to_contain_text("decode-0 is stopped")
        expect(self.find("#events")).to_contain_text(re.compile(r"stopped decode-0 \(asked by user .* on node-1\)"))
        expect(event).not_to_have_text(text)
        expect(link).to_be_focused()
        self.assertEqual(self.page.evaluate("getSelection().toString()"), text)
        self.look("keyboard")

    def test_notes_stand_below_the_nodes_and_the_holder_of_the_address_is_marked(self):
        [router] = self.status["routers"]
        self.open(status=self.status | {
            "endpoint": "http://10.0.0.100:6688",
            "routers": [router | {"holds_address": True}, router | {"name": "router-1", "holds_address": False}],
            "notes": [{"severity": severity, "nodes": [], "text": "A fact."} for severity in ["warning", "info"]]})
        expect(self.find("#notes .badge")).to_have_text(["▲ warning", "○ info"])
        self.assertGreater(self.find("#notes").bounding_box()["y"], self.find("#groups").bounding_box()["y"])
        expect(self.find("#group-router")).to_contain_text("holds the address of http://10.0.0.100:6688")
        expect(self.find("#group-router-1")).not_to_contain_text("holds the address")
        self.look("notes")

    def test_no_text_becomes_html(self):
        hostile = '"><img src=x onerror=alert(1)>' + "x" * 200
        self.status["members"][4]["node"] = hostile
        problem = {"severity": "error", "nodes": [hostile], "dies": [], "title": hostile, "sentences": [f"`{hostile}`"]}
        self.open(
            status=self.status | {"cluster": hostile, "notes": [{"severity": "warning", "nodes": [], "text": hostile}]},
            problems={"problems": [problem]},
            events={"sequence": 1, "time": "2026-01-01T00:00:00.000Z", "kind": "ended", "text": hostile})
        for part in ["h1", "#notes", "#problems code", "#spares", "#events"]:
            expect(self.find(part)).to_contain_text(hostile)
        expect(self.find("img")).to_have_count(0)
        self.look("hostile")

    def test_the_policy_forbids_html_from_text_and_requests_to_other_servers(self):
        self.open()
        with self.assertRaisesRegex(Error, "TrustedHTML"):
            self.page.evaluate("document.body.innerHTML = '<b>'")
        with self.assertRaisesRegex(Error, "Failed to fetch"):
            self.page.evaluate("url => fetch(url, {mode: 'no-cors'})", self.urls["node-2"])
        self.errors.clear()

    def test_100_nodes_fit_on_two_screens(self):
        problems = [
            {"severity": "error", "nodes": [f"node-{number}"], "dies": [5], "title": f"Fault {number}",
             "sentences": ["A cause."]}
            for number in range(10, 100, 15)]
        self.open(status=with_100_nodes(self.status), problems={"problems": problems})
        expect(self.find("#problems summary")).to_have_text("2 more")
        expect(self.find(".die.error")).to_have_count(6)
        expect(self.find(".die")).to_have_count(1600)
        expect(self.find("#spares .node")).to_have_count(4)
        self.look("100-nodes")
        self.assertLess(self.find("#groups").bounding_box()["height"], 2 * DESKTOP["height"])
