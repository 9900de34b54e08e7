"""What the Helm chart refuses before it needs Kubernetes. tests/proofs/kubernetes runs its releases."""

import json
import re
from typing import Any

import pytest
from harness import programs
from harness.lab import run

CHART = programs.ROOT / "deploy/helm/milena"
PROTOCOLS = "listener.security.protocol.map"
LOGINS = {"secretName": "nodes"}
LOGINS_OUTSIDE = {"external": {"type": "NodePort"}, "settings": {PROTOCOLS: "EXTERNAL:SASL_PLAINTEXT"}}


def render(*options: str, **values: Any) -> str:
    return run([programs.helm(), "template", "milena", CHART, "--values=-", *options], stdin=json.dumps(values))


@pytest.mark.parametrize(
    ("theirs", "ours"),
    [
        ("auth.sasl.enabled=true", "logins.secretName"),
        ("listeners.client.protocol=SASL_SSL", "logins.secretName"),
        ("logins.secretname=typo", "logins.secretName"),
        ("tls.enabled=true", "tls.secretName"),
        ("kafka.authorization.type=simple", "authorizer"),
        ("networkPolicy.allowExternal=false", "networkPolicy.enabled"),
        ("externalAccess.enabled=true", "external.type"),
        ("persistence.size=1Ti", "storage.size"),
        ("storage.persistentVolume.size=1Ti", "storage.size"),
        ("global.storageClass=fast", "storage.className"),
        ("global.imagePullSecrets={a}", "image.pullSecrets"),
        ("controller.replicaCount=5", "nodes"),
        ("statefulset.replicas=5", "nodes"),
        ("brokers=5", "nodes"),
        ("resources.memory.container.max=8Gi", "resources.requests"),
        ("extraConfig=anything", "settings"),
    ],
)
def test_a_value_of_another_chart_is_refused_with_our_name(theirs: str, ours: str) -> None:
    with pytest.raises(AssertionError, match=f"{theirs.split('=')[0]}: use {ours}"):
        render("--set", theirs)


def test_other_unknown_values_get_a_warning() -> None:
    rendered = render("--set=image.debug=true,colour=green,global.ofParent=1")
    assert re.findall('WARNING: this chart has no value "(.*)"', rendered) == ["colour", "image.debug"]


@pytest.mark.parametrize(
    ("values", "reason"),
    [
        ({"settings": {PROTOCOLS: "CLIENTS:SASL_PLAINTEXT"}}, "bypass the logins at CONTROLLER,"),
        ({"settings": {PROTOCOLS: "clients:sasl_ssl"}, "tls": {"secretName": "tls"}}, "bypass the logins at CONTROLLER,"),
        ({"settings": {"listener.name.clients.ssl.client.auth": "required"}, "tls": {"secretName": "tls"}}, "at CONTROLLER,"),
        ({"settings": {PROTOCOLS: "QUORUM:PLAINTEXT"}, "logins": LOGINS}, "bypass the logins at QUORUM,"),
        (LOGINS_OUTSIDE, "bypass the logins at CLIENTS and CONTROLLER,"),
        ({"env": [{"name": "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP", "value": ""}]}, "could stay open"),
        ({"external": {"type": "NodePort"}}, "everyone outside"),
        ({"external": {"type": "LoadBalancer", "allowAnonymous": True}}, "set external.host"),
        ({"tls": {"requireClientCertificate": True}}, "needs tls.secretName"),
        ({"settings": {"listeners": "SSL://:9092"}}, "sets for each pod"),
        ({"users": [{"name": "ann", "secretName": "ann"}]}, "users need logins"),
        ({"acls": [{"principal": "ann"}], "logins": LOGINS}, "acls need authorizer"),
        ({"settings": {"log.dirs": "/var/lib/kafka/data,/tmp/kafka-logs"}}, "/tmp/kafka-logs, which is on no volume"),
        ({"env": [{"name": "KAFKA_METADATA_LOG_DIR", "value": "/tmp"}]}, "on no volume"),
        ({"nodes": 1, "settings": {"offsets.topic.replication.factor": "3"}}, "is 3, but nodes is only 1"),
        ({"topics": [{"name": "audit"}, {"name": "orders", "replicationFactor": 4}]}, "of orders is 4"),
        ({"authorizer": True}, "would deny the nodes"),
        ({"serviceMonitor": {"enabled": True}, "logins": LOGINS}, "the metrics need a login"),
    ],
)
def test_unsafe_values_are_refused(values: dict[str, Any], reason: str) -> None:
    with pytest.raises(AssertionError, match=reason):
        render(**values)


def test_logins_cover_every_listener() -> None:
    rendered = render(logins=LOGINS, external={"type": "NodePort"}, tls={"secretName": "tls", "externalOnly": True})
    assert f"{PROTOCOLS}=CLIENTS:SASL_PLAINTEXT,EXTERNAL:SASL_SSL,LOGINS:SASL_PLAINTEXT,QUORUM:SASL_PLAINTEXT\n" in rendered


def test_logins_only_outside_can_be_chosen() -> None:
    assert "CONTROLLER:PLAINTEXT,EXTERNAL:SASL_PLAINTEXT" in render(logins={"allowAnonymousInside": True}, **LOGINS_OUTSIDE)


def test_openshift_chooses_the_user() -> None:
    assert "runAsUser" in render()
    assert "runAsUser" not in render("--api-versions=security.openshift.io/v1")


def test_every_object_names_its_namespace() -> None:
    switches = [f"--set={name}.enabled=true" for name in ["networkPolicy", "serviceMonitor", "separateControllers", "recovery"]]
    run([programs.helm(), "lint", "--strict", CHART, *switches])

    rendered = render("--namespace=shop", *switches, external={"type": "NodePort", "allowAnonymous": True})
    assert len(re.findall(r'\n  namespace: "?shop', rendered)) == rendered.count("\nkind: ")
