"""Which identity reaches a store. All addresses, also those of a machine's metadata, are a server of the test."""

import json
import subprocess
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import pytest
from harness import programs
from harness.lab import Lab
from harness.waiting import PATIENCE_SECONDS


def list_backup(lab: Lab, url: str, variables: dict[str, str]) -> tuple[str, list[str]]:
    """Returns the error of the command, and the paths that it has asked for. The server denies them all."""
    paths: list[str] = []

    class Handler(BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            paths.append(self.path)
            self.send_error(403)

        def do_PUT(self) -> None:
            self.do_GET()

    server = lab.enter_context(ThreadingHTTPServer(("127.0.0.1", 0), Handler))
    threading.Thread(target=server.serve_forever, daemon=True).start()
    lab.callback(server.shutdown)

    address = f"127.0.0.1:{server.server_port}"
    endpoints = ["AWS_ENDPOINT", "AWS_ENDPOINT_URL_STS", "AWS_METADATA_ENDPOINT", "GOOGLE_BASE_URL"]
    environment = dict.fromkeys(endpoints, f"http://{address}")
    environment |= {"GCE_METADATA_HOST": address, "GCE_METADATA_IP": address, "HOME": str(lab.folder)}
    environment |= {name: value.replace("SERVER", address) for name, value in variables.items()}

    command = [programs.milena(), "backup", "list", "--from", url]
    done = subprocess.run(command, env=environment, capture_output=True, text=True, timeout=PATIENCE_SECONDS, check=False)
    assert done.returncode != 0
    return done.stderr, paths


@pytest.mark.parametrize(
    ("name", "value"),
    [
        ("AWS_PROFILE", "backups"),
        ("AWS_EC2_METADATA_DISABLED", "true"),
        ("AWS_CONTAINER_CREDENTIALS_FULL_URI", "http://SERVER/keys"),
        ("AWS_WEB_IDENTITY_TOKEN_FILE", "dummy"),
    ],
)
def test_the_role_of_the_machine_replaces_no_other_login(lab: Lab, name: str, value: str) -> None:
    error, paths = list_backup(lab, "s3://vault", {name: value})
    assert name in error.upper()
    assert not paths


def test_a_default_profile_is_refused_until_it_is_switched_off(lab: Lab) -> None:
    (lab.folder / ".aws").mkdir()
    (lab.folder / ".aws/credentials").write_text("[default]\naws_access_key_id = dummy\n")
    error, paths = list_backup(lab, "s3://vault", {})
    assert "AWS_SHARED_CREDENTIALS_FILE=/dev/null" in error
    assert not paths

    _, paths = list_backup(lab, "s3://vault", {"AWS_SHARED_CREDENTIALS_FILE": "/dev/null"})
    assert paths[0] == "/latest/api/token"


def test_a_profile_with_only_a_region_keeps_the_role(lab: Lab) -> None:
    (lab.folder / ".aws").mkdir()
    (lab.folder / ".aws/config").write_text("[profile north]\nregion = eu-north-1\n")
    _, paths = list_backup(lab, "s3://vault", {"AWS_PROFILE": "north"})
    assert paths[0] == "/latest/api/token"


def test_empty_variables_do_not_hide_the_role(lab: Lab) -> None:
    _, paths = list_backup(lab, "s3://vault", {"AWS_ACCESS_KEY_ID": "", "AWS_SECRET_ACCESS_KEY": "", "AWS_PROFILE": ""})
    assert paths[0] == "/latest/api/token"


@pytest.mark.parametrize("kind", ["external_account", "impersonated_service_account"])
def test_an_unknown_login_of_google_is_refused_by_name(lab: Lab, kind: str) -> None:
    file = lab.folder / "login.json"
    file.write_text(json.dumps({"type": kind}))
    error, paths = list_backup(lab, "gs://vault", {"GOOGLE_APPLICATION_CREDENTIALS": str(file)})
    assert kind in error
    assert not paths
