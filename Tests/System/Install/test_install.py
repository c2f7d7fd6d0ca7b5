"""The files of the nodes, `upgrade` and `weights` with the real program. `Tests/run install` runs these tests."""

import json
import os
import platform
import re
import shutil
import signal
import unittest

from lab import PROGRAM, ROOT, Loopback, run, wait_for
from lab.systemd import NodesTest, main
from lab.weights import shard_name, write_model

FILE = "/etc/glm-agent/agent.yaml"
SECRET = "/etc/glm-agent/secret"
INSTALLED = f"cat /usr/local/bin/glm-agent /etc/systemd/system/glm-agent.service {FILE} | cksum"
UNIT = ROOT / "Deploy/Packaging/glm-agent.service"
PRIVILEGES = (ROOT / "Deploy/Packaging/README.md").read_text()
SHARD = shard_name(1, 3)
CONFIGURATION = """\
cluster: test
nodes:
""" + "".join(f"  - {{name: node-{n}, address: {Loopback.subnet}.{n}}}\n" for n in range(1, 5)) + f"""\
secret_file: {SECRET}
profile_file: profile.yaml
model_path: /data/model
api_key_file: none
engine: rehearsal
http_listen: "off"
"""


class Unit(unittest.TestCase):
    def test_the_page_has_the_rating_of_the_unit_and_a_reason_for_each_marked_line(self):
        analyze = ["systemd-analyze", "security", "--offline=true", str(UNIT)]
        rating = re.search(r"exposure level .*: (\S+)", run(*analyze).stdout)[1]
        self.assertIn(f"rates the unit {rating},", PRIVILEGES)
        marked = [line["name"] for line in json.loads(run(*analyze, "--json=short").stdout) if line["exposure"]]
        named = re.findall(r"`(\S+)`", " ".join(re.findall(r"^\| (`.*?) \|", PRIVILEGES, re.M)))
        self.assertEqual([line for line in marked if not any(name in line for name in named)], [])
        self.assertEqual([name for name in named if not any(name in line for line in marked)], [])


