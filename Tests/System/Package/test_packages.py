"""The wheel, the .deb and the .rpm on nodes with a real systemd. GLM_AGENT is the program in an unpacked archive."""

import json
import os
import platform
import re
import shutil

from lab import PROGRAM, ROOT, run, wait_for, write
from lab.pages import first_commands
from lab.systemd import NodesTest, main

# The database of rpm is empty on Debian, so it knows neither glibc nor a shell.
TOOLS = {"deb": ("dpkg --install", "dpkg --purge"), "rpm": ("rpm --upgrade --nodeps", "rpm --erase")}
PATH = "export PATH=/usr/sbin:/usr/bin HOME=/root; "
(WHEEL,) = ROOT.glob(f".build/dist/glm_agent-*_{platform.machine()}.whl")


def engine(node):
    """Waits until the cluster is ready, and returns the process number of the node's engine."""
    node.sh("glm-agent wait ready --timeout 2m")
    (pid,) = [rank["pid"] for group in node.status()["groups"] for rank in group["ranks"] if rank["node"] == node.name]
    return pid


class Packages(NodesTest):
    on_loopback = False

    def test_engines_continue_while_a_package_is_upgraded_removed_and_installed(self):
        tree = PROGRAM.parent.parent
        run(f"{ROOT}/Deploy/Packaging/deb-and-rpm", tree, "999", platform.machine(), f"{self.directory}/new")
        # The other two nodes get the archive.
        packaged = list(zip(self.nodes, TOOLS.items()))
        built = f"{ROOT}/.build/dist/{tree.name}"
        for node, (kind, (install, _)) in packaged:
            shutil.copy(f"{built}.{kind}", node.path("/tmp/old"))
            shutil.copy(self.directory / f"new.{kind}", node.path("/tmp/new"))
            node.sh(f"{PATH}{install} /tmp/old")
            self.assertEqual(node.agent(), "0")
        self.install(f"{built}.tar.gz")

        for node, (_, (install, remove)) in packaged:
            first_engine, first_agent = engine(node), node.agent()
            node.sh(f"{PATH}{install} /tmp/new; systemctl is-enabled glm-agent")
            self.assertNotEqual(node.agent(), first_agent)
            self.assertEqual(engine(node), first_engine)

            node.sh(f"{PATH}{remove} glm-agent; test ! -e /usr/bin/glm-agent; kill -0 {first_engine}")
            self.assertEqual(node.agent(), "0")
            node.sh(f"{PATH}{install} /tmp/old; systemctl enable --now glm-agent")
            self.assertEqual(engine(node), first_engine)

        # `upgrade` prints the commands for a node with a package.
        node, new = self.nodes[0], f"{self.directory}/glm-agent-999-linux-{platform.machine()}"
        shutil.copy(self.directory / "new.deb", f"{new}.deb")
        first_engine = engine(node)
        command = self.glm("upgrade", f"{new}.tar.gz", nodes=node.name, code=1).splitlines()[0]
        run("sh", "-c", command, cwd=self.directory)
        self.assertIn("Version: 999", node.sh("dpkg --status glm-agent"))
        self.assertEqual(engine(node), first_engine)


class Readme(NodesTest):
    on_loopback = False

    def test_three_commands_lead_from_the_wheel_to_a_cluster_that_answers(self):
        shutil.copy(WHEEL, self.directory)
        tools = self.directory / "venv/bin"
        run("/usr/bin/python3", "-m", "venv", tools.parent)
        write(tools / "ssh", '#!/bin/sh\nexec /usr/bin/ssh -F ssh "$@"\n', 0o755)
        for command in first_commands():
            command = command.replace(" init ", " init --engine rehearsal ").replace(" apply ", " apply --yes ")
            print("$", command, flush=True)
            # This network has no package index.
            done = run("bash", "-ec", command, cwd=self.directory,
                       env=os.environ | {"PATH": f"{tools}:/usr/sbin:/usr/bin"}, timeout=400)

        answer = run("bash", "-ec", done.stdout.splitlines()[-1], cwd=self.directory).stdout
        self.assertTrue(json.loads(answer)["choices"][0]["message"]["content"])


