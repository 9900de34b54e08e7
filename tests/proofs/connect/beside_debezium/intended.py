"""The intended differences. The docstring of each rule is a sentence of the manual."""

import ctypes
import json
import math
import re
from collections.abc import Callable
from dataclasses import replace

from harness.programs import ROOT

from .compare import ABSENT, KEY_HEADERS, Difference, is_in_snapshot, payload
from .connector import Record
from .script import State

Rule = Callable[[Difference], object]
RULES: dict[str, list[Rule]] = {"postgres": [], "mysql": []}
# The path of a column's value, or of its default.
VALUE = r"/payload/(before/|after/)?c\d|/default$"


def postgres(rule: Rule) -> Rule:
    RULES["postgres"].append(rule)
    return rule


def mysql(rule: Rule) -> Rule:
    RULES["mysql"].append(rule)
    return rule


def reason(database: str, difference: Difference) -> str | None:
    return next((rule.__doc__ for rule in RULES[database] if rule(difference)), None)


def missing_in_manual(database: str) -> list[str]:
    manual = " ".join((ROOT / "docs/reference/debezium.md").read_text().split())
    return [rule.__name__ for rule in RULES[database] if str(rule.__doc__) not in manual]


def both_are(kind: type, it: Difference) -> bool:
    return isinstance(it.theirs, kind) and isinstance(it.ours, kind) and ABSENT not in (it.theirs, it.ours)


def is_named_by(key: str, it: Difference) -> bool:
    """Whether the column matches the pattern of this setting."""
    column = re.search(r"/(c\d+)(/|$)", it.path)
    return bool(column and re.fullmatch(it.script.settings.get(key, ""), f".{column[1]}"))


def is_default(it: Difference) -> bool:
    """Whether the values are the defaults in the schemas, or have replaced a null."""
    if it.at("/default$"):
        return True
    return it.at(VALUE) and [it.theirs, it.ours] == [default_in(record, it.path) for record in (it.their_record, it.our_record)]


def default_in(record: Record, path: str) -> object:
    schema = record["key"]["schema"] if path.startswith("/key") else record["value"]["schema"]["fields"][0]
    return next((field.get("default") for field in schema["fields"] if path.endswith(f"/{field['field']}")), None)


# Both databases


@postgres
@mysql
def first_row(it: Difference) -> object:
    """Debezium marks no row as `first` if the first table of a snapshot is empty."""
    return it.at("/source/snapshot$") and it.ours == "first" and str(it.theirs).endswith("_in_data_collection")


@postgres
@mysql
def digits_of_floats(it: Difference) -> object:
    """The text of a `float32` can have other last digits, above all with Java before 19. It stands for the same number."""
    return both_are(float, it) and it.is_of("real|float") and _float32(it.theirs) == _float32(it.ours)


def _float32(number: float) -> str:
    return repr(ctypes.c_float(number).value)


@postgres
@mysql
def masks(it: Difference) -> object:
    """Debezium masks only columns of text types, and only if they are not truncated too."""
    event = payload(it.record())
    if not it.our_record and event.get("op") == "u" and "skip.messages.without.change" in it.script.settings:
        changed = [name for name, value in (event["before"] or {}).items() if value != event["after"][name]]
        return changed and all(is_named_by("column.mask.with.3.chars", replace(it, path=f"/{name}")) for name in changed)
    return it.at("/value/payload") and it.ours == "***" and is_named_by("column.mask.with.3.chars", it)


@postgres
@mysql
def mask_parameters(it: Difference) -> object:
    """Debezium sets the parameters `masked` and `truncateLength` by the name and length of a column."""
    if not (is_named_by("column.mask.with.3.chars", it) or is_named_by("column.truncate.to.2.chars", it)):
        return False
    if it.at("/parameters$"):
        return set(it.ours if it.theirs == ABSENT else it.theirs) <= {"masked", "truncateLength"}
    return it.at("/parameters/(masked|truncateLength)$")


@postgres
@mysql
def short_columns(it: Difference) -> object:
    """Debezium does not truncate a column whose declared length is short, such as a `SET` of one label."""
    return both_are(str, it) and is_named_by("column.truncate.to.2.chars", it) and it.ours == it.theirs[:2]


@postgres
@mysql
def half_characters(it: Difference) -> object:
    """Debezium truncates to UTF-16 units, which can cut a character in half."""
    return both_are(str, it) and is_named_by("column.truncate.to.2.chars", it) and len(it.ours) <= 2 and "🙂" in it.ours


@postgres
@mysql
def excluded_key_changes(it: Difference) -> object:
    """With `skip.messages.without.change`, Debezium skips a change of the key if its column is excluded."""
    has_keys = {"skip.messages.without.change", "column.exclude.list"} <= it.script.settings.keys()
    return has_keys and not it.their_record and _changes_key(it)


