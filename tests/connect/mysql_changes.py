"""The tables, changes and configurations with which the MySQL source is compared with Debezium."""

POINT = "ST_GeomFromText('POINT(1.5 -2)')"
LINE = "ST_GeomFromText('LINESTRING(0 0, 1 1)', 4326)"
DOCUMENT = r"""'{"b": [1, -2, 70000, 5000000000, 1.5, 1e30, true, null], "a": {"é\\n": "q\\"\\\\/\\u0001"}, "": []}'"""
OPAQUE = """JSON_ARRAY(1.50, DATE '2024-02-29', TIME '01:02:03.5', TIMESTAMP '2024-02-29 01:02:03.25', x'cafe',
    18446744073709551615, 1e-7, 100e0)"""

# The type, a default if it can have one, and values.
TYPES: list[tuple[str, str | None, list[str]]] = [
    ("tinyint", "-5", ["-128", "127"]),
    ("tinyint unsigned", "200", ["0", "255"]),
    ("tinyint(1)", "1", ["0", "5"]),
    ("smallint", "7", ["-32768", "32767"]),
    ("smallint unsigned", "7", ["0", "65535"]),
    ("mediumint", "7", ["-8388608", "8388607", "-1"]),
    ("mediumint unsigned", "7", ["0", "16777215"]),
    ("int", "-7", ["-2147483648", "2147483647"]),
    ("int unsigned", "7", ["0", "4294967295"]),
    ("int(5) unsigned zerofill", "7", ["12"]),
    ("bigint", "7", ["-9223372036854775808", "9223372036854775807"]),
    ("bigint unsigned", "7", ["0", "9223372036854775807"]),
    ("float", "1.5", ["1.1", "-3.4e38", "16777216"]),
    ("float(7,3)", "1.5", ["1234.567"]),
    ("double", "2.25", ["0.1", "-1.7976931348623157e308"]),
    ("decimal(10,2)", "1.5", ["12345678.90", "-0.05", "0"]),
    ("decimal(65,30)", "0", ["-12345678901234567890123456789012345.123456789012345678901234567890", "1e-30"]),
    ("decimal", "3", ["9999999999", "-1"]),
    ("decimal(9,9) unsigned", "0.5", ["0.000000001"]),
    ("bit(1)", "b'1'", ["b'1'", "b'0'"]),
    ("bit(10)", "b'101'", ["b'1000000001'", "b'1'"]),
    ("bit(64)", "b'1'", ["0xfffffffffffffffe", "0"]),
    ("year", "1999", ["1901", "2155", "0"]),
    ("smallint unsigned", None, ["65535"]),
    ("date", "'2000-01-02'", ["'2024-02-29'", "'1000-01-01'", "'9999-12-31'", "'0000-00-00'"]),
    ("time", "'01:02:03'", ["'23:59:59'", "'00:00:00'"]),
    ("time(3)", "'01:02:03.5'", ["'12:00:00.123'"]),
    ("time(6)", "'01:02:03'", ["'12:00:00.000001'"]),
    ("datetime", "'2000-01-02 03:04:05'", ["'2024-02-29 01:02:03'", "'1900-01-01'", "'0000-00-00 00:00:00'"]),
    ("datetime(2)", "CURRENT_TIMESTAMP(2)", ["'1969-12-31 23:59:59.99'"]),
    ("datetime(6)", "'2000-01-02 03:04:05.5'", ["'2024-02-29 01:02:03.000456'", "'2200-12-31 23:59:59.999999'"]),
    ("timestamp", "CURRENT_TIMESTAMP", ["'2024-02-29 01:02:03'", "'2038-01-19 03:14:07'", "'0000-00-00 00:00:00'"]),
    ("timestamp(4)", "'2000-01-02 03:04:05.5'", ["'2024-02-29 01:02:03.12'", "'2024-02-29 01:02:00'"]),
    ("char(5)", "'a'", ["'ab '", "''", "'žluť'"]),
    ("char(255)", "''", ["REPEAT('é', 255)"]),
    ("varchar(20)", "'it''s'", ["'Zoë 😀 '", "''"]),
    ("varchar(300) character set latin1", "'é'", ["'é€'"]),
    ("varchar(9) character set utf8mb3", "'a'", ["'é€'"]),
    ("varchar(9) character set utf16", None, ["'é😀'"]),
    ("varchar(9) character set gbk", None, ["'中文'"]),
    ("varchar(9) character set cp1251", None, ["'да'"]),
    ("varchar(9) collate utf8mb4_bin", "'a'", ["'é'"]),
    ("tinytext", None, ["'a'"]),
    ("text", "('a')", ["REPEAT('ab', 200)"]),
    ("mediumtext", None, ["'é'"]),
    ("longtext", None, ["'a'"]),
    ("binary(4)", "'ab'", ["x'ff01'", "x''"]),
    ("varbinary(9)", "'ab'", ["x'00ff00'"]),
    ("tinyblob", None, ["x'ff'"]),
    ("blob", None, ["x'00fffe'", "x''"]),
    ("mediumblob", None, ["x'ff'"]),
    ("longblob", None, ["x'ff'"]),
    ("enum('a','b c','é')", "'b c'", ["'a'", "'é'"]),
    ("enum('x,y','it''s') character set latin1", None, ["'x,y'", "'it''s'"]),
    ("set('a','b','c')", "'a,b'", ["'a,c'", "''"]),
    ("json", None, [DOCUMENT, "'\"text\"'", "'null'", OPAQUE]),
    ("geometry", None, [POINT, LINE]),
    ("point", None, [POINT]),
    ("linestring", None, [LINE]),
    ("geometrycollection", None, ["ST_GeomFromText('GEOMETRYCOLLECTION(POINT(1 1))')"]),
]
VALUE_ROWS = max(len(values) for _, _, values in TYPES)


