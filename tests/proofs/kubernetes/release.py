"""What an operator does with one release, in a namespace with the Pod Security standard `restricted`."""

import json
import signal
import subprocess
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from harness import programs
from harness.lab import run
from harness.waiting import PATIENCE_SECONDS, until

from .kubelet import Kubelet
from .pod import Pod

CHART = programs.ROOT / "deploy/helm/milena"
# The last commit whose chart starts the pods from a ConfigMap, checks no install, and has no logins between nodes.
CONFIG_MAP_COMMIT = "d2665c56"
PROBATION = "--set=probationSeconds=2"
LOG_LINES_SHOWN = 12


@contextmanager
def refused(reason: str) -> Iterator[None]:
    try:
        yield
    except AssertionError as error:
        if reason not in str(error):
            raise
    else:
        raise AssertionError(f"not refused: {reason}")


class Release:
    def __init__(self, kubelet: Kubelet, namespace: str) -> None:
        self.namespace = namespace
        self.domain = f"milena-nodes.{namespace}.svc.cluster.local"
        self.folder = kubelet.plane.lab.folder / namespace
        self._kubelet = kubelet
        self._environment = {"KUBECONFIG": str(kubelet.plane.config), "HOME": str(self.folder)}
        self._steps: list[str] = []

        self.folder.mkdir()
        metadata = {"name": namespace, "labels": {"pod-security.kubernetes.io/enforce": "restricted"}}
        kubelet.plane.call("POST", "/api/v1/namespaces", {"metadata": metadata})

    def helm(self, action: str, *options: str | Path, stdin: str = "") -> str:
        self._steps.append(f"{time.strftime('%X')} helm {action} {stdin}")
        common = ["milena", f"--namespace={self.namespace}", f"--timeout={PATIENCE_SECONDS}s"]
        command = [programs.helm(), action, *common, *options]
        ended = subprocess.run(command, input=stdin, env=self._environment, capture_output=True, text=True, check=False)

        assert not self._kubelet.failures, self._kubelet.failures
        assert ended.returncode == 0, ended.stderr
        return ended.stdout

    def install(self, *options: str, **values: Any) -> str:
        return self.helm("install", CHART, PROBATION, "--values=-", *options, stdin=json.dumps(values))

    def upgrade(self, *options: str, **values: Any) -> str:
        return self.helm("upgrade", CHART, "--reuse-values", PROBATION, "--values=-", *options, stdin=json.dumps(values))

    def install_chart_of(self, commit: str, *options: str, **values: Any) -> None:
        """The pods run the binary of the last release."""
        archive = self.folder / "earlier.tgz"
        run(["git", "archive", "--output", archive, f"{commit}:deploy/helm"], cwd=programs.ROOT)
        self.helm("install", archive, "--values=-", *options, stdin=json.dumps({"image": {"tag": "last"}, **values}))

    def kubectl(self, *arguments: str, stdin: str = "") -> str:
        command = [str(self._kubelet.plane.programs / "kubectl"), f"--namespace={self.namespace}", *arguments]
        return run(command, stdin, env=self._environment)

    def run_script(self, script: str) -> None:
        path = f"{programs.helm().parent}:{self._kubelet.plane.programs}:/usr/bin"
        run(["bash", "-c", script], env={**self._environment, "PATH": path}, cwd=self.folder)

    def get(self, *what: str) -> Any:
        return json.loads(self.kubectl("get", *what, "--output=json"))

    def set_secret(self, name: str, content: dict[str, str]) -> None:
        secret = {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": name}, "stringData": content}
        self.kubectl("apply", "--validate=false", "--filename=-", stdin=json.dumps(secret))

    def pod(self, number: int | str) -> Pod:
        """The present pod with the name milena-NUMBER."""
        name = f"milena-{number}"
        return until(name, lambda: [pod for pod in self._present() if pod.name == name])[-1]

    def pod_of_job(self, name: str) -> Pod:
        return [pod for pod in self._present() if pod.name.startswith(f"milena-{name}-")][-1]

    def pods(self, count: int = 3) -> list[Pod]:
        return [self.pod(number) for number in range(count)]

    def until_ready(self, *numbers: int) -> None:
        until(f"the pods {numbers} are ready", lambda: all(self.pod(number).is_ready for number in numbers))
        assert all(self.pod(number).passes("livenessProbe") for number in numbers)

    def crash(self, number: int) -> None:
        pod = self.pod(number)
        restarts = pod.restarts
        pod.sandbox.signal(signal.SIGKILL)
        until("the container ends", lambda: pod.restarts > restarts)

    def lose_pods(self, *numbers: int | str) -> None:
        """Without waiting until it is safe."""
        pods = [self.pod(number) for number in numbers]
        self.kubectl("delete", "pod", "--wait=false", *[pod.name for pod in pods])
        for pod in pods:
            assert pod.is_deleted.wait(PATIENCE_SECONDS)
            pod.sandbox.signal(signal.SIGKILL)

    def lose_volumes(self, *numbers: int | str) -> None:
        self.kubectl("delete", "pvc", "--wait=false", *[f"data-milena-{number}" for number in numbers])
        self.lose_pods(*numbers)

    def milena(self, *arguments: str, stdin: str = "") -> str:
        """Like `kubectl exec milena-0 -- milena …`."""
        ended = self.pod(0).sandbox.execute(["milena", *arguments], PATIENCE_SECONDS, stdin)
        assert ended.returncode == 0, f"{arguments}: {ended.stderr}"
        return ended.stdout

    def write(self, topic: str, value: str, *options: str) -> None:
        self.milena("produce", topic, *options, stdin=f"{value}\n")

    def read(self, topic: str) -> list[str]:
        return self.milena("consume", topic, "--from", "beginning", "--exit").split()

    def voters(self) -> list[int]:
        replicas = json.loads(self.milena("cluster", "status", "--json"))["replicas"]
        return sorted(replica["node"] for replica in replicas if replica["role"] == "voter")

    def report(self) -> str:
        """What helps to understand a failure."""
        lines = [*self._steps, self.kubectl("get", "statefulsets,pods,pvc"), self.kubectl("events", "--types=Warning")]
        for pod in self._present():
            lines += [f"--- {pod.name}", *pod.log().splitlines()[-LOG_LINES_SHOWN:]]
        return "\n".join(lines)

    def remove(self) -> None:
        self.kubectl("delete", "statefulsets,jobs", "--all")
        until("the pods are deleted", lambda: not any(pod.is_ready for pod in self._present()))
        for pod in self._kubelet.pods(self.namespace):
            pod.sandbox.signal(signal.SIGKILL)

    def _present(self) -> list[Pod]:
        return [pod for pod in self._kubelet.pods(self.namespace) if not pod.is_deleted.is_set()]
