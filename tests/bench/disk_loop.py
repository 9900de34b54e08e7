"""Plain loops of writes and syncs in $TMPDIR: what the disk gives a program that does nothing else."""

import contextlib
import os
import statistics
import tempfile
import time

# More files are synced with one call.
SEPARATE_SYNCS_MAX = 8
STREAM_WRITE_BYTES = 2**20
STREAM_BYTES = 2**30


def stream_bytes_per_second() -> float:
    """Writes one large file and syncs it once, as `dd conv=fsync` does."""
    return bytes_per_second(STREAM_WRITE_BYTES, STREAM_BYTES // STREAM_WRITE_BYTES, 1, seconds=0)


def bytes_per_second(batch_bytes: int, in_flight: int, partitions: int, seconds: float) -> float:
    """Appends `in_flight` batches to the partitions' files in turn, syncs these, and repeats that."""
    batch = os.urandom(batch_bytes)
    with contextlib.ExitStack() as stack:
        files = [stack.enter_context(tempfile.TemporaryFile()).fileno() for _ in range(partitions)]

        batches = 0
        start = time.monotonic()
        while batches == 0 or time.monotonic() < start + seconds:
            targets = [files[number % partitions] for number in range(batches, batches + in_flight)]
            for file in targets:
                os.write(file, batch)
            sync(set(targets))
            batches += in_flight
        return batches * batch_bytes / (time.monotonic() - start)


def sync(files: set[int]) -> None:
    if len(files) > SEPARATE_SYNCS_MAX:
        os.sync()
        return
    for file in files:
        os.fdatasync(file)


def steady_p99_ms(batch_bytes: int, batches_per_second: float, seconds: float) -> float:
    """Overwrites at a steady rate. Each sync takes all batches that are due, like a group commit."""
    batch = os.urandom(batch_bytes)
    total = round(seconds * batches_per_second)
    latencies: list[float] = []
    with tempfile.TemporaryFile() as opened:
        file = opened.fileno()
        for _ in range(total):
            os.write(file, batch)
        os.fsync(file)

        start = time.monotonic()
        while (done := len(latencies)) < total:
            time.sleep(max(0, start + done / batches_per_second - time.monotonic()))
            due = min(total, int((time.monotonic() - start) * batches_per_second) + 1)

            os.pwrite(file, batch * (due - done), done * batch_bytes)
            os.fdatasync(file)

            elapsed = time.monotonic() - start
            latencies.extend(elapsed - number / batches_per_second for number in range(done, due))
    return statistics.quantiles(latencies, n=100)[-1] * 1000