def _changes_key(it: Difference) -> bool:
    return any(name in KEY_HEADERS for name in it.record()["headers"])


@postgres
@mysql
def excluded_keys_in_snapshots(it: Difference) -> object:
    """In a snapshot, Debezium has the default or zero for an excluded column of the key."""
    return it.at("^/key/payload/") and is_in_snapshot(it.record()) and is_named_by("column.exclude.list", it)


@postgres
@mysql
def early_dates_in_headers(it: Difference) -> object:
    """With `time.precision.mode=connect`, Kafka's worker drops a date before 1970 from the key in a header."""
    if not (it.at("^/headers/.*key$") and both_are(str, it)):
        return False
    early = r"(?<=:)(0\d\d|1[0-8]\d|19[0-6])\d-\d\d-\d\d"
    return it.theirs == re.sub(early, "00:00:00.000Z", re.sub(f"{early}T", "", it.ours))


@postgres
@mysql
def counts(it: Difference) -> object:
    """Where a transaction has other records, its metadata has other counts."""
    return it.follows_gap and it.at("/payload/(event_count|data_collections|transaction/.*_order)")


# Postgres


def _is_read_after(statement: str, it: Difference) -> bool:
    """Whether such a statement on the record's TABLE ran in its round, while the connectors were behind."""
    round = it.script.rounds[it.record()["round"]]
    table = re.escape(f'TABLE "{it.record()["source"].get("table")}"')
    return round.state is not State.READING and re.search(statement.replace("TABLE", table), round.sql) is not None


@postgres
def keys_of_altered_tables(it: Difference) -> object:
    """Debezium loses the key of a row, or takes a later one, if the table was altered or dropped before it reads the row."""
    if not _is_read_after("DROP TABLE|TABLE (RENAME|DROP CONSTRAINT)", it):
        return False
    if not it.path:
        # Whether an update changes the key depends on the key.
        return _changes_key(it) or payload(it.record()).get("op") == "u"
    return it.our_record["key"] and it.at("^/key")


@postgres
def columns_of_altered_tables(it: Difference) -> object:
    """Debezium looks defaults and `NOT NULL` up by name, so after a rename or a new type it finds none, or wrong ones."""
    column = re.search(r"/(c\d+)", it.path)
    if not column or not _is_read_after(rf"DROP TABLE|TABLE RENAME TO|TABLE (ALTER|\w+ COLUMN) \"?{column[1]}\D", it):
        return False
    return it.at("/(optional|default)$") or (it.at(VALUE) and None in (it.theirs, it.ours))


@postgres
def recent_defaults(it: Difference) -> object:
    """Debezium keeps a default that may be newer than a null in its column."""
    if not it.is_of("DEFAULT") or is_in_snapshot(it.record()):
        return False
    return it.ours in (None, ABSENT) and is_default(it)


@postgres
def later_columns(it: Difference) -> object:
    """While it is behind, Debezium sometimes reads a row with the columns and types that its table got later."""
    column = re.search(r"/(c\d+)[^/]*", it.path)
    if not column:
        return False
    if it.path.endswith(column[0]) and ABSENT in (it.theirs, it.ours):
        return _is_read_after(rf'TABLE \w+ COLUMN "?{column[1]}\D', it)

    types = {re.split(" (NOT )?NULL", declaration)[0] for declaration in it.declarations()}
    return len(types) > 1 and _is_read_after(rf'TABLE ALTER "{column[1]}\D.* TYPE ', it)


@postgres
def computed_defaults(it: Difference) -> object:
    """If a function gives the default of a `numeric`, Debezium's string for it is `0.0` and not `0`."""
    return it.is_of("^numeric.*DEFAULT round") and is_default(it) and (it.theirs, it.ours) == ("0.0", "0")


@postgres
def included_columns(it: Difference) -> object:
    """If a unique index gives the key, Debezium adds the columns of its `INCLUDE`."""
    return it.record()["source"].get("table") == "covered_unique" and it.at("^/key/.*/b$")


@postgres
def quotes_in_defaults(it: Difference) -> object:
    """Debezium doubles a quote in the default of an enum."""
    return it.at(VALUE) and it.is_of("^enum") and both_are(str, it) and it.theirs == it.ours.replace("'", "''")


@postgres
def excluded_key_columns(it: Difference) -> object:
    """After the snapshot, Debezium makes an excluded column of the key optional, and drops its default."""
    return it.at("^/key/schema.*/(optional|default)$") and is_named_by("column.exclude.list", it)


@postgres
def unavailable_header(it: Difference) -> object:
    """Debezium has no header for an unavailable value."""
    return it.at("^/headers/__milena.unavailable") and payload(it.our_record)["op"] in "uc"