def rows(table: str, first: int) -> str:
    """Rows with each value of each type."""
    tuples = []
    for row in range(VALUE_ROWS):
        cells = ", ".join(values[row % len(values)] for _, _, values in TYPES)
        tuples.append(f"({first + row}, {cells})")
    return f"INSERT INTO {table} VALUES {', '.join(tuples)};"


NULLABLE = ", ".join(f"c{number} {kind} NULL" for number, (kind, _, _) in enumerate(TYPES))
REQUIRED = ", ".join(
    f"c{number} {kind} NOT NULL" + (f" DEFAULT {default}" if default else "")
    for number, (kind, default, _) in enumerate(TYPES)
)
SESSION = "USE shop; SET sql_mode = '', time_zone = '+00:00';"
SPANS = "('-838:59:59', '-00:00:01.5', '-00:00:00.000001'), ('838:59:59', '-01:00:00.123', '100:00:00.5')"

TABLES = f"""
CREATE DATABASE shop CHARACTER SET utf8mb4; {SESSION}
CREATE TABLE nullable (id int PRIMARY KEY, {NULLABLE});
CREATE TABLE required (id int PRIMARY KEY, {REQUIRED});
CREATE TABLE people (id int AUTO_INCREMENT PRIMARY KEY, name varchar(20), secret varchar(20), `odd name` int);
CREATE TABLE pairs (a int, b varchar(9), c int, PRIMARY KEY (b, a));
CREATE TABLE keyless (a int);
CREATE TABLE unique_key (a int NOT NULL, b int, UNIQUE KEY (a));
CREATE TABLE spans (a time, b time(3), c time(6));
CREATE TABLE zz_end (id int PRIMARY KEY);
{rows("nullable", 1)} {rows("required", 1)}
INSERT INTO nullable (id) VALUES (9);
INSERT INTO people VALUES (1, 'Ann', 'one', 1), (2, 'Bob', NULL, 2);
INSERT INTO pairs VALUES (1, 'x', 1);
INSERT INTO keyless VALUES (7), (8);
INSERT INTO spans VALUES {SPANS};
"""

# Each step is read to its end before the next one runs.
STEPS = [
    f"""
    {rows("nullable", 11)} {rows("required", 11)}
    INSERT INTO nullable (id) VALUES (19);
    INSERT INTO spans VALUES {SPANS};
    UPDATE nullable SET c0 = 1 WHERE id = 1; DELETE FROM required WHERE id = 2;
    BEGIN;
    INSERT INTO people VALUES (3, 'Cleopatra', 'three', 3), (4, 'Dan', 'four', 4);
    UPDATE people SET secret = 'new' WHERE id < 3;
    UPDATE pairs SET a = 2;
    COMMIT;
    BEGIN; DELETE FROM people; ROLLBACK;
    INSERT INTO keyless VALUES (1); UPDATE keyless SET a = 2; DELETE FROM keyless;
    INSERT INTO unique_key VALUES (1, 1);
    """,
    """
    ALTER TABLE people ADD city varchar(9) NOT NULL DEFAULT 'Brno' AFTER name;
    INSERT INTO people (id, name) VALUES (5, 'Eve');
    CREATE TABLE later (id bigint PRIMARY KEY, note text);
    INSERT INTO later VALUES (1, 'one');
    """,
    """
    ALTER TABLE people DROP `odd name`, MODIFY name text;
    DELETE FROM people WHERE id = 5;
    RENAME TABLE later TO renamed;
    INSERT INTO renamed VALUES (2, 'two');
    TRUNCATE TABLE pairs;
    """,
    "DROP TABLE renamed;",
]

NO_DDL = {"include.schema.changes": "false"}
VARIANTS: dict[str, dict[str, str]] = {
    "plain": {},
    "strings": {
        **NO_DDL,
        "decimal.handling.mode": "string",
        "binary.handling.mode": "hex",
        "bigint.unsigned.handling.mode": "precise",
        "time.precision.mode": "connect",
        "table.exclude.list": "shop.spans",
        "provide.transaction.metadata": "true",
        "skipped.operations": "none",
    },
    "masked": {
        **NO_DDL,
        "decimal.handling.mode": "double",
        "binary.handling.mode": "base64",
        "column.mask.with.4.chars": "shop.people.secret",
        "column.truncate.to.3.chars": "shop.people.name",
        "column.exclude.list": "shop.pairs.c",
        "message.key.columns": "shop.keyless:a",
        "field.name.adjustment.mode": "avro",
        "tombstones.on.delete": "false",
        "include.query": "true",
        "heartbeat.interval.ms": "60000",
    },
}
