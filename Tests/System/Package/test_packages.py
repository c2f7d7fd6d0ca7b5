"""The .deb and the .rpm on nodes with a real systemd. GLM_AGENT is the program in an unpacked archive."""

import platform
import shutil
import unittest

from nodes import HERE, PROGRAM, NodesTest, run

REPOSITORY = HERE.parents[2]
# The database of rpm is empty on Debian, so it knows neither glibc nor a shell.
TOOLS = {"deb": ("dpkg --install", "dpkg --purge"), "rpm": ("rpm --upgrade --nodeps", "rpm --erase")}
PATH = "export PATH=/usr/sbin:/usr/bin HOME=/root; "


def engine(node):
    """Waits until the cluster is ready, and returns the process number of the node's engine."""
    node.sh("glm-agent wait ready --timeout 2m")
    (pid,) = [rank["pid"] for group in node.status()["groups"] for rank in group["ranks"] if rank["node"] == node.name]
    return pid


class Packages(NodesTest):
    on_loopback = False

    def test_engines_continue_while_a_package_is_upgraded_removed_and_installed(self):
        tree = PROGRAM.parent.parent
        run(f"{REPOSITORY}/Deploy/Packaging/deb-and-rpm", str(tree), "999", platform.machine(), f"{self.directory}/new")
        # The other two nodes get the archive.
        packaged = list(zip(self.nodes, TOOLS.items()))
        built = f"{REPOSITORY}/.build/dist/{tree.name}"
        for node, (kind, (install, _)) in packaged:
            shutil.copy(f"{built}.{kind}", node.path("/tmp/old"))
            shutil.copy(self.directory / f"new.{kind}", node.path("/tmp/new"))
            node.sh(f"{PATH}{install} /tmp/old")
            self.assertEqual(node.agent(), "0")
        self.glm("install", "-y", "--engine", "rehearsal", "--model", "/data/m", f"{built}.tar.gz")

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
        run(*self.network.inside("switch", "sh", "-c", f"cd {self.directory} && {command}"))
        self.assertIn("Version: 999", node.sh("dpkg --status glm-agent"))
        self.assertEqual(engine(node), first_engine)


if __name__ == "__main__":
    unittest.main()
