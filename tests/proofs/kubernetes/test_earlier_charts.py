"""Releases of earlier charts are upgraded while they serve."""

import shutil
from pathlib import Path

from harness.programs import LAST_RELEASE

from .load import login, under_load
from .release import CHART, CONFIG_MAP_COMMIT, PROBATION, Release, refused
from .test_logins import open_ports
from .test_mistakes import MISSING_LABEL

PLAIN = 'org.apache.kafka.common.security.plain.PlainLoginModule required username="a" password="b"'


def test_open_controllers_are_closed(release: Release) -> None:
    settings = {
        "listener.security.protocol.map": "CLIENTS:SASL_PLAINTEXT",
        "sasl.enabled.mechanisms": "PLAIN",
        "listener.name.clients.plain.sasl.jaas.config": f'{PLAIN} user_a="b";',
    }
    release.install_chart_of(CONFIG_MAP_COMMIT, "--wait", settings=settings, clientSettings=login("a", "b", "PLAIN"))
    release.set_secret("nodes", {"password": "secret"})
    assert open_ports(release) == [9093]

    with under_load(release, settings=login("a", "b", "PLAIN")):
        with refused("logins.stage=offer"):
            release.upgrade(image={"tag": ""})
        for stage in ["offer", "use", "require"]:
            release.upgrade(image={"tag": ""}, logins={"secretName": "nodes", "stage": stage})
    assert open_ports(release) == []


def test_last_release_is_upgraded(release: Release) -> None:
    release.install_chart_of(LAST_RELEASE, "--wait", PROBATION)

    with under_load(release):
        release.upgrade("--wait", image={"tag": ""})
        assert release.get("statefulset/milena")["status"]["updatedReplicas"] == 3
    release.helm("test")


def test_config_map_outlives_its_pods(release: Release) -> None:
    release.install_chart_of(CONFIG_MAP_COMMIT, "--wait")

    with under_load(release):
        with refused("milena-2 does not start"):
            release.upgrade(image={"tag": ""}, rackLabel=MISSING_LABEL)
        assert release.pod(0).sandbox.execute(["test", "-s", "/etc/milena/start"], 60).returncode == 0
        release.helm("rollback", "1", "--wait")

        release.upgrade("--wait", image={"tag": ""})
        assert release.get("statefulset/milena")["status"]["updatedReplicas"] == 3

    assert "configmap/milena" not in release.kubectl("get", "configmaps", "--output=name").split()
    release.helm("test")


def test_fixed_voters_are_converted(release: Release) -> None:
    earlier = release.folder / "chart"
    (earlier / "templates").mkdir(parents=True)
    for file in ["Chart.yaml", "values.yaml", "templates/_helpers.tpl", "templates/_listeners.tpl", "templates/services.yaml"]:
        shutil.copy(CHART / file, earlier / file)
    rendered = Path(__file__).with_name("fixed-voters.yaml").read_text()
    rendered = rendered.replace(".default.svc", f".{release.namespace}.svc").replace("milena:0.1.0", "milena:last")
    (earlier / "templates/nodes.yaml").write_text(rendered)

    release.helm("install", earlier, "--wait")
    release.write("orders", "kept")

    release.upgrade(nodes=4, controllers=4, clusterId="428aa6f2e21dcb012bfccA")
    assert release.voters() == [0, 1, 2, 3]
    assert release.read("orders") == ["kept"]
