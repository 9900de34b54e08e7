"""Kubernetes' own etcd, API server, controllers and scheduler."""

import contextlib
import http.client
import json
import os
import secrets
import ssl
from collections.abc import Iterator
from typing import Any

from harness import programs
from harness.lab import Lab, Process, run

# An address of the loopback device that pods can reach, too.
ADDRESS = "10.78.0.1"
PORT = 6443
MACHINE = "machine"
# The one machine never fails, so it sends no heartbeats.
CONTROLLERS = "*,-node-lifecycle-controller"


class Gone(Exception):
    """The object was deleted, or another has its name."""


class ControlPlane:
    def __init__(self, lab: Lab) -> None:
        assert os.getpid() == 1, "`qualify kubernetes` starts these tests in namespaces of their own"
        run(["ip", "link", "set", "lo", "up"])
        run(["ip", "address", "add", f"{ADDRESS}/32", "dev", "lo"])

        self.lab = lab
        self.programs = programs.kubernetes()
        self.certificate = lab.folder / "server.crt"
        self.key = lab.folder / "server.key"
        self.config = lab.folder / "kubeconfig"
        self._token = secrets.token_hex()
        self._write_credentials()
        self._tls = ssl.create_default_context(cafile=self.certificate)

        self._start("etcd", f"--data-dir={lab.folder}/etcd", "--unsafe-no-fsync")
        server = self._start(
            "kube-apiserver",
            "--etcd-servers=http://127.0.0.1:2379",
            f"--bind-address={ADDRESS}",
            f"--tls-cert-file={self.certificate}",
            f"--tls-private-key-file={self.key}",
            f"--token-auth-file={lab.folder}/tokens",
            "--authorization-mode=RBAC",
            f"--service-account-issuer=https://{ADDRESS}",
            f"--service-account-key-file={self.key}",
            f"--service-account-signing-key-file={self.key}",
            "--service-cluster-ip-range=10.80.0.0/16",
            "--disable-admission-plugins=TaintNodesByCondition",
        )
        server.until("answers", self._answers)

        common = [f"--kubeconfig={self.config}", "--leader-elect=false", "--secure-port=0"]
        self._start("kube-scheduler", *common)
        self._start("kube-controller-manager", *common, f"--controllers={CONTROLLERS}", "--pvclaimbinder-sync-period=2s")

    def call(self, method: str, path: str, body: object = None) -> Any:
        with self._request(method, path, body) as response:
            answer = json.load(response)
        if response.status in (404, 409):
            raise Gone(answer["message"])
        assert response.status < 300, answer
        return answer

    def watch(self, plural: str) -> Iterator[tuple[str, Any]]:
        """The changes of all objects of a kind."""
        with self._request("GET", f"/api/v1/{plural}?watch=1&resourceVersion=0&timeoutSeconds=86400") as response:
            for line in response:
                event = json.loads(line)
                yield event["type"], event["object"]

    @contextlib.contextmanager
    def _request(self, method: str, path: str, body: object = None) -> Iterator[http.client.HTTPResponse]:
        form = "strategic-merge-patch+json" if method == "PATCH" else "json"
        headers = {"Authorization": f"Bearer {self._token}", "Content-Type": f"application/{form}"}
        with contextlib.closing(http.client.HTTPSConnection(ADDRESS, PORT, context=self._tls)) as connection:
            connection.request(method, path, json.dumps(body) if body else None, headers)
            yield connection.getresponse()

    def _answers(self) -> bool:
        with contextlib.suppress(OSError), self._request("GET", "/readyz") as response:
            return response.status == 200
        return False

    def _start(self, program: str, *options: str) -> Process:
        return Process(self.lab, program, [self.programs / program, *options], env={})

    def _write_credentials(self) -> None:
        request = [programs.openssl(), "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=kubernetes"]
        run([*request, "-addext", f"subjectAltName=IP:{ADDRESS}", "-keyout", self.key, "-out", self.certificate])
        (self.lab.folder / "tokens").write_text(f"{self._token},admin,admin,system:masters\n")

        cluster = {"server": f"https://{ADDRESS}:{PORT}", "certificate-authority": str(self.certificate)}
        config = {
            "clusters": [{"name": "test", "cluster": cluster}],
            "users": [{"name": "admin", "user": {"token": self._token}}],
            "contexts": [{"name": "test", "context": {"cluster": "test", "user": "admin"}}],
            "current-context": "test",
        }
        self.config.write_text(json.dumps(config))
