"""A real Kubernetes in the namespaces of isolation.py. The control plane runs on the switch of a test network."""

import hashlib
import json
import os
import shutil
from pathlib import Path

from lab import PROGRAM, ROOT, Cluster, output, run, wait_for, write
from lab.cgroups import new_cgroups
from runtimes import HOME, IMAGE, make_node

PROGRAMS = ROOT / ".build/kubernetes/bin"
PAUSE = "localhost/pause:test"
# A test machine may lack the right to lower an OOM score. The plugin aufs would load a kernel module.
CONTAINERD = f"""version = 2
disabled_plugins = ["io.containerd.snapshotter.v1.aufs"]
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "{PAUSE}"
restrict_oom_score_adj = true
"""
KUBELET = {
    "apiVersion": "kubelet.config.k8s.io/v1beta1", "kind": "KubeletConfiguration",
    "authentication": {"anonymous": {"enabled": True}, "webhook": {"enabled": False}},
    "authorization": {"mode": "AlwaysAllow"}, "protectKernelDefaults": True, "oomScoreAdj": 0, "failSwapOn": False,
    "makeIPTablesUtilChains": False, "resolvConf": "", "syncFrequency": "5s", "evictionPressureTransitionPeriod": "1s"}
# A node is ready only with a network for pods. Pods in the network of the host do not use it.
POD_NETWORK = {"cniVersion": "0.3.1", "name": "unused", "plugins": [{"type": "loopback"}]}


def install():
    """Returns whether the programs of Kubernetes are on the PATH."""
    if not (PROGRAMS / "kubelet").exists():
        if not shutil.which("micromamba"):
            return False
        run("micromamba", "create", "--yes", "--prefix", PROGRAMS.parent, "--override-channels", "--channel",
            "conda-forge", "kubernetes=1.34", "etcd")
    os.environ["PATH"] = f"{PROGRAMS}:{os.environ['PATH']}"
    return True


def make_images():
    """An archive as `docker save` writes it. The pause image has the files of the other one, and only sleeps."""
    layer = hashlib.sha256((HOME / "image.tar").read_bytes()).hexdigest()
    architecture = run("dpkg", "--print-architecture").stdout.strip()
    # A debug build needs its libraries.
    images = {IMAGE: {"Env": ["PATH=/usr/local/bin:/usr/bin:/bin", "LD_LIBRARY_PATH=/opt/rehearsal"]},
              PAUSE: {"Entrypoint": ["/usr/bin/sleep", "infinity"]}}
    manifest = []
    for number, (name, config) in enumerate(images.items()):
        write(HOME / f"{number}.json", json.dumps({"architecture": architecture, "os": "linux", "config": config,
                                                   "rootfs": {"type": "layers", "diff_ids": [f"sha256:{layer}"]}}))
        manifest.append({"Config": f"{number}.json", "RepoTags": [name], "Layers": ["image.tar"]})
    write(HOME / "manifest.json", json.dumps(manifest))
    run("tar", "-cf", "images.tar", "manifest.json", "0.json", "1.json", "image.tar", cwd=HOME)


class Kubernetes(Cluster):
    """Its nodes run kubelets, which start the agents. Calling it runs kubectl."""

    def start(self):
        make_images()
        write(HOME / "containerd.toml", CONTAINERD)
        write(HOME / "kubelet.json", json.dumps(KUBELET))
        self.start_control_plane()
        for node in self.nodes:
            self.start_node(node)
        wait_for("ready nodes", lambda: self("get", "nodes").count(" Ready ") == len(self.nodes), pause=0.5,
                 details=self.logs)
        wait_for("the account of the pods", lambda: "default" in self("get", "serviceaccounts"), pause=0.5,
                 details=self.logs)

    def __call__(self, *words, check=True, **options):
        command = ["kubectl", "--kubeconfig", HOME / "kubeconfig", *words]
        return run(*command, **options).stdout if check else output(*command, **options)

    def logs(self):
        return output("tail", "--lines=15", *self.directory.glob("*.log"))

    def start_control_plane(self):
        address, token = self.network.switch_address, os.urandom(16).hex()
        write(HOME / "tokens", f"{token},test,test,system:masters\n")
        run("openssl", "genrsa", "-out", HOME / "accounts.key")
        self("config", "set-cluster", "test", f"--server=https://{address}:6443", "--insecure-skip-tls-verify")
        self("config", "set-credentials", "test", f"--token={token}")
        self("config", "set-context", "test", "--cluster=test", "--user=test")
        self("config", "use-context", "test")

        def start(name, *options):
            self.spawn(f"{name}.log", name, *options, cwd=HOME)

        start("etcd")
        start("kube-apiserver", "--etcd-servers=http://127.0.0.1:2379", f"--advertise-address={address}",
              "--cert-dir=.",
              "--token-auth-file=tokens", "--allow-privileged", "--kubelet-preferred-address-types=InternalIP",
              "--service-account-issuer=test", "--service-account-key-file=accounts.key",
              "--service-account-signing-key-file=accounts.key", "--service-cluster-ip-range=198.19.0.0/24")
        wait_for("the API server", lambda: self("get", "--raw=/readyz", check=False) == "ok", pause=0.5,
                 details=self.logs)
        client = ["--kubeconfig=kubeconfig", "--leader-elect=false", "--secure-port=0"]
        start("kube-controller-manager", *client, f"--flex-volume-plugin-dir={HOME}/plugins")
        start("kube-scheduler", *client)

    def start_node(self, node):
        files = node.home / "files"
        make_node(node.home / "pretend", f"server={node.number}")
        for directory in ("usr/local/bin", "usr/local/sbin"):
            (files / directory).mkdir(parents=True)
        run("cp", "-a", "--parents", "data", "usr/local/Ascend", "etc/ascend_install.info", files,
            cwd=node.home / "pretend")
        shutil.copy(PROGRAM, files / "usr/local/bin/glm-agent")
        write(files / "etc/machine-id", os.urandom(16).hex())
        write(files / "etc/cni/net.d/unused.conflist", json.dumps(POD_NETWORK))
        # `ip netns exec` would hide the cgroups.
        self.spawn(
            f"{node}.log", "nsenter", f"--net=/run/netns/{node}",
            "setpriv", "--bounding-set", "-sys_time,-sys_module,-sys_boot",
            "unshare", "--mount", "--pid", "--cgroup", "--uts", "--ipc", "--kill-child",
            Path(__file__).with_name("kubernetes-node"), node.home, node.address, preexec_fn=new_cgroups(self))
