"""Commands that delete, input with two readings, and the lag behind deleted records."""

import json
import subprocess

import pytest
from harness import programs
from harness.cluster import Cluster
from harness.lab import Lab, run
from harness.waiting import until
from harness.web import send


def attempt(cluster: Cluster, command: str) -> subprocess.CompletedProcess[str]:
    arguments = [programs.milena(), *command.split(), "-b", cluster.bootstrap]
    return subprocess.run(arguments, capture_output=True, text=True, check=False)


def test_input_with_two_readings_changes_nothing(cluster: Cluster) -> None:
    cluster.milena("produce", "log", "--json", stdin='{"value": "v", "timestamp": 1763712000}\n' * 3)

    for command, readings in {
        "topic delete-records log --before 6M": "6 minutes or 6 months",
        "topic delete-records log --before @1763712000000000": "milliseconds or microseconds",
        "topic delete-records log --before @20251105120000": "milliseconds or the digits of a date",
        "group reset g --topic log --by-duration 30 --execute": "seconds or milliseconds",
        "group reset g --topic log --to 1763712000000 --execute": "an offset after the end, or a time",
        "quota set --user ann producer_byte_rate=1.000": "1 or 1000",
    }.items():
        refused = attempt(cluster, command)
        assert refused.returncode != 0, command
        assert readings in refused.stderr
    assert [record["timestamp"] for record in cluster.records("log")] == [1763712000] * 3

    done = attempt(cluster, "topic delete-records log --before @1763712000000")
    assert "deleted 3 records (offsets 0 to 2) of log-0, before 2025-11-21T08:00:00.000Z" in done.stderr
    assert cluster.records("log") == []


def test_a_dry_run_names_what_the_command_deletes(lab: Lab) -> None:
    cluster = Cluster(lab, services=("registry", "connect"))
    schema = lab.folder / "text.avsc"
    schema.write_text('"string"')
    cluster.milena("produce", "log", stdin="a\nb\nc\n")
    cluster.milena("user", "create", "ann", stdin="secret")
    for command in [
        "group reset g h --topic log --to 2 --execute",
        "quota set --user ann producer_byte_rate=1024",
        f"schema register text {schema}",
        "connector create --set=name=c --set=connector.class=Datagen --set=kafka.topic=made --set=quickstart=users",
    ]:
        cluster.milena(*command.split())

    for command, preview, result in [
        ("group delete g --topic log", "the offset 2 of g in log-0", "deleted the offsets of g in log:0"),
        ("group delete h", "h\nwould delete the offset 2 of h in log-0", "deleted h"),
        ("topic delete-records log --before 2", "2 records (offsets 0 to 1) of log-0", "log-0 starts at offset 2"),
        ("topic delete log", "log", "deleted log"),
        ("user delete ann", "user ann", "deleted user ann"),
        ("quota delete --user ann", "producer_byte_rate=1024 of user ann", "altered the quotas of user ann"),
        ("schema delete text latest", "version 1 of text", "deleted version 1 of text"),
        ("schema delete text --permanent", "version 1 of text permanently", "deleted version 1 of text permanently"),
        ("connector delete c", "c", "deleted c"),
    ]:
        # The second dry run would find nothing if the first had deleted it.
        for _ in range(2):
            assert cluster.milena(*command.split(), "--dry-run") == f"would delete {preview}\n"
        assert cluster.milena(*command.split()) == f"{result}\n"


def test_a_dry_run_keeps_a_profile(lab: Lab, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("XDG_CONFIG_HOME", str(lab.folder))
    profile = [programs.milena(), "profile"]
    run([*profile, "create", "p", "-b", "127.0.0.1:1"])

    assert run([*profile, "delete", "p", "--dry-run"]) == "would delete the profile p\n"
    assert run([*profile, "delete", "p"]) == "deleted the profile p\n"


def test_a_group_behind_deleted_records_keeps_its_lag(lab: Lab) -> None:
    cluster = Cluster(lab, services=("console",))
    cluster.milena("produce", "log", stdin="v\n" * 200)
    cluster.milena("group", "reset", "slow", "--topic=log", "--to=10", "--execute")
    cluster.milena("topic", "delete-records", "log", "--before=50")
    cluster.milena("group", "reset", "quick", "--topic=log", "--to=200", "--execute")

    [slow] = json.loads(cluster.milena("group", "lag", "slow", "--json"))
    assert (slow["lag"], slow["out_of_range"], slow["partitions"][0]["lag"]) == (190, 1, 190)
    assert "190 (out of range)" in cluster.milena("group", "lag", "slow")
    assert "a lag of 190 records" in attempt(cluster, "explain group slow").stdout

    def listed() -> list[tuple[str, int | None]]:
        port = int(cluster.addresses["console"].split(":")[1])
        page = json.loads(send(port, "GET", "/api/groups?sort=lag", {}).body)
        return [(group["name"], group["lag"]) for group in page["items"]]

    until("the console has a sample from after the deletion", lambda: ("quick", 0) in listed())
    assert listed() == [("slow", 190), ("quick", 0)]
