"""Logins with IAM, with dummy keys. A relay plays MSK: it takes a token only if AWS's own signer makes the same one."""

import base64
import contextlib
import importlib
import socket
import socketserver
import ssl
import struct
import threading
from datetime import datetime
from pathlib import Path
from time import sleep
from typing import BinaryIO
from unittest import mock
from urllib.parse import parse_qsl, urlsplit

import pytest
from harness import programs
from harness.cluster import Cluster
from harness.lab import Lab, free_port, run

pytestmark = pytest.mark.section("mirror-msk")

REGION = "eu-west-1"
KEYS = {"AWS_ACCESS_KEY_ID": "DUMMY", "AWS_SECRET_ACCESS_KEY": "dummy/secret", "AWS_SESSION_TOKEN": "dummy+token="}
SASL_HANDSHAKE, SASL_AUTHENTICATE, SASL_AUTHENTICATION_FAILED = 17, 36, 58

AWS = "software.amazon.msk.auth.iam"
OWN_MECHANISM = {
    "sasl.mechanism": "AWS_MSK_IAM",
    "sasl.jaas.config": f"{AWS}.IAMLoginModule required;",
    "sasl.client.callback.handler.class": f"{AWS}.IAMClientCallbackHandler",
}
BEARER = {
    "sasl.mechanism": "OAUTHBEARER",
    "sasl.jaas.config": "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required;",
    "sasl.login.callback.handler.class": f"{AWS}.IAMOAuthBearerLoginCallbackHandler",
}
SIGNING = threading.Lock()


def parts(token: str) -> dict[str, str]:
    url = urlsplit(base64.urlsafe_b64decode(token + "==").decode())
    return dict(parse_qsl(url.query)) | {"User-Agent": "any", "url": f"{url.scheme}://{url.netloc}{url.path}"}


def is_valid(token: str) -> bool:
    time = datetime.strptime(parts(token)["X-Amz-Date"], "%Y%m%dT%H%M%S%z")
    with SIGNING, mock.patch("botocore.auth.get_current_datetime", return_value=time):
        signer = importlib.import_module("aws_msk_iam_sasl_signer.MSKAuthTokenProvider")
        credentials = importlib.import_module("botocore.credentials")
        expected, _ = signer.generate_auth_token_from_credentials_provider(REGION, credentials.EnvProvider(KEYS))
    return parts(token) == parts(expected)


def frame(stream: BinaryIO) -> bytes:
    return stream.read(int.from_bytes(stream.read(4), "big"))


def start_relay(lab: Lab, port: int, broker_port: int) -> Path:
    """Returns its certificate."""
    key, certificate = lab.folder / "key.pem", lab.folder / "certificate.pem"
    subject = ["-subj", "/CN=msk", "-addext", "subjectAltName=IP:127.0.0.1"]
    run([programs.openssl(), "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-keyout", key, "-out", certificate, *subject])
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(certificate, key)
    has_throttled = threading.Event()

    class Relay(socketserver.BaseRequestHandler):
        def handle(self) -> None:
            with contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", broker_port)) as broker:
                serve(tls.wrap_socket(self.request, server_side=True), broker, has_throttled)

    server = lab.enter_context(socketserver.ThreadingTCPServer(("127.0.0.1", port), Relay))
    server.daemon_threads = True
    threading.Thread(target=server.serve_forever, daemon=True).start()
    lab.callback(server.shutdown)
    return certificate


def serve(client: socket.socket, broker: socket.socket, has_throttled: threading.Event) -> None:
    requests, responses = client.makefile("rb"), broker.makefile("rb")
    while request := frame(requests):
        api, _, correlation = struct.unpack_from(">hhi", request)
        if api == SASL_HANDSHAKE:
            assert request.endswith(b"OAUTHBEARER")
            response = struct.pack(">ihi", correlation, 0, 0)
        elif api == SASL_AUTHENTICATE:
            token = request.split(b"auth=Bearer ")[1].split(b"\1")[0].decode()
            error = 0 if is_valid(token) else SASL_AUTHENTICATION_FAILED
            message = b""
            if not has_throttled.is_set():
                has_throttled.set()
                # Other commands give up after a second.
                sleep(1.5)
                error, message = SASL_AUTHENTICATION_FAILED, b"Too many connects"
            response = struct.pack(">ibhb", correlation, 0, error, len(message) + 1) + message + struct.pack(">bqb", 1, 0, 0)
        else:
            broker.sendall(struct.pack(">i", len(request)) + request)
            response = frame(responses)
        client.sendall(struct.pack(">i", len(response)) + response)


def test_commands_mirrors_and_backups_log_in_with_iam(monkeypatch: pytest.MonkeyPatch) -> None:
    programs.python_packages("msk", "aws-msk-iam-sasl-signer-python==1.0.2", "botocore==1.45.11")
    for name, value in (KEYS | {"AWS_REGION": REGION, "AWS_EC2_METADATA_DISABLED": "true"}).items():
        monkeypatch.setenv(name, value)

    with Lab() as source_lab, Lab() as lab:
        plain, behind, relay, controller = (free_port() for _ in range(4))
        msk = f"127.0.0.1:{relay}"
        for name in ("AWS_METADATA_ENDPOINT", "AWS_ENDPOINT_URL_STS"):
            monkeypatch.setenv(name, f"https://{msk}")
        listeners = {
            "listeners": f"PLAINTEXT://127.0.0.1:{plain},MSK://127.0.0.1:{behind},CONTROLLER://127.0.0.1:{controller}",
            "advertised.listeners": f"PLAINTEXT://127.0.0.1:{plain},MSK://{msk}",
            "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,MSK:PLAINTEXT,CONTROLLER:PLAINTEXT",
            "controller.quorum.voters": f"1@127.0.0.1:{controller}",
        }
        source = Cluster(source_lab, settings=listeners, cluster_id="c291cmNlLW9mLW1pcnJvcg")
        source.bootstrap = msk
        tls = {"security.protocol": "SASL_SSL", "ssl.truststore.location": str(start_relay(source_lab, relay, behind))}
        login = str(lab.properties("own", tls | OWN_MECHANISM))

        source.milena("produce", "t", "--command-config", login, stdin="a\n")
        source.milena("produce", "t", "--command-config", str(lab.properties("bearer", tls | BEARER)), stdin="b\n")
        source.milena("backup", "run", "--to", f"file://{lab.folder}/backup", "--once", "--command-config", login)
        for change, reason in [
            ("security.protocol=SASL_PLAINTEXT", "needs SASL_SSL"),
            ("ssl.endpoint.identification.algorithm=", "needs https"),
            (f'sasl.jaas.config={AWS}.IAMLoginModule required awsRoleArn="other";', "awsRoleArn is not supported"),
        ]:
            with pytest.raises(AssertionError, match=reason):
                source.milena("topic", "list", "--command-config", login, "-X", change)

        target = Cluster(lab, settings={"milena.mirror.logins.dir": lab.folder})
        create = ["mirror", "create", "old", "--from", msk, "--topics", "t", "--source-config", login]
        with pytest.raises(AssertionError, match="only with --node-login"):
            target.milena(*create)
        lab.properties("msk", tls | OWN_MECHANISM | {"milena.mirror.brokers": msk})
        target.milena(*create, "--node-login", "msk")
        target.milena("mirror", "promote", "old", "--still-for", "100ms", "--source-config", login)
        assert [record["value"] for record in target.records("t")] == ["a", "b"]

        monkeypatch.setenv("AWS_SECRET_ACCESS_KEY", "wrong")
        with pytest.raises(AssertionError, match="authentication failed"):
            source.milena("topic", "list", "--command-config", login)
