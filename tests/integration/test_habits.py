"""What people bring from other tools works, or gets a hint. Their secrets stay hidden."""

import base64
import json
import os
import subprocess
import threading
from collections.abc import Iterator
from http import HTTPStatus
from http.server import BaseHTTPRequestHandler, HTTPServer

import pytest
from harness import programs, web
from harness.browser import Browser, expect
from harness.cluster import Cluster
from harness.lab import Lab, Process, free_port, run
from harness.user import EVERYTHING, User
from harness.waiting import PATIENCE_SECONDS, until


@pytest.fixture(scope="module")
def user() -> Iterator[User]:
    with Lab() as lab:
        yield User(lab, ("console", "registry", "connect"))


def test_options_with_another_meaning_elsewhere_warn(user: User) -> None:
    assert "warning" not in user.run("produce", "t", "-K:", "-H", "at=12:00", stdin="a:b").stderr
    assert "use --key" in user.run("produce", "t", "-k", "4711", stdin='{"order":4711}').stderr
    assert "-H source=VALUE" in user.run("produce", "t", "-H", "source:shop", stdin="x").stderr
    assert user.run("consume", "t", *EVERYTHING, "-K=:", "-c1").stdout == "a:b\n"


@pytest.mark.parametrize(
    ("typed", "hint"),
    [
        ("-C -t t", "milena consume TOPIC"),
        ("consume --topic t", "the topic takes no option"),
        ("consume t --from-beginning", "--from beginning"),
        ("topic produce t", "milena produce TOPIC"),
        ("topic alter t --partitions 3", "add-partitions TOPIC --total"),
        ("topic alter t --config a=b", "use --set"),
        ("produce t -D ;", "each line is a record"),
        ("cluster heal --execute", "add --apply"),
        ("group seek g", "milena group reset"),
    ],
)
def test_an_unknown_word_gets_a_hint(user: User, typed: str, hint: str) -> None:
    assert hint in user.run(*typed.split(), code=2).stderr


def test_a_closed_standard_error_is_no_crash(lab: Lab) -> None:
    reader, writer = os.pipe()
    os.close(reader)
    lab.callback(os.close, writer)
    command = [programs.milena(), "migrate", "check", str(lab.folder / "missing")]
    assert subprocess.run(command, stderr=writer, timeout=PATIENCE_SECONDS, check=False).returncode == 1


def test_a_long_search_passes_a_proxy(user: User, browser: Browser) -> None:
    user.produce("long", *({"value": {"n": number}} for number in range(60)))
    page = browser.open(user.cluster.url("console"))
    page.route(lambda url: "/api/" in url and len(url) > 8000, lambda route: route.fulfill(status=HTTPStatus.REQUEST_URI_TOO_LONG))

    page.goto(f"#/topic?name=long&where=n{'%20' * 3000}>4")
    expect(page.locator("td.main")).to_have_count(50)
    page.get_by_role("button", name="Search further").click()
    expect(page.locator("td.main")).to_have_count(55)


def test_secrets_in_urls_and_old_errors_are_hidden(user: User) -> None:
    lab = user.cluster.lab
    config = {"name": "s", "connector.class": "FileStreamSink", "topics": "t", "hook": "https://t0ken@a.example/?sig=s1gned"}

    def create(**settings: object) -> None:
        user.cluster.milena("connector", "create", "--replace", str(lab.properties("s", config | settings)))

    # The error names the file.
    (lab.folder / "hunter2").mkdir()
    create(password="hunter2", file=lab.folder / "hunter2")
    until("the error", lambda: "[hidden]" in user.get("connector?name=s"))
    create(password="replaced", file=lab.folder / "out")

    until("the log has the error", lambda: str(lab.folder) in user.cluster.milena("connector", "logs", "s"))
    shown = user.cluster.milena("connector", "logs", "s") + user.get("connector?name=s")
    assert not [secret for secret in ("hunter2", "t0ken", "s1gned") if secret in shown]


class WorkerThatQuotesPasswords(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        status = {"tasks": [{"id": 0, "state": "FAILED", "trace": "no driver for jdbc:x://db?password=hunter2"}]}
        body = json.dumps({"s": {"status": status}} if "expand" in self.path else status).encode()
        self.send_response(HTTPStatus.OK)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


def test_json_hides_the_secrets_in_the_errors_of_other_workers(lab: Lab) -> None:
    worker = lab.enter_context(HTTPServer(("127.0.0.1", 0), WorkerThatQuotesPasswords))
    threading.Thread(target=worker.serve_forever).start()
    lab.callback(worker.shutdown)

    command = [programs.milena(), "connector", "--json", "--connect", f"http://127.0.0.1:{worker.server_port}"]
    for action in ["list"], ["status", "s"]:
        assert "jdbc:x://db?password=[hidden]" in run([*command, *action], check=False)


def test_only_its_owner_gets_the_login_for_the_registry(lab: Lab) -> None:
    elsewhere = Cluster(lab, services=("registry",), settings={"milena.http.users": "reader:other"})
    broker = f"127.0.0.1:{free_port()}"
    module = "org.apache.kafka.common.security.plain.PlainLoginModule"
    server = {
        "listeners": f"SASL_PLAINTEXT://{broker}",
        "log.dirs": lab.folder / "secured",
        "sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512",
        "listener.name.sasl_plaintext.plain.sasl.jaas.config": f'{module} required username="ann" password="pw" user_ann="pw" user_bo="pw";',
    }
    client = {
        "bootstrap.servers": broker,
        "security.protocol": "SASL_PLAINTEXT",
        "sasl.mechanism": "PLAIN",
        "sasl.username": "ann",
        "sasl.password": "pw",
        "schema.registry.url": elsewhere.url("registry"),
        "basic.auth.credentials.source": "USER_INFO",
        "basic.auth.user.info": "reader:other",
    }
    Process(lab, "secured", [programs.milena(), "serve", "--config", lab.properties("server", server)]).until_printed(Cluster.READY)
    port = free_port()
    file = ["--command-config", str(lab.properties("client", client))]
    run([programs.milena(), "user", "create", "ann", *file], stdin="namesake\n")
    options = [*file, "--listen", f"127.0.0.1:{port}", "--set", "milena.http.sasl.mechanisms=PLAIN,SCRAM-SHA-256,SCRAM-SHA-512"]
    Process(lab, "console", [programs.milena(), "console", *options]).until_printed("console at")

    def subjects(login: bytes) -> web.Response:
        return web.send(port, "GET", "/api/subjects", {"Authorization": f"Basic {base64.b64encode(login).decode()}"})

    assert subjects(b"ann:pw").status == HTTPStatus.OK
    assert "milena.http.users" in json.loads(subjects(b"bo:pw").body)["error"]
    assert subjects(b"ann:wrong").status == HTTPStatus.UNAUTHORIZED
    assert subjects(b"ann:namesake").status == HTTPStatus.FORBIDDEN
