"""Engines in containers, started by agents under their real unit. One node has Docker, and the other has Podman."""

import json
import shutil

from lab import LabError, run, wait_for, write
from lab.systemd import NodesTest, main
from runtimes import IMAGE, LIMITS, PODMAN_LIMITS, make_image_files, make_node

DOCKER = """[Service]
Type=notify
Delegate=yes
ExecStart=dockerd --bridge=none --iptables=false --ip-forward=false --ip-masq=false \
--exec-opt native.cgroupdriver=cgroupfs
"""
PODMAN = PODMAN_LIMITS + "[engine]\ncgroup_manager = 'cgroupfs'\nevents_logger = 'none'\nruntime = 'runc'\n"
PATH = "export PATH=/usr/local/bin:/usr/bin:/usr/sbin HOME=/root; "


class UnderSystemd(NodesTest):
    count = 2
    on_loopback = False

    def setUp(self):
        make_image_files(self.directory)
        self.runtimes = dict(zip(self.nodes, ["docker", "podman"]))
        for number, (node, runtime) in enumerate(self.runtimes.items(), 1):
            make_node(self.directory / node.name, f"server={number}")
            run("cp", "-a", self.directory / node.name, node.path("/data/root"))
            shutil.copy(self.directory / "image.tar", node.path("/data"))
            # The root directory of a node is an overlay, on which a runtime cannot store images.
            node.sh("""mkdir -p /usr/local/bin; mount --make-rshared /
                for store in /var/lib/{docker,containers}; do mkdir -p $store; mount -t tmpfs tmpfs $store; done""")
            for program in [
                    "runc", *["docker", "dockerd", "containerd", "containerd-shim-runc-v2"] * (runtime == "docker")]:
                shutil.copy(shutil.which(program), node.path("/usr/local/bin"))
        write(self.nodes[0].path("/etc/systemd/system/docker.service"), DOCKER)
        write(self.nodes[1].path("/etc/containers/containers.conf"), PODMAN)
        try:
            self.nodes[0].sh("systemctl daemon-reload; systemctl start docker")
            for node, runtime in self.runtimes.items():
                node.sh(f"""{PATH}{runtime} import --change 'ENV PATH=/usr/bin:/bin' /data/image.tar {IMAGE}
                    {runtime} run --rm --network=host {IMAGE} sleep 0""")
        except LabError as error:
            self.skipTest(f"no container can start here: {error}")

    def containers(self):
        return [node.sh(f"{PATH}{runtime} ps --all --quiet") for node, runtime in self.runtimes.items()]

    def test_docker_works_under_the_unit_and_install_lifts_its_restrictions_for_podman(self):
        docker, podman = self.nodes
        devices = [f"davinci{n}" for n in range(16)] + ["davinci_manager", "hisi_hdc"]
        options = ["--ipc=host", "--volume=/data/root/usr/local/Ascend/driver:/usr/local/Ascend/driver"]
        # The agent passes --ulimit=core=0. With any --ulimit, Podman ignores the limits of containers.conf, and asks
        # for more than a machine without CAP_SYS_RESOURCE gives.
        options += [f"--ulimit={limit}" for limit in LIMITS]
        settings = {
            "cluster": "test", "secret_file": "secret", "host_root": "/data/root", "model_path": "/data/glm-5.1",
            "api_key_file": "none",
            "preflight": "off",  # The SGLang of the image has no parser.
            "profile": "glm-5.1-w4a8-16p-in3k5-out1k5-50ms", "nodes": [node.address for node in self.nodes],
            "engine": {"image": IMAGE, "docker_options": options + [f"--device=/dev/null:/dev/{n}" for n in devices]}}
        self.glm("apply", "-y", self.write("agent.yaml", json.dumps(settings)))
        podman.sh("glm-agent wait ready --timeout 2m")
        for node, expected in [(docker, "yes"), (podman, "no")]:
            self.assertEqual(node.sh("systemctl show --value --property NoNewPrivileges glm-agent").strip(), expected)
        running = self.containers()
        self.assertTrue(all(running))
        self.everywhere("systemctl restart glm-agent; glm-agent wait ready --timeout 2m")
        self.assertEqual(self.containers(), running)
        docker.sh("glm-agent stop --yes")
        wait_for("the removal of the containers", lambda: not any(self.containers()))

        # The runtime keeps the container of an engine that has ended, until its shim removes it.
        for node, runtime in self.runtimes.items():
            node.sh(f"{PATH}{runtime} run --label=glm-agent --network=host {IMAGE} sleep 0")
        self.glm("uninstall", "--yes")
        self.assertEqual(self.containers(), ["", ""])


if __name__ == "__main__":
    main(buffer=True, verbosity=2)
