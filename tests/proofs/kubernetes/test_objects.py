"""The companions, and the objects around the nodes."""

import json
import re

from harness import programs
from harness.lab import run
from harness.waiting import until

from .control_plane import ADDRESS
from .release import Release, refused

COMPANIONS = {"console": "/", "registry": "/subjects", "connect": "/connectors", "sql": "/info"}
ANY_CONTENT = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
SERVICE_MONITORS = {
    "apiVersion": "apiextensions.k8s.io/v1",
    "kind": "CustomResourceDefinition",
    "metadata": {"name": "servicemonitors.monitoring.coreos.com"},
    "spec": {
        "group": "monitoring.coreos.com",
        "scope": "Namespaced",
        "names": {"kind": "ServiceMonitor", "plural": "servicemonitors"},
        "versions": [{"name": "v1", "served": True, "storage": True, "schema": ANY_CONTENT}],
    },
}


def test_companions(release: Release) -> None:
    release.install(nodes=2, companions=list(COMPANIONS), settings={"http.listeners": "registry://0.0.0.0:8081"})
    until("the companions", lambda: all(pod.status(*service) == 200 for pod in release.pods(2) for service in COMPANIONS.items()))

    config = {"connector.class": "DatagenConnector", "kafka.topic": "users", "quickstart": "users", "tasks.max": "2"}
    release.milena("connector", "create", "-", stdin=json.dumps({"name": "users", "config": config}))

    def workers() -> set[str]:
        return set(re.findall(r"(milena-\d)[^\"]*:8083", release.milena("connector", "list", "--json")))

    until("each worker has its own name", lambda: workers() == {"milena-0", "milena-1"})

    # A lack of memory ends the companions before the node.
    scores = release.pod(1).sandbox.execute(["bash", "-c", "cat /proc/[0-9]*/oom_score_adj"], 60).stdout.split()
    assert scores.count("1000") == len(COMPANIONS)


def test_accounts_labels_and_policies(release: Release) -> None:
    release.kubectl("create", "--validate=false", "--filename=-", stdin=json.dumps(SERVICE_MONITORS))
    until("the new kind", lambda: "servicemonitors" in release.kubectl("api-resources"))
    release.install(
        nodes=1,
        labels={"team": "data"},
        podLabels={"zone": "north"},
        rackLabel="zone",
        podAnnotations={"mesh": "on"},
        podSecurityContext={"runAsUser": 4711, "fsGroup": ""},
        serviceAccount={"annotations": {"role": "tiering"}},
        external={"type": "NodePort", "allowAnonymous": True},
        networkPolicy={"enabled": True},
        serviceMonitor={"enabled": True},
    )

    kinds = "statefulsets,pods,jobs,services,pdb,roles,networkpolicies,servicemonitors"
    assert {item["metadata"]["labels"].get("team") for item in release.get(kinds)["items"]} == {"data"}
    assert {pod["metadata"]["annotations"]["mesh"] for pod in release.get("pods")["items"]} == {"on"}
    assert "north" in release.milena("cluster", "brokers")

    spec = release.get("pod/milena-0")["spec"]
    assert "fsGroup" not in spec["securityContext"]
    assert release.pod(0).sandbox.execute(["id", "-u"], 60).stdout == "4711\n"
    assert release.get("serviceaccount", spec["serviceAccountName"])["metadata"]["annotations"]["role"] == "tiering"

    outside = json.loads(run([programs.kcat(), "-L", "-J", "-b", f"milena-0.{release.domain}:9094"]))
    assert outside["brokers"] == [{"id": 0, "name": f"{ADDRESS}:30094"}]

    _, *for_others = release.get("networkpolicy/milena")["spec"]["ingress"]
    assert [port["port"] for rule in for_others for port in rule["ports"]] == [9092, 9404, 9094]

    monitor = release.get("servicemonitor/milena")["spec"]
    selector = ",".join(f"{key}={value}" for key, value in monitor["selector"]["matchLabels"].items())
    ports = [port["name"] for service in release.get("services", "-l", selector)["items"] for port in service["spec"]["ports"]]
    assert ports.count(monitor["endpoints"][0]["port"]) == 1

    release.helm("test")
    release.milena("cluster", "alter", "--set=message.max.bytes=1")
    with refused("milena-test"):
        release.helm("test")