@postgres
def large_values(it: Difference) -> object:
    """After a change of the key, Debezium has the placeholder for a large value."""
    return it.at("/payload/after/") and it.is_of("large") and _changes_key(it) and it.ours is not None


@postgres
def lost_values(it: Difference) -> object:
    """Debezium loses a `name`, and the placeholder of a `bytea` as text."""
    return it.at(VALUE) and it.is_of("^name|^bytea.*large") and it.theirs in (None, "") and it.ours


@postgres
def negative_scale(it: Difference) -> object:
    """Debezium reads the scale of `numeric(9,-2)` as 2046."""
    if it.at("^/headers"):
        return it.theirs.replace("0E-2046", "0E+2") == it.ours
    if not it.is_of(r"numeric\(9,-2\)") or not isinstance(it.theirs, str):
        return False
    # The second is a zero with all its places, truncated by a setting.
    return (it.theirs, it.ours) in [("2046", "-2"), ("0.", "0")] or len(it.theirs) > 1000


@postgres
def intervals(it: Difference) -> object:
    """Debezium computes an `interval` in floating point, which can cost a microsecond."""
    if it.is_of("interval") and both_are(str, it):
        return re.sub(r"\d+\.\d{9}", lambda seconds: f"{float(seconds[0]):.6f}".rstrip("0"), it.theirs) == it.ours
    return it.is_of("interval") and both_are(int, it) and abs(it.theirs - it.ours) == 1


@postgres
def labels(it: Difference) -> object:
    """Debezium may keep the old labels of an enum after `ADD VALUE`."""
    return it.at("/parameters/allowed$") and it.is_of("^mood") and set(it.theirs.split(",")) < set(it.ours.split(","))


@postgres
def infinite_defaults(it: Difference) -> object:
    """Debezium drops or changes the defaults `infinity`, `NaN` and `24:00:00`."""
    if not it.is_of("DEFAULT '(-?[iI]nfinity|NaN|24:00:00)"):
        return False
    return is_default(it) or (it.at("/payload/before/") and it.ours == default_in(it.our_record, it.path))


@postgres
def collection_of_messages(it: Difference) -> object:
    """In transaction metadata, Debezium counts each logical message under the address of a Java object."""
    if payload(it.record()).get("op") == "m":
        return it.at("/data_collection_order$") and it.theirs == 1
    return it.at("/data_collections") and "$LogicalDecodingMessageId@" in str(payload(it.their_record))


# MySQL


def _statement(it: Difference) -> str:
    return str(payload(it.record()).get("ddl", ""))


@mysql
def table_changes(it: Difference) -> object:
    """Debezium fills `tableChanges` in a schema change."""
    return it.at("/tableChanges$") and it.ours == []


@mysql
def statements_of_snapshots(it: Difference) -> object:
    """In a snapshot, Debezium also writes `SET`, `USE` and `DROP`, and `CREATE` for databases and for unread tables."""
    if not _statement(it) or not is_in_snapshot(it.record()):
        return False
    reads_all = not {"table.exclude.list", "snapshot.include.collection.list", "snapshot.mode"} & it.script.settings.keys()
    return not it.our_record and not (reads_all and _statement(it).startswith("CREATE TABLE"))


@mysql
def rewritten_statements(it: Difference) -> object:
    """Debezium rewrites `DROP TABLE` and splits `RENAME TABLE`. For these and for a new index, `source.table` differs too."""
    if _statement(it).startswith("RENAME TABLE") and not it.our_record:
        return True
    return re.match("DROP TABLE|RENAME TABLE|CREATE INDEX|ALTER .* RENAME TO", _statement(it)) and it.at("/ddl$|/source/table$")


@mysql
def rows_of_statements(it: Difference) -> object:
    """In a schema change or a `TRUNCATE`, Debezium repeats `source.row` and `source.query` of an earlier row."""
    return (_statement(it) or payload(it.record()).get("op") == "t") and it.at("/source/(row|query)$") and not it.ours


@mysql
def floats_in_snapshots(it: Difference) -> object:
    """In a snapshot, Debezium rounds a `FLOAT` to six digits, and a `DOUBLE(M,D)` to its places."""
    is_rounded = both_are(float, it) and math.isclose(it.theirs, it.ours, rel_tol=1e-5)
    return is_rounded and it.is_of(r"^float|^double\(") and is_in_snapshot(it.record())


@mysql
def year_zero(it: Difference) -> object:
    """Debezium has 1900 or 2000 for the `YEAR` 0."""
    return it.is_of("^year") and it.theirs in (1900, 2000) and it.ours == 0


