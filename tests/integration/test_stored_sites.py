"""What earlier releases stored for mirrors, backups and a recovered quorum opens whole, and goes on.

Each archive has three killed nodes. `source` is a cluster of its own. `node` still copies the topic `followed` from
there, and has promoted the topic `promoted`. It also has the protected topic `ledger`, the tiered topic `history`, and
a backup with two checkpoints. Its quorum was recovered without the controller `lost`.
"""

import subprocess

import pytest
from harness import programs
from harness.cluster import Cluster
from harness.lab import Lab, Process, run
from harness.waiting import PATIENCE_SECONDS, until

# The stored metadata has these addresses, and the ports 22693 and 22694 of the controllers.
SOURCE = "127.0.0.1:22690"
NODE = "127.0.0.1:22692"


@pytest.fixture(params=["d2665c5", "9a67e74", "6e47a81"])
def node(lab: Lab, request: pytest.FixtureRequest) -> Process:
    """The source stays off, so what the node has comes from its own disk."""
    archive = programs.ROOT / "tests/data/stored" / request.param / "sites.tar.zst"
    run(["tar", "--use-compress-program", programs.zstd(), "-xf", archive, "-C", lab.folder])
    return serve(lab, "node", "bucket")


@pytest.fixture
def empty(lab: Lab) -> str:
    """The address of a cluster to restore into."""
    bucket = lab.folder / "other-bucket"
    bucket.mkdir()
    return Cluster(lab, settings={"milena.remote.storage.url": bucket.as_uri(), "log.retention.ms": -1}).bootstrap


@pytest.mark.usefixtures("node")
def test_topics_and_groups_are_whole() -> None:
    assert_whole(NODE)
    assert "Policy violation" in refusal(programs.kcat(), "-P", "-b", NODE, "-t", "followed", "-p", "0")


@pytest.mark.usefixtures("node")
def test_the_backup_is_restored_and_goes_on(lab: Lab, empty: str) -> None:
    backup = str(lab.folder / "backup")
    verify = [programs.milena(), "backup", "verify", "--from", backup]
    restore = ["backup", "restore", "--from", backup]

    run(verify)
    milena(empty, *restore)
    assert_whole(empty)

    first_checkpoint = (lab.folder / "first-checkpoint").read_text().strip()
    milena(empty, *restore, "--at", f"@{first_checkpoint}", "--topics", "ledger", "--as", "earlier")
    assert read(empty, "earlier") == numbers(30)

    write(NODE, "promoted", numbers(120)[110:], "-X", "transactional.id=shop")
    until("the transaction ends", lambda: read(NODE, "promoted") == numbers(120))
    milena(NODE, "backup", "run", "--to", backup, "--once")
    run(verify)
    milena(empty, *restore, "--topics", "promoted", "--as", "newer")
    assert read(empty, "newer") == numbers(120)


@pytest.mark.usefixtures("node")
def test_the_voter_from_before_the_recovery_stops(lab: Lab) -> None:
    config = str(lab.folder / "lost.properties")
    assert "recover" in refusal(programs.milena(), "serve", "--config", config, "--set", f"log.dirs={lab.folder / 'lost'}")
    milena(NODE, "topic", "create", "later")


def test_the_mirror_goes_on_and_is_promoted(lab: Lab, node: Process) -> None:
    serve(lab, "source", "unused")
    write(SOURCE, "followed", numbers(300)[250:])
    node.until("copies", lambda: read(NODE, "followed") == numbers(300))

    milena(NODE, "mirror", "promote", "running", "--still-for", "1s")
    write(NODE, "followed", numbers(310)[300:])
    assert read(NODE, "followed") == numbers(310)


def test_tiering_goes_on(lab: Lab, node: Process) -> None:
    def local_start() -> int:
        return min(int(segment.stem) for segment in lab.folder.glob("node/history-0/*.log"))

    stored_end = 6000
    write(NODE, "history", history(9000)[stored_end:])
    node.until("moves new segments to the store", lambda: local_start() > stored_end)
    assert read(NODE, "history") == history(9000)


def assert_whole(broker: str) -> None:
    assert read(broker, "followed") == numbers(200)
    assert read(broker, "promoted") == numbers(110)
    assert read(broker, "ledger") == numbers(60)
    assert read(broker, "history") == history(6000)

    assert milena(broker, "consume", "promoted", "--group", "readers", "--count", "1") == "41\n"
    assert milena(broker, "consume", "ledger", "--group", "workers", "--share", "--count", "1") == "31\n"
    assert "protect" in refusal(programs.milena(), "topic", "delete", "ledger", "-b", broker)
    assert "123456" in milena(broker, "quota", "list")


def serve(lab: Lab, name: str, bucket: str) -> Process:
    store = f"milena.remote.storage.url={(lab.folder / bucket).as_uri()}"
    process = Process(lab, name, [programs.milena(), "serve", "--config", f"{name}.properties", "--set", store], cwd=lab.folder)
    process.until_printed("milena: listening on")
    return process


def milena(broker: str, *arguments: str) -> str:
    return run([programs.milena(), *arguments, "-b", broker])


def refusal(*command: str) -> str:
    """What a program prints that must fail. Its input is one record."""
    done = subprocess.run(command, input="0\n", text=True, capture_output=True, timeout=PATIENCE_SECONDS, check=False)
    assert done.returncode != 0
    return done.stdout + done.stderr


def read(broker: str, topic: str) -> list[str]:
    """The committed records."""
    return run([programs.kcat(), "-C", "-b", broker, "-t", topic, "-p", "0", "-o", "beginning", "-e", "-q"]).split()


def write(broker: str, topic: str, values: list[str], *options: str) -> None:
    command = [programs.kcat(), "-P", "-b", broker, "-t", topic, "-p", "0", "-X", "batch.num.messages=100", *options]
    run(command, "\n".join(values) + "\n")


def numbers(last: int) -> list[str]:
    return [str(number) for number in range(1, last + 1)]


def history(last: int) -> list[str]:
    return [number.zfill(999) for number in numbers(last)]