class ServingCluster(NodesTest):
    """After each test, the engines must be the same processes as before."""

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.write("profile.yaml", run(PROGRAM, "profiles", "show", "glm-5.1-w4a8-1p1d-32p-in64k-out1k-20ms").stdout)
        cls.glm("apply", "-y", cls.write("agent.yaml", CONFIGURATION))

    def setUp(self):
        self.engines = self.ready_engines()

    def tearDown(self):
        self.assertEqual(self.ready_engines(), self.engines)

    def ready_engines(self):
        wait_for("a ready cluster", lambda: self.nodes[0].status()["ready"])
        status = self.nodes[0].status()
        return [status["routers"][0]["pid"]] + [rank["pid"] for group in status["groups"] for rank in group["ranks"]]

    def temporarily(self, node, command, undo):
        node.sh(command)
        self.addCleanup(node.sh, undo)

    def archive(self, version, architecture=platform.machine(), program=None):
        """The program of an archive is the real one. It ends with the version, so that its checksum differs."""
        name = f"glm-agent-{version}-linux-{architecture}"
        files = {
            "bin/glm-agent": program or PROGRAM.read_bytes() + name.encode(),
            "lib/systemd/system/glm-agent.service": UNIT.read_bytes(),
            "share/glm-agent/agent.yaml": version.encode(),
        }
        for path, content in files.items():
            (self.directory / name / path).parent.mkdir(parents=True)
            (self.directory / name / path).write_bytes(content)
        run("tar", "-C", self.directory, "-I", "gzip -1", "-cf", f"{self.directory}/{name}.tar.gz", name)
        return f"{name}.tar.gz"

    def fail_start(self, node, condition, effect="exit 1"):
        """The start of the agent has this effect while the condition holds."""
        directory = "/etc/systemd/system/glm-agent.service.d"
        self.temporarily(node, f"mkdir {directory}", f"rm -r {directory}; systemctl daemon-reload")
        node.path(f"{directory}/fault.conf").write_text(
            f"[Service]\nExecStartPre=/bin/sh -c 'if {condition}; then {effect}; fi'\n")

    # Upgrades

    def test_an_upgrade_gives_each_node_the_program_of_its_architecture_one_after_the_other(self):
        uname = "/usr/local/bin/uname"
        self.temporarily(self.nodes[3], f"echo 'echo other' >{uname}; chmod +x {uname}", f"rm {uname}")
        self.glm("upgrade", "-y", code=2, says=["node-4 is other", "linux-other.tar.gz"])
        archives = [self.archive("2"), self.archive("2", "other")]
        self.glm("upgrade", "-y", *archives, says=["done: the program is on 4 nodes"])
        for node, architecture in zip(self.nodes, [platform.machine()] * 3 + ["other"]):
            node.sh(f"tail -c 50 /proc/{node.agent()}/exe | grep -q 2-linux-{architecture}")
        starts = self.everywhere("systemctl show --value -p ExecMainStartTimestampMonotonic glm-agent")
        self.assertEqual(starts, sorted(starts, key=int))
        self.glm("upgrade", *archives, says=["nothing to change"])

    def test_a_node_from_before_the_previous_release_stops_upgrade_and_apply_and_they_name_the_first_step(self):
        node, program, agents = self.nodes[2], "/usr/local/bin/glm-agent", self.agents()
        self.temporarily(node, f"mv {program} /usr/local/real", f"mv /usr/local/real {program}")
        node.path(program).write_text(
            '#!/bin/sh\n[ "$1" = version ] && echo glm-agent 2.2.0 || exec /usr/local/real "$@"\n')
        node.sh(f"chmod +x {program}")
        for words in ["upgrade", self.archive("11")], ["apply", "agent.yaml"]:
            self.glm(*words, "-y", code=1, says=["node-3 has glm-agent 2.2.0", "Upgrade to 2.3.0 first"])
        self.assertEqual(self.agents(), agents)

    def test_an_upgrade_with_a_program_that_cannot_run_restarts_nothing(self):
        agents = self.agents()
        self.glm("upgrade", "-y", self.archive("3", program=b"\x7fELF\0"), code=1, says=["does not start here"])
        self.assertEqual(self.agents(), agents)

    def test_an_upgrade_is_rolled_back_on_all_nodes_if_the_last_agent_hangs(self):
        before = self.everywhere(INSTALLED)
        self.fail_start(self.nodes[3], "grep -q agent-4-linux /usr/local/bin/glm-agent", "exec sleep 600")
        self.glm("upgrade", "-y", "--timeout", "30s", self.archive("4"), code=1,
                 says=["node-3: done", "node-4 was not healthy in time", "node-1: has its old files again"])
        self.assertEqual(self.everywhere(INSTALLED), before)
        for node in self.nodes:
            node.sh(f"cmp /proc/{node.agent()}/exe /usr/local/bin/glm-agent")

    def upgrade_in_a_rollout(self, version, keeps_serving, **expected):
        # The commands ask the agent through `timeout`. This one tells of a rollout that fails during the upgrade.
        node, wrapper = self.nodes[1], "/usr/local/bin/timeout"
        node.path(wrapper).write_text(f"""#!/bin/sh
            code=0 serving=true
            grep -q agent-{version}-linux /usr/local/bin/glm-agent && code=3 serving={str(keeps_serving).lower()}
            case $* in
            *"status --json") printf '{{"serving": %s, "groups": [], "rollout": {{}}}}' $serving; exit ;;
            *"status --confirmed") [ $code = 0 ] || exit $code ;;
            esac
            exec /usr/bin/timeout "$@"
        """)
        self.temporarily(node, f"chmod +x {wrapper}", f"rm {wrapper}")
        self.glm("upgrade", "-y", "--timeout", "20s", self.archive(version), nodes="node-2", **expected)

    def test_an_upgrade_in_a_rollout_continues_if_only_the_readiness_ends(self):
        self.upgrade_in_a_rollout("9", keeps_serving=True, says=["node-2: done"])

    def test_an_upgrade_in_a_rollout_stops_if_the_service_ends(self):
        self.upgrade_in_a_rollout("10", keeps_serving=False, code=1, says=["the service has ended"])

    def test_an_upgrade_is_rolled_back_by_the_node_itself_if_the_operator_is_gone(self):
        node = self.nodes[1]
        before = node.sh(INSTALLED)
        self.fail_start(node, "grep -q agent-5-linux /usr/local/bin/glm-agent")
        with self.start("upgrade", "-y", self.archive("5"), nodes="node-2") as command:
            wait_for("the new program", lambda: node.sh(INSTALLED) != before)
            os.killpg(command.pid, signal.SIGKILL)
        wait_for("the old program", lambda: node.sh(INSTALLED) == before and node.agent() != "0")

    def test_the_old_files_stay_on_a_node_that_cannot_go_back(self):
        node, program = self.nodes[3], "/usr/local/bin/glm-agent"
        before = node.sh(f"cksum <{program}")
        # The failed start leaves a directory that blocks the next replacement of the program.
        self.fail_start(node, f"grep -q agent-6-linux {program}", f"mkdir -p {program}.glm-new; exit 1")
        output = self.glm("upgrade", "-y", self.archive("6"), nodes="node-4", code=1, says=["has failed too"])
        kept = re.search(r"the old files stay in (\S+)", output)[1]
        self.assertEqual(node.sh(f"cksum <{kept}{program}"), before)
        node.sh(f"rm -r {program}.glm-new; mv {kept}{program} {program}; systemctl restart glm-agent")

    def test_a_restarted_agent_still_notes_the_host_settings_that_differ(self):
        node = self.nodes[0]
        node.sh("systemctl restart glm-agent")
        wait_for("the note", lambda: any(
            node.name in note["nodes"] and "reserved ports" in note["text"] for note in node.status()["notes"]), 30)

    # The unit

    def test_agent_and_engine_are_restricted_but_stay_in_the_mount_namespace_of_the_host(self):
        node = self.nodes[0]
        for pid in node.agent(), node.status()["groups"][0]["ranks"][0]["pid"]:
            self.assertEqual(node.sh(f"readlink /proc/{pid}/ns/mnt"), node.sh("readlink /proc/1/ns/mnt"))
            self.assertRegex(node.sh(f"cat /proc/{pid}/status"), r"NoNewPrivs:\s1\sSeccomp:\s2")

    # The configuration

    def give_key(self, node, user="root"):
        """Lets a user of this node log in to the other nodes."""
        self.temporarily(node, f"mkdir ~{user}/.ssh", f"rm -r ~{user}/.ssh")
        shutil.copy(self.directory / "key", node.path(node.sh(f"echo ~{user}/.ssh/id_ed25519")))
        node.sh(f"chown -R {user} ~{user}/.ssh")

    def test_apply_from_a_node_restarts_its_agent_too_and_keeps_the_own_lines_and_mode_of_others(self):
        first, agents, own = self.nodes[0], self.agents(), "interface: lo # only this node"
        self.addCleanup(self.glm, "apply", "-y", "--step-back", "agent.yaml")
        self.give_key(first)
        shutil.copy(self.directory / "known", first.path("/root/.ssh/known_hosts"))
        self.nodes[2].sh(f"echo '{own}' >>{FILE}; chmod 600 {FILE}")
        self.nodes[3].sh(f"chmod 644 {FILE}")
        first.sh(f"echo 'warm_weights: false' >>{FILE}; glm-agent apply --yes {FILE}")
        for line in own, "node: node-3", "warm_weights: false":
            self.assertIn(line, self.nodes[2].sh(f"cat {FILE}"))
        self.assertEqual(self.everywhere(f"stat -c %a {FILE}"), ["640", "640", "600", "640"])
        self.assertFalse([old for old, new in zip(agents, self.agents()) if old == new])
        self.assertRegex(first.sh("glm-agent events"), r"orders `apply` for node-.* \(asked by user .*root on node-1\)")

    def test_apply_refuses_a_mistake_and_another_secret(self):
        node, other, before = self.nodes[2], f"{SECRET}-2", self.everywhere(INSTALLED)
        self.glm("apply", "-y", self.write("new.yaml", CONFIGURATION + "peer_prot: 1\n"), code=2,
                 says=["new.yaml:13:", "peer_port"])
        self.temporarily(node, f"echo another >{other}", f"rm {other}")
        output = self.glm("apply", "-y", self.write("new.yaml", CONFIGURATION.replace(SECRET, other)), code=1,
                          says=["the secret is different on node-3"])
        self.assertNotIn(self.nodes[0].sh(f"cat {SECRET}"), output)
        self.assertEqual((node.sh(f"cat {other}"), self.everywhere(INSTALLED)), ("another", before))

    def test_the_preview_hides_keys(self):
        file = self.write("new.yaml", CONFIGURATION + "warm_weights: false\n# HF_TOKEN: abcdefgh\n")
        self.assertNotIn(
            "abcdefgh", self.glm("apply", file, "--dry-run", "--exit-code", code=3, says=["HF_TOKEN: <secret>"]))

    def test_apply_is_rolled_back_if_the_agent_runs_but_finds_no_majority(self):
        before, file = self.everywhere(INSTALLED), self.write("new.yaml", CONFIGURATION + "peer_port: 7700\n")
        output = self.glm("apply", "-y", "--timeout", "20s", file, code=1, says=["the change was rolled back"])
        self.assertRegex(output, r"ends with:\n +\d{4}-")
        self.assertEqual(self.everywhere(INSTALLED), before)

    # Weights

    def make_weights(self, source):
        self.everywhere("rm -rf /data/*")
        write_model(source.path("/data/model"))

    def test_weights_that_differ_are_named_by_the_doctor_and_restored(self):
        copy = ["weights", "--from", "node-1"]
        self.make_weights(self.nodes[0])
        self.glm(*copy)
        self.nodes[1].sh(f"echo damage | dd of=/data/model/{SHARD} bs=1k seek=1 conv=notrunc")
        self.assertRegex(self.nodes[0].sh("glm-agent doctor", check=False), rf"node-2.*\s+{SHARD}: fingerprint")
        self.glm("weights", "--from", "node-2", "-y", code=1, says=["may have loaded other weights than node-2"])
        self.glm(*copy, "-y", says=["node-2 needs 1 file"])
        wait_for("the doctor to agree", lambda: SHARD not in self.nodes[0].sh("glm-agent doctor", check=False))

    def test_weights_copy_takes_the_directory_of_the_deployment_and_not_of_an_older_file(self):
        source = self.nodes[0]
        self.make_weights(source)
        source.sh("""mv /data/model /data/next
            glm-agent deployment | sed 's|^model_path:.*|model_path: /data/next|' >/tmp/new.yaml
            glm-agent apply /tmp/new.yaml --yes""")
        try:
            self.glm("weights", "--from", "node-1", says=["the weights are in /data/next"])
            self.everywhere(f"test -s /data/next/{SHARD}")
        finally:
            source.sh("glm-agent apply --undo --yes")
            self.engines = self.ready_engines()


if __name__ == "__main__":
    main()
