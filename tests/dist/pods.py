"""A stand-in for Helm and Kubernetes that runs a release's pods as processes on loopback.

Each pod has an address and a directory of its own. Names, ports and paths in the rendered objects
are rewritten to those; everything else runs as the chart has it.
"""

import json
import os
import re
import shutil
import ssl
import subprocess
import time
import urllib.request
from collections.abc import Callable
from pathlib import Path
from typing import Any, Self

import yaml  # type: ignore[import-untyped]
from engine import run

NETWORK = f"127.27.{os.getpid() % 250}"
PATIENCE_SECONDS = 180
# The rendered objects by their kind.
Objects = dict[str, Any]


def address(number: int) -> str:
    return f"{NETWORK}.1{number}"


def eventually(what: str, holds: Callable[[], object]) -> None:
    deadline = time.monotonic() + PATIENCE_SECONDS
    while not holds():
        assert time.monotonic() < deadline, f"waited in vain for {what}"
        time.sleep(0.3)


def answers(url: str) -> bool:
    """Like Kubernetes' probes, it checks no certificate."""
    unchecked = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    unchecked.check_hostname = False
    unchecked.verify_mode = ssl.CERT_NONE
    handlers = [urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=unchecked)]
    try:
        with urllib.request.build_opener(*handlers).open(url, timeout=5):
            return True
    except OSError:
        return False


def parse(rendered: str) -> Objects:
    return {document["kind"]: document for document in yaml.safe_load_all(rendered) if document}


class Pod:
    def __init__(self, scratch: Path, number: int, workload: Any) -> None:
        self.number = number
        self.home = scratch / f"pod-{number}"
        self.template = workload["spec"]["template"]
        self.container = self.template["spec"]["containers"][0]
        self.process: subprocess.Popen[bytes] | None = None
        self.home.mkdir(exist_ok=True)

    def localise(self, text: str) -> str:
        own = address(self.number)
        for pattern, replacement in [
            (r"milena-(\d)\.milena-nodes[a-z.]*", rf"{NETWORK}.1\1"),
            (r"\$POD_NAME\.milena-nodes[a-z.]*", own),
            (r"://(0\.0\.0\.0)?:", f"://{own}:"),
            (r"/dev/tcp/127\.0\.0\.1/", f"/dev/tcp/{own}/"),
            (r"(?<=[:/])(909[234]|9404|808[0138])\b", r"2\1"),
            ("/var/lib/kafka", f"{self.home}/volume"),
            ("/etc/milena", f"{self.home}/settings"),
            ("/etc/tls", f"{self.home.parent}/tls"),
        ]:
            text = re.sub(pattern, replacement, text)
        return text

    def mount(self, objects: Objects) -> None:
        """Replaces each file in one step, since a starting pod may read it."""
        files = objects["ConfigMap"]["data"]
        settings = self.home / "settings"
        settings.mkdir(exist_ok=True)
        for path in settings.iterdir():
            if path.name not in files:
                path.unlink()

        draft = self.home / "draft"
        for name, content in files.items():
            draft.write_text(self.localise(content))
            draft.replace(settings / name)

    def variables(self) -> dict[str, str]:
        fields = {
            "metadata.name": f"milena-{self.number}",
            "metadata.labels['topology.kubernetes.io/zone']": f"zone-{self.number}",
            "status.hostIP": address(self.number),
        }
        variables = {"PATH": f"{self.home.parent}/bin:/usr/bin:/bin", "TMPDIR": str(self.home)}
        for entry in self.container["env"]:
            if "value" in entry:
                variables[entry["name"]] = self.localise(entry["value"])
            else:
                variables[entry["name"]] = fields[entry["valueFrom"]["fieldRef"]["fieldPath"]]
        return variables

    def execute(self, *command: str, text: str = "") -> subprocess.CompletedProcess[str]:
        return subprocess.run(
            [self.localise(word) for word in command],
            env=self.variables(),
            input=text,
            capture_output=True,
            text=True,
            timeout=PATIENCE_SECONDS,
            check=False,
        )

    def start(self) -> None:
        command = [self.localise(word) for word in self.container["command"]]
        with (self.home / "log").open("w") as log:
            self.process = subprocess.Popen(
                command, env=self.variables(), cwd=self.home, stdout=log, stderr=log
            )

    def passes(self, probe: str) -> bool:
        assert self.process and self.process.poll() is None, f"pod {self.number} has ended"
        action = self.container[probe]
        if "exec" in action:
            return self.execute(*action["exec"]["command"]).returncode == 0

        request = action["httpGet"]
        return answers(self.url(request["port"], request["path"], request.get("scheme", "http")))

    def url(self, port_name: str, path: str, scheme: str = "http") -> str:
        ports = {port["name"]: port["containerPort"] for port in self.container["ports"]}
        return self.localise(f"{scheme.lower()}://:{ports[port_name]}{path}")

    def wait_until_ready(self) -> None:
        eventually(f"pod {self.number}", lambda: self.passes("readinessProbe"))
        assert self.passes("livenessProbe")

    def stop(self) -> None:
        assert self.process
        self.execute(*self.container["lifecycle"]["preStop"]["exec"]["command"])
        self.process.terminate()
        assert self.process.wait(PATIENCE_SECONDS) == 0

    def kill(self) -> None:
        if self.process:
            self.process.kill()
            self.process.wait()

    def lose_volume(self) -> None:
        self.kill()
        shutil.rmtree(self.home / "volume")

    def log(self) -> str:
        return (self.home / "log").read_text()


