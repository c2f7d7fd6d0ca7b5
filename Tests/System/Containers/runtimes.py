"""What the container tests need: a container runtime of their own, an image, and agents on pretend nodes."""

import json
import os
import re
import shutil
import stat
import subprocess
from pathlib import Path

from lab import PROGRAM, ROOT, Cluster, LabError, Loopback, Node, output, run, wait_for, write

IMAGE = "localhost/sglang:test"
# A file system in memory that only the namespaces of the tests have.
HOME = Path("/run/lab")
SYSTEM_PATH = HOME / "bin"
LIMITS = ["nofile=1024:1024", "nproc=4096:4096"]
PODMAN_LIMITS = f"[containers]\npids_limit = 0\ndefault_ulimits = {LIMITS}\n"

# The modules of the image's SGLang. The engine is the rehearsal engine, and it writes a CANN log.
ENGINE = """import os, pathlib, sys
print("CANN is in", os.environ.get("ASCEND_HOME_PATH"), flush=True)
logs = pathlib.Path(os.environ.get("ASCEND_PROCESS_LOG_PATH", "/tmp"), "debug/plog")
logs.mkdir(parents=True, exist_ok=True)
(logs / f"plog-{os.getpid()}_1.log").touch()
os.environ["LD_LIBRARY_PATH"] = "/opt/rehearsal"
os.execv("/opt/rehearsal/engine", ["engine", "rehearsal-engine", "python3", "-m", __spec__.name, *sys.argv[1:]])
"""
PARSER = "import os; raise ImportError('the parser of the image got ' + os.environ['GLM_REHEARSAL_LOAD_SECONDS'])"
BENCHMARK = """import json, sys
result = {f"{kind}_{time}_ms": 7.25 for kind in ("mean", "median", "p99") for time in ("ttft", "tpot", "itl")}
result.update(completed=1, duration=1, total_input_tokens=1, total_output_tokens=1, concurrency=1)
open(sys.argv[sys.argv.index("--output-file") + 1], "w").write(json.dumps(result))
"""


def ready_group(text, after):
    """The first group in the output of `status --json`, if the cluster is ready and the group has a later
    generation."""
    status = json.JSONDecoder().raw_decode(text)[0] if text.startswith("{") else {}
    return status.get("ready") and status["groups"][0]["generation"] > after and status["groups"][0]


def exists(pid):
    return Path(f"/proc/{pid}").exists()


def make_node(root, *facts):
    run(ROOT / "Tests/Support/PretendNode/make-root", root, *facts)


def make_image_files(home):
    """Copies a shell and a Python of this machine. The libraries of glm-agent are not on the image's search path."""
    root, node = home / "image", home / "image-node"

    def libraries(program):
        return re.findall(r"(/\S+) \(", run("ldd", program).stdout)

    programs = ["/bin/bash", "/bin/sh", "/usr/bin/env", "/usr/bin/timeout", "/usr/bin/sleep", "/usr/bin/python3",
                "/usr/sbin/nft"]
    standard = run("/usr/bin/python3", "-c", "import os; print(os.path.dirname(os.__file__))").stdout.strip()
    for directory in ("tmp", "run", "opt/rehearsal"):
        (root / directory).mkdir(parents=True)
    run("cp", "-L", "--parents", *programs, *{path for name in programs for path in libraries(name)}, root)
    shutil.copytree(standard, root / standard[1:], symlinks=True, ignore=shutil.ignore_patterns("config-*"))
    run("cp", "-L", *libraries(PROGRAM), root / "opt/rehearsal")
    (root / "usr/bin/python").symlink_to("python3")
    shutil.copy(PROGRAM, root / "opt/rehearsal/engine")
    make_node(node, "cann=9.0.0", "sglang=0.5.23")
    shutil.copytree(node / "usr/local/Ascend", root / "usr/local/Ascend", symlinks=True,
                    ignore=shutil.ignore_patterns("driver", "firmware"))
    with open(root / "usr/local/Ascend/cann/aarch64-linux/ascend_toolkit_install.info", "a") as file:
        file.write("compatible_version=[V100R001C21],[V100R001C23]\n")
    packages = root / standard[1:]
    shutil.copytree(node / "opt/python", packages, dirs_exist_ok=True)
    modules = {"sglang/launch_server": ENGINE, "sglang/srt/server_args": PARSER, "sglang/bench_serving": BENCHMARK,
               "sglang/benchmark/serving": BENCHMARK, "sglang_router/__init__": "",
               "sglang_router/launch_router": ENGINE}
    for name, text in modules.items():
        write(packages / f"{name}.py", text)
    run("tar", "-C", root, "-cf", home / "image.tar", ".")


def make_system_path():
    """The agents get the programs of this machine, without its container runtimes."""
    SYSTEM_PATH.mkdir()
    for program in Path("/usr/bin").iterdir():
        if program.name not in ("docker", "podman", "nerdctl"):
            (SYSTEM_PATH / program.name).symlink_to(program)