class Crash(NodesTest):
    count = 2
    on_loopback = False

    def test_the_journal_and_the_archived_symbols_give_the_functions_of_a_crash(self):
        self.install()
        node = self.nodes[0]
        first_engine, first_agent = engine(node), node.agent()
        node.sh(f"kill -SEGV {first_agent}")
        wait_for("a new agent", lambda: node.agent() not in ("0", first_agent))
        journal = node.sh("journalctl --unit glm-agent --output cat")
        report = journal.partition("glm-agent has crashed")[2]
        addresses = re.findall(r"^\S*glm-agent\(\+(0x\w+)\)", report, re.M)
        symbols = f"{ROOT}/.build/dist/{PROGRAM.parent.parent.name}.debug"
        mangled = run("addr2line", "-fpi", "-e", symbols, *addresses).stdout
        calls = run("swift", "demangle", "--simplified", stdin=None, input=mangled).stdout
        self.assertRegex(calls, r"runAgent.* at \S*RunCommand.swift")
        for secret in node.sh("cat /etc/glm-agent/secret /etc/glm-agent/api-key").split():
            self.assertNotIn(secret, journal)
        self.assertEqual(engine(node), first_engine)


class PipOnNodes(NodesTest):
    on_loopback = False

    def pip_install(self, node, wheel, layout="posix_local"):
        """The layout posix_local has the prefix /usr/local, and deb_system has /usr."""
        shutil.copy(wheel, node.path("/tmp"))
        node.sh(f"{PATH}DEB_PYTHON_INSTALL_LAYOUT={layout} python3 $(echo /usr/share/python-wheels/pip-*.whl)/pip "
                f"install --break-system-packages --no-index --upgrade /tmp/{wheel.name}")

    def new_wheel(self, architecture):
        """The program and the unit end with the architecture, so that their checksums differ."""
        tree = shutil.copytree(PROGRAM.parent.parent, self.directory / architecture)
        for path in "bin/glm-agent", "lib/systemd/system/glm-agent.service":
            with open(tree / path, "a") as file:
                file.write(f"# for {architecture}\n")
        run(f"{ROOT}/Deploy/Packaging/wheel", tree, "999", architecture, self.directory)
        return next(self.directory.glob(f"*_{architecture}.whl"))

    def test_nodes_on_which_root_has_run_pip_are_installed_and_upgraded_from_wheels(self):
        first, _, third, fourth = self.nodes
        self.pip_install(first, WHEEL)
        self.pip_install(third, WHEEL, "deb_system")
        first.sh("test -x /usr/local/bin/glm-agent")
        third.sh("test -x /usr/bin/glm-agent")
        self.install()
        engines = list(map(engine, self.nodes))

        fourth.sh("echo 'echo other' >/usr/local/bin/uname; chmod +x /usr/local/bin/uname")
        wheels = [self.new_wheel(platform.machine()), self.new_wheel("other")]
        self.pip_install(first, wheels[0])
        self.glm("upgrade", "-y", wheels[0], code=2, says=["node-4 is other", "_other.whl"])
        output = self.glm("upgrade", "-y", *wheels)
        # pip has removed the old program of node-1, so the other nodes try the new one first.
        self.assertEqual(re.findall(r"(\S+): done", output), ["node-2", "node-3", "node-4", "node-1"])
        for node, architecture in zip(self.nodes, [platform.machine()] * 3 + ["other"]):
            node.sh(f"tail -c 20 /proc/{node.agent()}/exe | grep -q 'for {architecture}'")
        self.assertEqual(list(map(engine, self.nodes)), engines)


if __name__ == "__main__":
    main()
