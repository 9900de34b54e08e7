"""What producers write. Each sequence fills more than one segment."""

from typing import NamedTuple

SEGMENT_BYTES = 1 << 20
VALUE_BYTES = 1000
BATCH_RECORDS = 10


class Batch(NamedTuple):
    """The value of each record is its offset. The key `deleted` gets a tombstone instead."""

    keys: list[str]
    transactional_id: str | None = None
    is_aborted: bool = False


class Marker(NamedTuple):
    transactional_id: str
    is_abort: bool


Write = Batch | Marker


def updates() -> list[Write]:
    """Many updates of 20 keys, and a few keys that stay. Compaction removes the last batches of the first segments."""
    return _batches([f"hot{number % 20}" if number % 500 else f"stay{number}" for number in range(4000)])


def unique_keys(prefix: str) -> list[Write]:
    """After these, the result of a compaction does not depend on where a replica has started its active segment."""
    count = SEGMENT_BYTES // VALUE_BYTES + BATCH_RECORDS
    return _batches([f"{prefix}{number}" for number in range(count)])


def transactions() -> list[Write]:
    """Two producers have transactions open at the same time, and abort them in turns. A third producer has none.

    Compaction leaves one record in the middle of most committed batches. It also leaves one empty batch, which is
    the last of its producer.
    """
    writes: list[Write] = []
    for aborting in ["left", "right"] * 4:
        for producer in ["left", "right", None] * 10:
            keys = [f"{producer or 'plain'}{number}" for number in range(BATCH_RECORDS)]
            keys[3] = f"stay{len(writes)}"
            keys[5] = "deleted"
            writes.append(Batch(keys, producer, is_aborted=producer == aborting))

        writes += [Marker(producer, is_abort=producer == aborting) for producer in ("left", "right")]

    # A reader must get past the last markers.
    return [*writes, Batch(["end"])]


def _batches(keys: list[str]) -> list[Write]:
    return [Batch(keys[first : first + BATCH_RECORDS]) for first in range(0, len(keys), BATCH_RECORDS)]
