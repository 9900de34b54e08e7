#!/usr/bin/env python3
"""Measures what the disk of $TMPDIR allows any program that syncs before it acknowledges.

Read its figures beside those of speed.py, from the same minutes: a virtual disk changes its pace.
"""

import os
import statistics
import tempfile
import time

ROUNDS = 3
SECONDS = 4
APPEND_BYTES = 2**20
BATCH_BYTES = 16 * 1024
# As in the row `steady` of speed.py.
BATCHES_PER_SECOND = 20_000_000 // BATCH_BYTES


def synced_megabytes_per_second(file: int) -> float:
    """Appends and syncs as fast as it can."""
    chunk = os.urandom(APPEND_BYTES)
    written = 0
    start = time.monotonic()
    while time.monotonic() < start + SECONDS:
        written += os.write(file, chunk)
        os.fdatasync(file)
    return written / 1e6 / (time.monotonic() - start)


def steady_p99_ms(file: int) -> float:
    """Overwrites at a steady rate. Each sync takes all batches that are due, like a group commit."""
    batch = os.urandom(BATCH_BYTES)
    total = SECONDS * BATCHES_PER_SECOND
    os.write(file, batch * total)
    os.fsync(file)

    latencies: list[float] = []
    start = time.monotonic()
    while (done := len(latencies)) < total:
        time.sleep(max(0, start + done / BATCHES_PER_SECOND - time.monotonic()))
        due = min(total, int((time.monotonic() - start) * BATCHES_PER_SECOND) + 1)

        os.pwrite(file, batch * (due - done), done * BATCH_BYTES)
        os.fdatasync(file)

        elapsed = time.monotonic() - start
        latencies.extend(elapsed - number / BATCHES_PER_SECOND for number in range(done, due))
    return statistics.quantiles(latencies, n=100)[-1] * 1000


def main() -> None:
    for title, measure in [
        ("p99 in ms, overwriting 20 MB/s", steady_p99_ms),
        ("MB/s, appending 1 MiB for each sync", synced_megabytes_per_second),
    ]:
        figures = []
        for _ in range(ROUNDS):
            with tempfile.TemporaryFile() as file:
                figures.append(f"{measure(file.fileno()):.1f}")
        print(f"{title}: {'; '.join(figures)}")


if __name__ == "__main__":
    main()
