"""The life of one pod with one container, as a kubelet leads it."""

import base64
import http.client
import re
import signal
import ssl
import subprocess
import threading
import time
from collections.abc import Mapping
from contextlib import closing, suppress
from pathlib import Path
from typing import Any

from .control_plane import ADDRESS, PORT, ControlPlane, Gone
from .sandbox import Network, Sandbox

TICK_SECONDS = 0.5
BACK_OFF_SECONDS = 2
REFRESH_SECONDS = 5

UNCHECKED_TLS = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
UNCHECKED_TLS.check_hostname = False
UNCHECKED_TLS.verify_mode = ssl.CERT_NONE


class Pod:
    def __init__(self, plane: ControlPlane, network: Network, images: Mapping[str, Path], pod: Any) -> None:
        self.metadata = pod["metadata"]
        self.name: str = self.metadata["name"]
        self.is_deleted = threading.Event()
        self.is_ready = False
        self.restarts = 0
        # When it first became ready, and when it was told to stop, in Kubernetes' whole seconds.
        self.ready_at = 0
        self.stopped_at = 0

        self._plane = plane
        self._network = network
        self._spec = pod["spec"]
        [self._container] = self._spec["containers"]
        self._binary = images.get(self._container["image"])
        self._namespace = f"/api/v1/namespaces/{self.metadata['namespace']}"
        self._last_state: dict[str, Any] = {}
        self._reported: object = None

        self._folder: Path = plane.lab.folder / "pods" / self.metadata["uid"]
        self._folder.mkdir(parents=True)
        security = self._spec["securityContext"]
        self.sandbox = Sandbox(network, self._folder, self.name, f"{security['runAsUser']}:{security['runAsGroup']}")

    def live(self) -> None:
        """Returns when the pod is gone."""
        if subdomain := self._spec.get("subdomain"):
            service = self._get("services", subdomain)["spec"]
            assert service["publishNotReadyAddresses"] and service["selector"].items() <= self.metadata["labels"].items()
            full_name = f"{self.name}.{subdomain}.{self.metadata['namespace']}.svc.cluster.local"
            self._network.publish(self.sandbox.number, f"{self.sandbox.address} {full_name} {self.name}")

        code = self._run_until_done()
        self._report("Failed" if code else "Succeeded", "terminated", exitCode=code)
        self._network.detach(self.sandbox.number)

        self.is_deleted.wait()
        with suppress(Gone):
            options = {"gracePeriodSeconds": 0, "preconditions": {"uid": self.metadata["uid"]}}
            self._plane.call("DELETE", f"{self._namespace}/pods/{self.name}", options)

    def log(self) -> str:
        return self.sandbox.log.read_text(errors="replace")

    def passes(self, name: str) -> bool:
        probe = self._container.get(name)
        if not probe:
            return True
        if "exec" in probe:
            return self.sandbox.execute(probe["exec"]["command"], probe["timeoutSeconds"]).returncode == 0

        request = probe["httpGet"]
        return self.status(request["port"], request["path"], request["scheme"]) == 200

    def status(self, port_name: str, path: str, scheme: str = "HTTP") -> int | None:
        [port] = [port["containerPort"] for port in self._container["ports"] if port["name"] == port_name]
        connection = http.client.HTTPConnection(self.sandbox.address, port, timeout=5)
        if scheme == "HTTPS":
            connection = http.client.HTTPSConnection(self.sandbox.address, port, timeout=5, context=UNCHECKED_TLS)

        with suppress(OSError, http.client.HTTPException), closing(connection):
            connection.request("GET", path)
            return connection.getresponse().status
        return None

    def _run_until_done(self) -> int:
        code = 137
        while not self.is_deleted.is_set():
            if process := self._start():
                code = self._supervise(process)
                if self._spec["restartPolicy"] == "Never" or self.is_deleted.is_set():
                    break

                self.restarts += 1
                self._last_state = {"terminated": {"exitCode": code, "message": self.log()[-500:]}}
                self._report("Running", "waiting", reason="CrashLoopBackOff")
            self.is_deleted.wait(BACK_OFF_SECONDS)
        return code

    def _start(self) -> subprocess.Popen[bytes] | None:
        if not self._binary:
            self._report("Pending", "waiting", reason="ImagePullBackOff")
            return None

        try:
            volumes = {volume["name"]: self._volume(volume) for volume in self._spec["volumes"]}
            self._set_variables()
        except Gone as missing:
            self._report("Pending", "waiting", reason="CreateContainerConfigError", message=str(missing))
            return None

        mounts = {mount["mountPath"]: volumes[mount["name"]] for mount in self._container["volumeMounts"]}
        return self.sandbox.start(self._binary, mounts, [self._expand(word) for word in self._container["command"]])

    def _supervise(self, process: subprocess.Popen[bytes]) -> int:
        next_probe = 0.0
        next_refresh = time.monotonic() + REFRESH_SECONDS
        failures = 0

        while process.poll() is None:
            if self.is_deleted.wait(TICK_SECONDS):
                self._stop(process)
            elif time.monotonic() >= next_probe:
                probe = self._container.get("readinessProbe", {"periodSeconds": 60})
                next_probe = time.monotonic() + probe["periodSeconds"]
                failures = 0 if self.passes("readinessProbe") else failures + 1
                self.is_ready = failures == 0 or (self.is_ready and failures < probe["failureThreshold"])
                if self.is_ready and not self.ready_at:
                    self.ready_at = int(time.time())
                self._report("Running", "running")
            elif time.monotonic() >= next_refresh:
                next_refresh = time.monotonic() + REFRESH_SECONDS
                for volume in self._spec["volumes"]:
                    if "configMap" in volume or "secret" in volume:
                        with suppress(Gone):
                            self._volume(volume)

        self.is_ready = False
        return abs(process.returncode)

    def _stop(self, process: subprocess.Popen[bytes]) -> None:
        self.stopped_at = int(time.time())
        seconds = self.metadata.get("deletionGracePeriodSeconds") or 1
        deadline = time.monotonic() + seconds
        if lifecycle := self._container.get("lifecycle"):
            self.sandbox.execute(lifecycle["preStop"]["exec"]["command"], seconds)

        # The first process of a container ignores the signal until it has a handler.
        self.sandbox.signal(signal.SIGTERM)
        with suppress(subprocess.TimeoutExpired):
            process.wait(deadline - time.monotonic())
        self.sandbox.signal(signal.SIGKILL)
        process.wait()

    def _report(self, phase: str, state: str, **details: object) -> None:
        container = {
            "name": self._container["name"],
            "image": self._container["image"],
            "ready": self.is_ready,
            "restartCount": self.restarts,
            "state": {state: details},
            "lastState": self._last_state,
        }
        since = time.strftime("%FT%TZ", time.gmtime(self.ready_at))
        status = {
            "phase": phase,
            "podIP": self.sandbox.address,
            "conditions": [{"type": "Ready", "status": str(self.is_ready), "lastTransitionTime": since}],
            "containerStatuses": [container],
        }
        if status != self._reported:
            self._reported = status
            with suppress(Gone):
                self._plane.call("PATCH", f"{self._namespace}/pods/{self.name}/status", {"status": status})

    def _set_variables(self) -> None:
        fields = {f"metadata.labels['{key}']": value for key, value in self.metadata["labels"].items()}
        fields |= {"metadata.name": self.name, "status.hostIP": ADDRESS}

        variables = {"KUBERNETES_SERVICE_HOST": ADDRESS, "KUBERNETES_SERVICE_PORT": str(PORT)}
        self.sandbox.variables = variables
        for entry in self._container["env"]:
            source = entry.get("valueFrom", {})
            if "fieldRef" in source:
                variables[entry["name"]] = fields.get(source["fieldRef"]["fieldPath"], "")
            elif reference := source.get("secretKeyRef"):
                secret = self._data("secrets", reference["name"], reference)
                if reference["key"] in secret or not reference.get("optional"):
                    variables[entry["name"]] = secret[reference["key"]]
            else:
                variables[entry["name"]] = self._expand(entry["value"])

    def _expand(self, text: str) -> str:
        return re.sub(r"\$\$|\$\(([^)]*)\)", lambda found: self.sandbox.variables.get(found[1], found[0]) if found[1] else "$", text)

    def _volume(self, volume: Any) -> Path:
        """Creates or refreshes the folder of a volume."""
        if claim := volume.get("persistentVolumeClaim"):
            name = self._get("persistentvolumeclaims", claim["claimName"])["spec"]["volumeName"]
            return Path(self._plane.call("GET", f"/api/v1/persistentvolumes/{name}")["spec"]["hostPath"]["path"])

        folder: Path = self._folder / volume["name"]
        folder.mkdir(exist_ok=True)
        if "emptyDir" in volume:
            folder.chmod(0o777)
            return folder

        if source := volume.get("configMap"):
            files = self._data("configmaps", source["name"], source)
        elif source := volume.get("secret"):
            files = self._data("secrets", source["secretName"], source)
        else:
            assert volume["name"].startswith("kube-api-access"), volume
            account = f"{self._namespace}/serviceaccounts/{self._spec['serviceAccountName']}"
            token = self._plane.call("POST", f"{account}/token", {"spec": {}})["status"]["token"]
            files = {"token": token, "namespace": self.metadata["namespace"], "ca.crt": self._plane.certificate.read_text()}

        for file in folder.iterdir():
            if file.name not in files:
                file.unlink()
        for name, content in files.items():
            (folder / "..new").write_text(content)
            (folder / "..new").replace(folder / name)
        return folder

    def _data(self, plural: str, name: str, reference: Any) -> dict[str, str]:
        try:
            data = self._get(plural, name).get("data", {})
        except Gone:
            if reference.get("optional"):
                return {}
            raise
        return {key: base64.b64decode(value).decode() if plural == "secrets" else value for key, value in data.items()}

    def _get(self, plural: str, name: str) -> Any:
        return self._plane.call("GET", f"{self._namespace}/{plural}/{name}")