@mysql
def numbers_in_json(it: Difference) -> object:
    """Debezium writes very large and very small numbers in `JSON` with all their digits, and without `.0`."""
    if it.is_of("^json") and is_named_by("column.truncate.to.2.chars", it):
        return both_are(str, it) and re.fullmatch(r"[-\[\d.e]{4}", it.theirs + it.ours)
    if not (it.is_of("^json") and it.at("/payload/") and both_are(str, it) and re.search(r"\de[-+]|\d{8}\.\d|0\.000", it.ours)):
        return False
    return json.loads(it.theirs, parse_int=float) == json.loads(it.ours, parse_int=float)


@mysql
def zero_timestamps(it: Difference) -> object:
    """If 1970 stands in for a `TIMESTAMP`, Debezium sometimes leaves out the decimal places."""
    return it.is_of("^timestamp") and it.theirs == "1970-01-01T00:00:00Z" == re.sub(r"\.0+", "", str(it.ours))


@mysql
def escapes(it: Difference) -> object:
    """Debezium keeps the escapes of SQL in defaults and in the labels of `ENUM` and `SET`."""

    def plain(text: str) -> str:
        return re.sub(r"[\\']", "", re.sub(r"\\+n", "\n", text))

    return both_are(str, it) and (it.is_of("^enum|^set") or is_default(it)) and plain(it.theirs) == plain(it.ours)


@mysql
def binary_defaults(it: Difference) -> object:
    """Debezium garbles a binary default that is padded or in hexadecimal."""
    return is_default(it) and it.is_of("^binary.*DEFAULT|^varbinary.*DEFAULT 0x") and re.match("YQ|61", str(it.ours))


@mysql
def rounded_defaults(it: Difference) -> object:
    """Debezium does not round a default to the precision of its column."""
    if not is_default(it):
        return False
    if it.is_of("^timestamp") and both_are(str, it):
        # Up to the minutes, and then the seconds.
        return it.theirs[:17] == it.ours[:17] and abs(float(it.theirs[17:-1]) - float(it.ours[17:-1])) <= 0.5
    return it.is_of("^time|^datetime") and both_are(int, it) and abs(it.theirs - it.ours) <= 500_000


@mysql
def columns_of_truncates(it: Difference) -> object:
    """If it reads a `TRUNCATE` late, Debezium gives its schema the columns that the table had when it was truncated."""
    is_behind = it.script.rounds[it.record()["round"]].state is not State.READING
    return is_behind and payload(it.record()).get("op") == "t" and it.at("^/value/schema/fields/(before|after)/")


@mysql
def large_defaults(it: Difference) -> object:
    """Debezium can round the default of a `BIGINT` to a double, and caps it at 2^63 - 1."""
    if not (it.is_of("^bigint") and is_default(it) and both_are(int, it)):
        return False
    declared = it.ours % 2**64 if it.is_of("unsigned") else it.ours
    return it.is_of(f"DEFAULT '?{declared}") and it.theirs == min(int(float(declared)), 2**63 - 1)


@mysql
def booleans(it: Difference) -> object:
    """Debezium makes a `BOOLEAN` that is declared after its snapshot a `boolean` instead of an `int8`, so 5 equals 1."""
    event = payload(it.record())
    if not it.their_record and event.get("op") == "u" and "skip.messages.without.change" in it.script.settings:
        changes = [[value, event["after"][name]] for name, value in event["before"].items() if value != event["after"][name]]
        return changes and all(change in ([1, 5], [5, 1]) for change in changes)

    if not it.is_of("^bool"):
        return False
    return (it.theirs, it.ours) == ("boolean", "int8") or (isinstance(it.ours, int) and it.theirs is bool(it.ours))


@mysql
def reals(it: Difference) -> object:
    """Debezium makes a `REAL` that is declared after its snapshot a `float32`, although it holds a `DOUBLE`."""
    return it.is_of("^real") and (it.theirs, it.ours) == ("float", "double")


@mysql
def character_sets(it: Difference) -> object:
    """Debezium decodes the log with Java's character sets, which gives other text for `hp8`, `swe7`, `ujis` and more."""
    if not (it.at("/payload/") and both_are(str, it) and it.is_of("(charset|character set|collate) (?!utf8|latin1)")):
        return False
    # Milena's text must be what the script has written. Its end may be cut off by CHAR or by a setting.
    return not it.ours.isascii() and it.script.literal(it.ours)[:-1] in it.script.text()


@mysql
def times_of_transactions(it: Difference) -> object:
    """Without GTIDs, Debezium takes `ts_ms` for the begin and end of a transaction from a neighbouring event."""
    return "status" in payload(it.record()) and it.at("/payload/ts_ms$") and abs(it.theirs - it.ours) < 60_000
