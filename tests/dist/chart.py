#!/usr/bin/env python3
"""Takes releases of the Helm chart through their lives, with processes in place of pods.

    tests/dist/chart.py BINARY [CHECK...]

It needs helm, openssl, kcat and PyYAML, but neither root nor the image.
"""

import json
import ssl
import sys
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from functools import partial
from pathlib import Path

from engine import run
from pods import NETWORK, Release, address, answers, eventually, parse

HERE = Path(__file__).resolve().parent
CHART = HERE.parents[1] / "deploy/helm/milena"
COMPANIONS = {"console": "/", "registry": "/subjects", "connect": "/connectors", "sql": "/info"}
LOGIN = 'org.apache.kafka.common.security.plain.PlainLoginModule required username="a" password="b"'


@contextmanager
def refused(reason: str) -> Iterator[None]:
    try:
        yield
    except AssertionError as error:
        assert reason in str(error), error
    else:
        raise AssertionError(f"not refused: {reason}")


def write(release: Release, topic: str, value: str) -> None:
    release.milena("produce", topic, "-b", f"{address(0)}:29092", text=f"{value}\n")


def read(release: Release, topic: str) -> list[str]:
    return release.milena("consume", topic, "--from", "beginning", "--exit").split()


def issue_certificate(release: Release, name: str) -> str:
    """Renews the Secret as Kubernetes does: its files lead through a link, which is swapped."""
    secret = release.scratch / "tls"
    version = secret / f"..{name}"
    version.mkdir(parents=True)
    request = ["openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes"]

    ca_key = release.scratch / "ca.key"
    if not ca_key.exists():
        run(*request, "-subj", "/CN=ca", "-keyout", ca_key, "-out", secret / "ca.crt")
        for file in ["tls.key", "tls.crt"]:
            (secret / file).symlink_to(f"..data/{file}")

    names = ",".join(f"IP:{address(number)}" for number in range(4))
    request += ["-subj", "/CN=node", "-CA", f"{secret}/ca.crt", "-CAkey", str(ca_key)]
    request += ["-addext", f"subjectAltName={names}", "-addext", "basicConstraints=CA:FALSE"]
    run(*request, "-keyout", version / "tls.key", "-out", version / "tls.crt")

    (secret / "..new").symlink_to(version.name)
    (secret / "..new").rename(secret / "..data")
    return (version / "tls.crt").read_text()


def grows_and_shrinks(release: Release) -> None:
    release.install(nodes=1)
    write(release, "early", "one")

    release.upgrade(nodes=3)
    release.wait_for_voters(3)
    write(release, "early", "three")
    write(release, "late", "three")

    with refused("reduce the number of replicas"):
        release.upgrade(nodes=1)
    release.milena("topic", "reassign", "late", "--to", "2", "--wait")
    release.upgrade(nodes=1)
    release.wait_for_voters(1)
    write(release, "late", "one")
    assert read(release, "early") == ["one", "three"]
    assert read(release, "late") == ["three", "one"]

    # The pods return with the volumes that Kubernetes has kept.
    release.upgrade(nodes=3)
    release.wait_for_voters(3)
    write(release, "last", "three")

    release.upgrade(nodes=3, controllers=1)
    release.wait_for_voters(1)


def grows_while_pod_0_is_down(release: Release) -> None:
    release.install(nodes=1)
    write(release, "orders", "kept")
    release.pods[0].stop()

    release.objects = release.render({"nodes": 3}, "--is-upgrade")
    release.pods += [release.start_pod(1), release.start_pod(2)]
    eventually("a search for pod 0", lambda: "does not answer" in release.pods[2].log())
    assert not release.pods[2].passes("readinessProbe")

    release.pods[0] = release.start_pod(0)
    release.apply(release.objects)
    release.wait_for_voters(3)
    assert read(release, "orders") == ["kept"]


def pod_0_loses_its_volume(release: Release) -> None:
    release.install()
    release.wait_for_voters(3)
    write(release, "orders", "kept")

    # The worst moment: the release still counts as new, and no other node can be asked.
    for pod in release.pods:
        pod.kill()
    first = release.pods[0]
    first.lose_volume()
    first.start()
    eventually("pod 0 to wait", lambda: "whether the cluster exists" in first.log())
    assert first.passes("livenessProbe") and not first.passes("readinessProbe")

    for pod in release.pods[1:]:
        pod.start()
    release.apply(release.objects)
    release.wait_for_voters(3)
    assert read(release, "orders") == ["kept"]


def only_an_install_founds(release: Release) -> None:
    release.install(nodes=1)
    release.upgrade(nodes=1)

    pod = release.pods[0]
    pod.lose_volume()
    pod.start()
    eventually("pod 0 to wait", lambda: "no other controller knows a quorum" in pod.log())
    pod.stop()

    pod.mount(release.render({"nodes": 1, "newCluster": True}, "--is-upgrade"))
    pod.start()
    pod.wait_until_ready()