class Runtime:
    """A container runtime with its own storage. Calling it runs its client."""

    def __init__(self, name, directory):
        self.name, self.home, self.daemon = name, HOME / directory, None
        options = {
            "docker": f"--host unix://{self.home}/socket",
            "podman": f"--root {self.home}/data --runroot {self.home}/run --cgroup-manager cgroupfs --runtime runc "
                      "--events-backend none",
        }
        write(self.home / "containers.conf", PODMAN_LIMITS)
        # The client records its arguments. It omits those that need more rights than a test machine gives. It
        # always prints a warning, which the agent must not take for an answer.
        write(self.home / "bin" / name, f"""#!/bin/bash
echo "$*" >>{self.home}/calls
echo "WARNING: this client warns about every command" >&2
for word; do
    shift
    case $word in --privileged | --ulimit=*) ;; *) set -- "$@" "$word" ;; esac
done
export PATH='{os.environ["PATH"]}' CONTAINERS_CONF={self.home}/containers.conf
exec {name} {options[name]} "$@"
""", 0o755)

    def __call__(self, *words, check=True):
        command = [self.home / "bin" / self.name, *words]
        return run(*command).stdout if check else output(*command)

    def start(self):
        if self.name != "docker":
            return
        write(self.home / "daemon.json", "{}")
        with open(self.home / "log", "a") as log:
            self.daemon = subprocess.Popen(
                ["dockerd", "--bridge=none", "--iptables=false", "--ip-forward=false", "--ip-masq=false",
                 "--live-restore", f"--config-file={self.home}/daemon.json", f"--data-root={self.home}/data",
                 f"--exec-root={self.home}/run", f"--pidfile={self.home}/pid", f"--host=unix://{self.home}/socket"],
                stdout=log, stderr=log)
        wait_for("dockerd", lambda: self.daemon.poll() is not None or "CONTAINER" in self("ps", check=False))
        if self.daemon.poll() is not None:
            raise LabError((self.home / "log").read_text()[-500:])

    def stop(self):
        if self.daemon:
            self.daemon.terminate()
            self.daemon.wait(60)

    def load(self):
        self("import", "--change", "ENV PATH=/usr/local/bin:/usr/bin:/bin", HOME / "image.tar", IMAGE)

    def derive(self, name, python_code, *options):
        """Makes another image by running code in the first one."""
        self("run", "--name=patch", "--network=host", *options, IMAGE, "python3", "-c", python_code)
        self("commit", "patch", name)
        self("rm", "patch")

    def containers(self):
        return self("ps", "--all", "--format", "{{.Names}}").split()


class PretendNode(Node):
    """An agent on a pretend node whose device files are copies of /dev/null. Calling it runs a command of glm-agent."""

    def __init__(self, cluster, number):
        super().__init__(cluster, number)
        self.root, self.runtime, self.container = self.home / "root", cluster.runtime, None
        make_node(self.root, f"server={number}")
        self.set_driver("25.5.2", "V100R001C23")
        for device in (self.root / "dev").iterdir():
            if device.is_file():
                device.unlink()
                os.mknod(device, stat.S_IFCHR | 0o660, os.makedev(1, 3))

    def set_driver(self, version, release):
        write(self.root / "usr/local/Ascend/driver/version.info",
              f"Version={version}\nInnerversion={release}B001\ncompatible_version=[{release}]\n")

    @property
    def environment(self):
        return {"PATH": f"{self.runtime.home}/bin:{self.root}/usr/local/bin:{SYSTEM_PATH}"}

    def start(self):
        super().start("env", f"PATH={self.environment['PATH']}")

    def configure(self, file=None, **settings):
        return super().configure(file, **{"host_root": str(self.root)} | settings)

    def __call__(self, *words):
        if self.container:
            return self.runtime("exec", self.container, "glm-agent", *words, check=False)
        return output(*self.command(*words), env=self.environment)

    def ready(self, after=0):
        """Waits until the cluster is ready, with a later generation of its first group. Returns that group."""
        return wait_for("a ready cluster", lambda: ready_group(self("status", "--json"), after),
                        pause=0.5, details=lambda: self("status") + self("events"))

    def expect(self, text, *command):
        """Waits until a command prints the text. Returns the output."""
        return wait_for(text, lambda: text in (said := self(*command)) and said, pause=0.5,
                        details=lambda: self(*command))


class PretendCluster(Cluster):
    node_class = PretendNode

    def __init__(self, runtime, count, **settings):
        self.runtime = runtime
        super().__init__(Loopback(count), **{
            "http_listen": "off", "host_tuning": None, "model_path": "/data/glm-5.1", "engine": {"image": IMAGE},
            "preflight": "off",
            "overrides": {"environment": {"GLM_REHEARSAL_LOAD_SECONDS": 0.25, "GLM_REHEARSAL_PEER_LOSS": "hang"}},
            "timing": {"backoff_initial": "1s", "backoff_limit": "1s", "restart_budget": 50, "stop_grace": "5s",
                       "settle_after": "5s"}}
                         | settings)
        # This runs after the end of the agents, which would start new containers.
        self.callback(self.remove_containers)

    def remove_containers(self):
        for runtime in {node.runtime for node in self.nodes}:
            runtime("rm", "--force", *runtime.containers(), check=False)
