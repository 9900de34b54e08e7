"""The records that a log must have. They follow from what was written, and from no reader."""

from collections.abc import Sequence
from enum import Enum, auto
from itertools import zip_longest
from typing import NamedTuple

from .writes import VALUE_BYTES, Marker, Write

ABORT_KEY = bytes([0, 0, 0, 0])
COMMIT_KEY = bytes([0, 0, 0, 1])


class Kind(Enum):
    COMMITTED = auto()
    ABORTED = auto()
    MARKER = auto()


class Record(NamedTuple):
    """A marker has no value here, since the broker chooses that value."""

    offset: int
    key: bytes | None
    value: bytes | None


class Model:
    def __init__(self) -> None:
        self.end = 0
        self._kinds: dict[Record, Kind] = {}

    def records(self, *kinds: Kind) -> list[Record]:
        return [record for record, kind in self._kinds.items() if kind in kinds]

    def append(self, write: Write) -> list[Record]:
        if isinstance(write, Marker):
            return [self._add(Kind.MARKER, ABORT_KEY if write.is_abort else COMMIT_KEY, None)]

        kind = Kind.ABORTED if write.is_aborted else Kind.COMMITTED
        records = []
        for key in write.keys:
            value = None if key == "deleted" else str(self.end).zfill(VALUE_BYTES).encode()
            records.append(self._add(kind, key.encode(), value))
        return records

    def delete_before(self, start: int) -> None:
        self._kinds = {record: kind for record, kind in self._kinds.items() if record.offset >= start}

    def compact_before(self, end: int) -> None:
        """Markers and tombstones stay, as they do for a day."""
        newest = {record.key: record for record in self.records(Kind.COMMITTED) if record.offset < end}
        for record in self.records(Kind.COMMITTED, Kind.ABORTED):
            if record.offset < end and newest.get(record.key) != record:
                del self._kinds[record]

    def _add(self, kind: Kind, key: bytes, value: bytes | None) -> Record:
        record = Record(self.end, key, value)
        self._kinds[record] = kind
        self.end += 1
        return record


def assert_same(what: str, read: Sequence[object], expected: Sequence[object]) -> None:
    """Shows only the first difference. pytest would take minutes to show all."""
    for position, (found, wanted) in enumerate(zip_longest(read, expected)):
        assert found == wanted, f"{what}: after {position} of {len(expected)} records comes\n{found}\ninstead of\n{wanted}"
