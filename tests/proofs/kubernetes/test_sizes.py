"""Nodes, controllers and volumes grow and shrink."""

import json

from .load import under_load
from .release import Release, refused


def test_one_node_to_three_and_back(release: Release) -> None:
    release.install(nodes=1)
    release.write("early", "one")

    release.upgrade(nodes=3)
    assert release.voters() == [0, 1, 2]
    release.write("late", "three")

    with refused("reduce the number of replicas"):
        release.upgrade(nodes=1)
    release.milena("topic", "reassign", "late", "--to", "2", "--wait")
    release.helm("rollback", "1")
    assert release.voters() == [0]
    assert release.read("early") + release.read("late") == ["one", "three"]

    # The pods return with the volumes that Kubernetes has kept.
    release.upgrade(nodes=3)
    assert release.voters() == [0, 1, 2]
    release.write("last", "three")

    release.upgrade(controllers=1)
    assert release.voters() == [0]


def test_five_nodes_and_larger_volumes(release: Release) -> None:
    def sizes() -> list[str]:
        return [claim["spec"]["resources"]["requests"]["storage"] for claim in release.get("pvc")["items"]]

    release.install()
    pods = release.pods()

    with under_load(release):
        release.upgrade(storage={"size": "20Gi"})
        assert sizes() == ["20Gi"] * 3

        release.upgrade(nodes=5)
        release.milena("topic", "reassign", "load", "--to", "2,3,4", "--wait")
        release.helm("rollback", "1")
        assert sizes() == ["20Gi"] * 5
        assert len(json.loads(release.milena("cluster", "brokers", "--json"))) == 3
        assert release.pods() == pods

        release.upgrade(storage={"size": "30.5Gi"}, settings={"num.partitions": 2})
        assert sizes()[0] == "31232Mi"
        assert not set(release.pods()) & set(pods)


def test_separate_controllers(release: Release) -> None:
    release.set_secret("nodes", {"password": "secret"})
    release.install(nodes=1, controllers=1, separateControllers={"enabled": True}, logins={"secretName": "nodes"}, authorizer=True)
    release.write("orders", "kept")

    release.upgrade(controllers=3)
    assert release.voters() == [1000, 1001, 1002]
    [endpoints] = release.get("endpointslices", "--selector=kubernetes.io/service-name=milena")["items"]
    assert [endpoint["targetRef"]["name"] for endpoint in endpoints["endpoints"]] == ["milena-0"]

    release.upgrade(controllers=1)
    assert release.voters() == [1000]
    assert release.read("orders") == ["kept"]
