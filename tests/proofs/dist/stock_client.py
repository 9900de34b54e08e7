"""What kcat must be able to do with each package."""

from proofs.dist.engine import run


def write(bootstrap: str, value: str) -> None:
    """Returns when the record is acknowledged. Its topic is created on the way."""
    # The defaults would wait before asking again for the new topic, and before sending.
    no_waits = ["-X", "topic.metadata.refresh.fast.interval.ms=5", "-X", "linger.ms=0"]
    run("kcat", "-P", "-b", bootstrap, "-t", "letters", *no_waits, text=f"{value}\n")


def read_in_group(bootstrap: str, value: str) -> None:
    """The next record for the group must have `value`."""
    options = ["-X", "auto.offset.reset=earliest", "-c", "1", "-q"]
    read = run("kcat", "-b", bootstrap, *options, "-G", "readers", "letters")
    assert read == f"{value}\n", read


def write_and_read(bootstrap: str, value: str) -> None:
    write(bootstrap, value)
    read_in_group(bootstrap, value)