class Release:
    def __init__(self, binary: Path, chart: Path, scratch: Path) -> None:
        self.chart = chart
        self.scratch = scratch
        self.objects: Objects = {}
        self.pods: list[Pod] = []
        (scratch / "bin").mkdir()
        (scratch / "bin/milena").symlink_to(binary)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, failure: type[BaseException] | None, *_: object) -> None:
        for pod in self.pods:
            pod.kill()
            if failure:
                print(f"--- the log of pod {pod.number}\n{pod.log()[-2000:]}")

    def render(self, values: dict[str, Any], *options: str) -> Objects:
        command = ["helm", "template", "milena", str(self.chart), "--values=-", *options]
        return parse(run(*command, text=json.dumps(values)))

    def install(self, **values: Any) -> None:
        self.apply(self.render(values))

    def upgrade(self, **values: Any) -> None:
        objects = self.render(values, "--is-upgrade")

        job = Pod(self.scratch, 9, objects["Job"])
        job.mount(self.objects)
        ended = job.execute(*job.container["command"])
        assert ended.returncode == 0, ended.stderr

        self.apply(objects)

    def apply(self, objects: Objects) -> None:
        """Scales the StatefulSet, and then replaces its outdated pods from the last to the first."""
        self.objects = objects
        spec = objects["StatefulSet"]["spec"]
        for pod in self.pods:
            pod.mount(objects)

        while len(self.pods) > spec["replicas"]:
            self.pods[-1].stop()
            self.pods.pop()
        while len(self.pods) < spec["replicas"]:
            self.pods.append(self.start_pod(len(self.pods)))

        for pod in reversed(self.pods):
            if pod.template != spec["template"]:
                pod.stop()
                self.pods[pod.number] = self.start_pod(pod.number)
            self.pods[pod.number].wait_until_ready()

    def start_pod(self, number: int) -> Pod:
        pod = Pod(self.scratch, number, self.objects["StatefulSet"])
        pod.mount(self.objects)
        pod.start()
        return pod

    def milena(self, *arguments: str, text: str = "") -> str:
        """Like `kubectl exec milena-0 -- milena …`."""
        ended = self.pods[0].execute("milena", *arguments, text=text)
        assert ended.returncode == 0, f"{arguments}: {ended.stderr}"
        return ended.stdout

    def wait_for_voters(self, count: int) -> None:
        """Waits until the voters are the first `count` pods, with their present volumes."""
        expected = set()
        for pod in self.pods[:count]:
            properties = (pod.home / "volume/data/meta.properties").read_text()
            expected.update(re.findall(r"directory\.id=(.*)", properties))

        def voters() -> set[str]:
            status = self.pods[0].execute("milena", "cluster", "status", "--json").stdout
            replicas = json.loads(status)["replicas"] if status else []
            return {replica["directory"] for replica in replicas if replica["role"] == "voter"}

        eventually(f"{count} voters", lambda: voters() == expected)
