"""What operators do besides `helm upgrade`. The chart's safeguards must not get in their way."""

import json
import re
import signal
from concurrent.futures import ThreadPoolExecutor

from harness import programs
from harness.waiting import PATIENCE_SECONDS, until

from .load import login, under_load
from .release import Release, refused
from .test_logins import ANN, set_passwords

CUT_OFF = 124


def log_in_as_node(release: Release, number: int, password: str) -> None:
    options = [f"-X{key}={value}" for key, value in login("nodes", password, "PLAIN").items()]
    release.milena("topic", "list", "--command-config=/dev/null", "-b", f"milena-{number}.{release.domain}:9096", *options)


def test_uninstall_awaits_no_lost_node(release: Release) -> None:
    release.install(catchUpSeconds=86400)
    release.write("orders", "one")
    release.kubectl("scale", "statefulset/milena", "--replicas=2")

    hook = release.get("pod/milena-1")["spec"]["containers"][0]["lifecycle"]["preStop"]["exec"]["command"]
    until("the hook waits while the release exists", lambda: release.pod(1).sandbox.execute(hook, 10).returncode == CUT_OFF)
    without_dns = [word.replace("cluster.local", "invalid") for word in hook]
    until("the hook waits while no name resolves", lambda: release.pod(1).sandbox.execute(without_dns, 10).returncode == CUT_OFF)

    release.helm("uninstall")
    until("the nodes end", lambda: not release.get("pods", "-l", "app.kubernetes.io/name=milena")["items"])


def test_password_changes_under_load(release: Release) -> None:
    set_passwords(release)
    release.set_secret("nodes", {"password": "old"})
    release.install(logins={"secretName": "nodes"}, users=[ANN])

    with under_load(release, settings=login("ann", "first")):
        release.set_secret("nodes", {"password": "new"})
        release.kubectl("delete", "pod/milena-0")
        release.until_ready(0, 1, 2)
        assert "until the next `helm upgrade`" in release.pod(0).log()

        # The Job is cut off while the pods differ in the password that they send.
        with ThreadPoolExecutor() as pool:
            upgrading = pool.submit(release.upgrade)
            until("the second step", lambda: release.pod(2).sandbox.variables.get("CHART_PASSWORD") == "new")
            release.pod_of_job("rollout").sandbox.signal(signal.SIGKILL)
            assert upgrading.exception()
        release.upgrade()

    for number in range(3):
        log_in_as_node(release, number, "new")
        with refused("Invalid username or password"):
            log_in_as_node(release, number, "old")


def test_password_from_a_file(release: Release) -> None:
    release.set_secret("nodes", {"password": "two\nlines\n"})
    with refused("needs the key `password`"):
        release.install(nodes=2, logins={"secretName": "nodes"})
    assert not release.get("statefulsets")["items"]
    release.helm("uninstall")

    release.set_secret("nodes", {"password": "secret\n"})
    release.install(nodes=2, logins={"secretName": "nodes"})
    log_in_as_node(release, 1, "secret")
    release.helm("test")


def test_rendered_manifests(release: Release) -> None:
    manual = (programs.ROOT / "docs/operate/kubernetes.md").read_text()
    [script] = re.findall(r"(?s)## Rendered manifests.*?```sh\n(.*?)```", manual)
    (release.folder / "deploy").symlink_to(programs.ROOT / "deploy")

    def apply(partitions: str) -> None:
        values = {"nodes": 2, "probationSeconds": 2, "settings": {"num.partitions": partitions}}
        (release.folder / "values.yaml").write_text(json.dumps(values))
        release.run_script(script.replace("NAMESPACE", release.namespace))

    apply("1")
    applied = release.get("statefulset/milena")["spec"]
    with refused("milena-upgrade"):
        apply("many")
    assert release.get("statefulset/milena")["spec"] == applied

    apply("3")
    assert release.get("statefulset/milena")["status"]["updatedReplicas"] == 2
    release.milena("topic", "create", "orders")
    release.write("orders", "third", "--partition=2")


def test_rolling_restart_has_probation(release: Release) -> None:
    probation = 10
    release.install(f"--set=probationSeconds={probation}")

    with under_load(release):
        earlier = release.pods()
        release.kubectl("rollout", "restart", "statefulset/milena")
        assert all(pod.is_deleted.wait(PATIENCE_SECONDS) for pod in reversed(earlier))
        release.until_ready(0, 1, 2)

    # A slow machine only makes these gaps longer.
    for number in [1, 0]:
        assert earlier[number].stopped_at >= release.pod(number + 1).ready_at + probation