def fixed_voters_are_converted(release: Release) -> None:
    earlier = parse((HERE / "fixed-voters.yaml").read_text())
    release.apply(earlier)
    write(release, "orders", "kept")

    # Without the hook, the first pod refuses, and so the update goes no further.
    with refused("pod 2 has ended"):
        release.apply(release.render({}, "--is-upgrade"))
    assert "upgrade-quorum" in release.pods[2].log()
    release.objects = earlier
    release.pods[2] = release.start_pod(2)
    release.apply(earlier)

    release.upgrade(nodes=4, controllers=4)
    release.wait_for_voters(4)
    assert read(release, "orders") == ["kept"]


def companions_on_two_nodes(release: Release) -> None:
    release.install(
        nodes=2,
        companions=list(COMPANIONS),
        rackLabel="topology.kubernetes.io/zone",
        external={"type": "NodePort", "allowAnonymous": True},
        settings={"http.listeners": "registry://0.0.0.0:8081"},
    )
    pod = release.pods[1]
    for name, path in COMPANIONS.items():
        eventually(name, partial(answers, pod.url(name, path)))

    assert "zone-1" in release.milena("cluster", "brokers")
    outside = json.loads(run("kcat", "-L", "-J", "-b", f"{address(1)}:29094"))
    assert {"id": 1, "name": f"{address(1)}:30095"} in outside["brokers"], outside

    # A lack of memory ends the companions before the node.
    assert pod.process
    children = run("pgrep", "--parent", str(pod.process.pid)).split()
    scores = [int(Path(f"/proc/{child}/oom_score_adj").read_text()) for child in children]
    assert scores == [1000] * len(COMPANIONS), scores


def certificates_everywhere(release: Release) -> None:
    issue_certificate(release, "first")
    values = {
        "tls": {"secretName": "tls", "requireClientCertificate": True},
        "external": {"type": "LoadBalancer", "host": f"{NETWORK}.1{{id}}"},
        "settings": {
            "milena.http.ssl.keystore.location": "/etc/tls",
            "milena.http.ssl.truststore.location": "/etc/tls/ca.crt",
            "milena.http.ssl.client.auth": "required",
            "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
            "super.users": "User:CN=node",
        },
    }
    release.install(nodes=4, **values)
    release.wait_for_voters(3)
    release.milena("produce", "orders", "-b", f"{address(0)}:29094", text="outside\n")

    renewed = issue_certificate(release, "second")
    for port in [29092, 29093, 29094, 29404]:
        eventually(f"the renewal at {port}", partial(shows_certificate, port, renewed))

    release.upgrade(nodes=3, **values)
    assert read(release, "orders") == ["outside"]

    # This answer makes a stopping pod wait.
    release.pods[2].stop()
    probe = partial(release.pods[1].execute, "bash", "/etc/milena/probe", "safe-to-stop")
    eventually("a refusal", lambda: "until other nodes have caught up" in probe().stderr)


def shows_certificate(port: int, certificate: str) -> bool:
    return ssl.get_server_certificate((address(0), port)) == certificate


def logins_and_https(release: Release) -> None:
    issue_certificate(release, "first")
    release.install(
        nodes=1,
        companions=["console"],
        tls={"secretName": "tls", "externalOnly": True},
        external={"type": "NodePort", "host": address(0)},
        settings={
            "listener.security.protocol.map": "CLIENTS:SASL_PLAINTEXT,EXTERNAL:SASL_SSL",
            "sasl.enabled.mechanisms": "PLAIN",
            "listener.name.clients.plain.sasl.jaas.config": f'{LOGIN} user_a="b";',
            "listener.name.external.plain.sasl.jaas.config": f'{LOGIN} user_a="b";',
            "milena.http.ssl.keystore.location": "/etc/tls",
        },
        clientSettings={
            "security.protocol": "SASL_PLAINTEXT",
            "sasl.mechanism": "PLAIN",
            "sasl.jaas.config": f"{LOGIN};",
        },
    )
    write(release, "orders", "kept")
    assert read(release, "orders") == ["kept"]


def bad_values_are_refused(release: Release) -> None:
    with refused("everyone outside"):
        release.render({"external": {"type": "NodePort"}})
    with refused("set external.host"):
        release.render({"external": {"type": "LoadBalancer", "allowAnonymous": True}})
    with refused("needs tls.secretName"):
        release.render({"tls": {"requireClientCertificate": True}})
    with refused("sets for each pod"):
        release.render({"settings": {"listeners": "SSL://:9092"}})


CHECKS = [
    bad_values_are_refused,
    grows_and_shrinks,
    grows_while_pod_0_is_down,
    pod_0_loses_its_volume,
    only_an_install_founds,
    fixed_voters_are_converted,
    companions_on_two_nodes,
    certificates_everywhere,
    logins_and_https,
]


def check_all(binary: Path, chart: Path, names: list[str]) -> None:
    """Runs the checks with these names, or all."""
    checks = {check.__name__: check for check in CHECKS}
    for name in names or checks:
        with (
            tempfile.TemporaryDirectory(prefix="milena-chart-") as scratch,
            Release(binary, chart, Path(scratch)) as release,
        ):
            checks[name](release)
        print(f"ok: the chart: {name}", flush=True)


if __name__ == "__main__":
    check_all(Path(sys.argv[1]).resolve(), CHART, sys.argv[2:])
