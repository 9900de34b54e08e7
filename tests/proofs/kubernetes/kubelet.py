"""The one machine: it runs the pods that the scheduler gives it, serves their logs, and makes volumes.

It enforces no limits of resources, no sizes of volumes and no NetworkPolicy, and routes no Service.
"""

import ssl
import threading
from collections.abc import Callable, Mapping
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

from .control_plane import ADDRESS, MACHINE, ControlPlane
from .pod import Pod
from .sandbox import Network

LOG_PORT = 10250
# Whether each class of volumes can grow. The first is the default.
CLASSES = {"elastic": True, "rigid": False}


class Kubelet:
    def __init__(self, plane: ControlPlane, images: Mapping[str, Path]) -> None:
        self.plane = plane
        self.failures: list[Exception] = []
        self._images = images
        self._network = Network(plane.lab.folder)
        self._pods: dict[str, Pod] = {}

        self._register()
        for work in [self._run_pods, self._name_services, self._make_volumes, self._serve_logs]:
            self._spawn(work)

    def pods(self, namespace: str) -> list[Pod]:
        """All pods that it has ever run there, the oldest first."""
        return [pod for pod in self._pods.copy().values() if pod.metadata["namespace"] == namespace]

    def _spawn(self, work: Callable[[], None]) -> None:
        def guarded() -> None:
            try:
                work()
            except Exception as failure:  # noqa: BLE001
                self.failures.append(failure)

        threading.Thread(target=guarded, daemon=True).start()

    def _register(self) -> None:
        status = {
            "capacity": {"cpu": "100", "memory": "100Gi", "pods": "200"},
            "addresses": [{"type": "InternalIP", "address": ADDRESS}],
            "daemonEndpoints": {"kubeletEndpoint": {"Port": LOG_PORT}},
            "conditions": [{"type": "Ready", "status": "True"}],
        }
        self.plane.call("POST", "/api/v1/nodes", {"metadata": {"name": MACHINE}, "status": status})

        for index, (name, can_grow) in enumerate(CLASSES.items()):
            metadata = {"name": name, "annotations": {"storageclass.kubernetes.io/is-default-class": str(index == 0).lower()}}
            storage_class = {"metadata": metadata, "provisioner": "test/folders", "allowVolumeExpansion": can_grow}
            self.plane.call("POST", "/apis/storage.k8s.io/v1/storageclasses", storage_class)

    def _run_pods(self) -> None:
        for change, described in self.plane.watch("pods"):
            if "nodeName" not in described["spec"]:
                continue

            uid = described["metadata"]["uid"]
            if uid not in self._pods:
                self._pods[uid] = Pod(self.plane, self._network, self._images, described)
                self._spawn(self._pods[uid].live)
            if change == "DELETED" or "deletionTimestamp" in described["metadata"]:
                self._pods[uid].metadata = described["metadata"]
                self._pods[uid].is_deleted.set()

    def _name_services(self) -> None:
        lines = {}
        for change, service in self.plane.watch("services"):
            address = service["spec"]["clusterIP"]
            name = "{name}.{namespace}.svc.cluster.local.".format_map(service["metadata"])
            if change == "ADDED" and address != "None":
                lines[name] = self._network.add_line(f"{address} {name}")
            elif change == "DELETED" and name in lines:
                self._network.publish(lines.pop(name), "")

    def _make_volumes(self) -> None:
        for change, claim in self.plane.watch("persistentvolumeclaims"):
            wanted = claim["spec"]
            if change != "ADDED" or wanted["storageClassName"] not in CLASSES:
                continue

            folder = self.plane.lab.folder / "volumes" / claim["metadata"]["uid"]
            folder.mkdir(parents=True)
            folder.chmod(0o777)
            spec = {
                "hostPath": {"path": str(folder)},
                "claimRef": {key: claim["metadata"][key] for key in ["namespace", "name", "uid"]},
                "capacity": wanted["resources"]["requests"],
                "accessModes": wanted["accessModes"],
                "storageClassName": wanted["storageClassName"],
            }
            self.plane.call("POST", "/api/v1/persistentvolumes", {"metadata": {"name": folder.name}, "spec": spec})

    def _serve_logs(self) -> None:
        pods = self.pods

        class Logs(BaseHTTPRequestHandler):
            def do_GET(self) -> None:
                _, _, namespace, name, _ = self.path.split("/")
                log = [pod for pod in pods(namespace) if pod.name == name][-1].log().encode()
                self.send_response_only(200)
                self.send_header("Content-Length", str(len(log)))
                self.end_headers()
                self.wfile.write(log)

        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        tls.load_cert_chain(self.plane.certificate, self.plane.key)
        server = ThreadingHTTPServer((ADDRESS, LOG_PORT), Logs)
        server.socket = tls.wrap_socket(server.socket, server_side=True)
        server.serve_forever()
