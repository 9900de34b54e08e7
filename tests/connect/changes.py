"""The tables, changes and connector settings on which Milena and Debezium are compared."""

import os

# A type, then values as SQL literals without their quotes.
TYPES = [
    ("boolean", "t", "f"),
    ("smallint", "-32768", "32767"),
    ("integer", "-2147483648", "7"),
    ("bigint", "-9223372036854775808", "9223372036854775807"),
    ("oid", "4000000000"),
    ("real", "1.1", "-3.4e38", "NaN", "Infinity"),
    ("double precision", "0.1", "1e-300", "-Infinity", "12345678.9"),
    ("numeric", "123.4500", "-1000", "0.000", "NaN", "123456789012345678901234567890123456789012345.6789", "Infinity"),
    ("numeric(10,2)", "12345678.91", "-1.28", "0", "NaN", "1.28"),
    ("numeric(5)", "12", "-99999"),
    ("numeric(20,10)", "0.0000000001", "0"),
    ("money", "1234.56", "-0.05"),
    ("char(5)", "ab"),
    ("\"char\"", "x"),
    ("name", "a name"),
    ("varchar(20)", "Grüße 🙂", ""),
    ("varchar", "x"),
    ("text", "tab\there\nline \\ \"q\" \\N", ""),
    ("citext", "MiXed"),
    ("bytea", "\\x00ff10fbef", "\\x"),
    ("bit(1)", "1", "0"),
    ("bit(10)", "1000000001", "0000000011", "0000000000"),
    ("varbit(20)", "101", "100000000"),
    ("varbit", "110", "1"),
    ("date", "2024-02-29", "1969-12-31", "0044-03-15 BC", "infinity", "-infinity", "12345-01-01"),
    ("time", "13:14:15.123456", "00:00:00", "24:00:00"),
    ("time(0)", "13:14:15"),
    ("time(3)", "13:14:15.12"),
    ("timetz", "13:14:15.1234+02", "01:00:00+05:30", "24:00:00+00", "23:00:00.5-03"),
    ("timestamp", "2024-02-29 13:14:15.123456", "1969-12-31 23:59:59.5", "infinity", "-infinity", "1800-01-01 00:00:00"),
    ("timestamp(0)", "2024-02-29 13:14:15", "infinity", "-infinity"),
    ("timestamp(3)", "2024-02-29 13:14:15.12", "1969-12-31 23:59:59.999"),
    ("timestamptz", "2024-02-29 13:14:15.1234+02", "2024-01-01 00:00:00+00", "infinity", "-infinity", "0044-03-15 12:00:00+00 BC", "12345-01-01 00:00:00+00"),
    ("timestamptz(0)", "2024-02-29 13:14:15+02"),
    ("timestamptz(3)", "2024-02-29 13:14:15.1-08"),
    ("interval", "1 year 2 mons 3 days 04:05:06.78", "-1 day +02:00:00", "0", "-00:00:01.5", "100 hours", "-14 mons"),
    ("uuid", "a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11"),
    ("json", '{"b": 1,  "a": [null]}'),
    ("jsonb", '{"b": 1,  "a": [null]}'),
    ("xml", "<a>b</a>"),
    ("inet", "192.168.0.1/24", "::1"),
    ("cidr", "10.0.0.0/8"),
    ("macaddr", "08:00:2b:01:02:03"),
    ("macaddr8", "08:00:2b:01:02:03:04:05"),
    ("point", "(1.5,-2)"),
    ("line", "{1,-1,0.5}"),
    ("lseg", "[(0,0),(1,2)]"),
    ("box", "(3,4),(1,2)"),
    ("path", "[(0,0),(1,1),(2,0)]", "((0,0),(1,1),(2,0))"),
    ("polygon", "((0,0),(1,1),(2,0))"),
    ("circle", "<(1,2),3>"),
    ("int4range", "[1,5)", "empty"),
    ("int8range", "[1,)"),
    ("numrange", "(1.5,2.5]"),
    ("daterange", "[2024-01-01,2024-02-01)"),
    ("tsrange", "[2024-01-01 10:00,2024-02-01)"),
    ("tstzrange", "[2024-01-01 10:00+02,2024-02-01 00:00+00)"),
    ("int4multirange", "{[1,2),[5,7)}"),
    ("tsvector", "a fat:2 cat"),
    ("tsquery", "fat & rat"),
    ("pg_lsn", "16/B374D848"),
    ("pg_snapshot", "10:20:10,14"),
    ("jsonpath", "$.a"),
    ("regclass", "pg_class"),
    ("xid", "5"),
    ("tid", "(0,1)"),
    ("hstore", 'key=>value, "a b"=>NULL, z=>"q\\"uote", colour=>red', ""),
    ("ltree", "a.b.c"),
    ("isbn", "978-0-393-04002-9"),
    ("mood", "happy"),
    ("positive", "5"),
    ("price", "1.50"),
    ("pair", '(1,"a b")'),
    ("boolean[]", "{t,f,NULL}"),
    ("smallint[]", "{1,2}"),
    ("integer[]", "{1,NULL,3}", "{}", "[2:3]={5,6}"),
    ("bigint[]", "{9223372036854775807}"),
    ("oid[]", "{1}"),
    ("real[]", "{1.5}"),
    ("double precision[]", "{1.5,-2}"),
    ("numeric[]", "{1.50,200}"),
    ("numeric(6,2)[]", "{1.5,NULL}"),
    ("text[]", '{a,"b c","NULL",NULL,"q\\"\\\\",""}'),
    ("varchar(5)[]", "{a}"),
    ("char(2)[]", "{a}"),
    ("bytea[]", '{"\\\\x01ff"}'),
    ("date[]", "{2024-02-29}"),
    ("time[]", "{13:14:15.123}"),
    ("timetz[]", "{13:14:15+02}"),
    ("timestamp[]", '{"2024-02-29 13:14:15.123456"}'),
    ("timestamp(3)[]", '{"2024-02-29 13:14:15.123"}'),
    ("timestamptz[]", '{"2024-02-29 13:14:15.1234+02"}'),
    ("interval[]", '{"1 day"}'),
    ("money[]", "{1.5}"),
    ("xml[]", "{<a/>}"),
    ("point[]", '{"(1,2)"}'),
    ("uuid[]", "{a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11}"),
    ("json[]", '{"{\\"a\\": 1}"}'),
    ("jsonb[]", '{"{\\"a\\": 1}"}'),
    ("inet[]", "{10.0.0.1}"),
    ("int4range[]", '{"[1,5)"}'),
    ("citext[]", "{aB}"),
    ("ltree[]", "{a.b}"),
    ("hstore[]", '{"a=>b"}'),
    ("mood[]", "{sad,happy}"),
    ("positive[]", "{1}"),
]

# Extensions that Debian's package `postgresql` lacks: EXTENSIONS="postgis vector" adds their types.
EXTENSIONS = os.environ.get("EXTENSIONS", "").split()
if "postgis" in EXTENSIONS:
    TYPES += [("geometry", "POINT(1 2)", "SRID=4326;LINESTRING(0 0,1 1)"), ("geography", "POINT(1 2)")]
if "vector" in EXTENSIONS:
    TYPES += [("vector(2)", "[1.5,-2]"), ("halfvec(2)", "[1.5,-2]")]

DEFAULTS = [
    "serial", "bigint GENERATED ALWAYS AS IDENTITY", "boolean DEFAULT true", "smallint DEFAULT 3", "integer DEFAULT -5",
    "integer NOT NULL DEFAULT 1 + 2", "bigint DEFAULT 9223372036854775807", "real DEFAULT 1.5", "double precision DEFAULT random() * 0",
    "numeric(10,2) NOT NULL DEFAULT 1.5", "numeric DEFAULT 2.5", "money DEFAULT 1", "text NOT NULL DEFAULT 'it''s'", "varchar(5) DEFAULT NULL",
    "text DEFAULT md5('a')", "char(3) DEFAULT 'a'", "uuid DEFAULT gen_random_uuid()", "jsonb DEFAULT '{\"a\": 1}'", "json DEFAULT to_json(1)",
    "date DEFAULT '2024-02-29'", "date DEFAULT CURRENT_DATE", "time DEFAULT '10:11:12'", "timestamp DEFAULT '2024-02-29 10:11:12.5'",
    "timestamp NOT NULL DEFAULT now()", "timestamptz DEFAULT CURRENT_TIMESTAMP", "timestamptz(3) DEFAULT '2024-02-29 10:11:12+02'",
    "timestamp DEFAULT (now() AT TIME ZONE 'utc')", "interval DEFAULT '1 hour'", "mood DEFAULT 'ok'", "bit(1) DEFAULT B'1'", "bit(3) DEFAULT B'101'",
    "bytea DEFAULT '\\x01'", "integer[] DEFAULT '{1}'", "inet DEFAULT '10.0.0.1'", "positive DEFAULT 4", "integer GENERATED ALWAYS AS (id * 2) STORED",
]  # fmt: skip

REQUIRED = [(kind, values[0]) for kind, *values in TYPES if "[]" not in kind or kind == "text[]"]
ROWS = max(len(values) for _, *values in TYPES) + 1


def literal(text):
    return "'" + text.replace("'", "''") + "'"


def typed_rows(first):
    """The last row is all nulls."""
    rows = [[str(first + row)] + [literal(values[row]) if row < len(values) else "NULL" for _, *values in TYPES] for row in range(ROWS)]
    required = ", ".join(literal(value) for _, value in REQUIRED)
    inserts = "".join(f"INSERT INTO types VALUES ({', '.join(row)});\n" for row in rows)
    return f"{inserts}INSERT INTO required VALUES ({first}, {required}); INSERT INTO defaults (id) VALUES ({first});\n"


def columns(kinds):
    return ", ".join(f"c{number} {kind}" for number, kind in enumerate(kinds))


LONG = "(SELECT string_agg(md5(n::text), '') FROM generate_series(1, 100) n)"
TABLES = f"""
{"".join(f"CREATE EXTENSION {name};" for name in ["hstore", "citext", "ltree", "isn", *EXTENSIONS])}
CREATE TYPE mood AS ENUM ('sad', 'ok', 'happy'); CREATE TYPE pair AS (a int, b text);
CREATE DOMAIN positive AS integer CHECK (VALUE > 0); CREATE DOMAIN price AS numeric(8,2);
CREATE TABLE types (id int PRIMARY KEY, {columns(kind for kind, *_ in TYPES)});
CREATE TABLE required (id int PRIMARY KEY, {columns(f"{kind} NOT NULL" for kind, _ in REQUIRED)});
CREATE TABLE defaults (id int PRIMARY KEY, {columns(DEFAULTS)});
CREATE TABLE people (id serial PRIMARY KEY, name text NOT NULL, email text, secret text);
CREATE TABLE whole (a int, b text, note text, PRIMARY KEY (b, a)); ALTER TABLE whole REPLICA IDENTITY FULL;
CREATE TABLE keyless (a int, b text); ALTER TABLE keyless REPLICA IDENTITY FULL;
CREATE TABLE indexed (a int NOT NULL, b text); CREATE UNIQUE INDEX by_a ON indexed (a); ALTER TABLE indexed REPLICA IDENTITY USING INDEX by_a;
CREATE TABLE toast (id int PRIMARY KEY, n int, t text, b bytea, j jsonb, ts text[], ns int[], h hstore);
CREATE TABLE toast_whole (LIKE toast INCLUDING ALL); ALTER TABLE toast_whole REPLICA IDENTITY FULL;
CREATE TABLE parted (id int PRIMARY KEY) PARTITION BY RANGE (id); CREATE TABLE parted_1 PARTITION OF parted FOR VALUES FROM (0) TO (100);
CREATE SCHEMA "other one"; CREATE TABLE "other one"."Odd-""Name" ("the id" int PRIMARY KEY, "1st" text);
CREATE TABLE zz_end (id int PRIMARY KEY);
{typed_rows(0)}
INSERT INTO people (name, email, secret) VALUES ('Ada', 'ada@example.org', 'one'), ('Bo', NULL, NULL), ('Cy', 'cy@example.org', 'three');
INSERT INTO whole VALUES (1, 'x', 'n'); INSERT INTO keyless VALUES (1, 'x'); INSERT INTO indexed VALUES (1, 'x'); INSERT INTO parted VALUES (1);
INSERT INTO "other one"."Odd-""Name" VALUES (1, 'x');
"""

TOAST_ROW = f"""1, 0, {LONG}, {LONG}::bytea, to_jsonb({LONG}), ARRAY[{LONG}],
  (SELECT array_agg(hashtext(n::text)) FROM generate_series(1, 800) n), hstore('k', {LONG})"""

# Both connectors read a table's keys and defaults when they see it, so each step waits until both have caught up.
STEPS = [
    f"""
{typed_rows(100)}
DELETE FROM required WHERE id = 0; DELETE FROM types WHERE id = 0; DELETE FROM defaults WHERE id = 0;
UPDATE people SET email = 'bo@example.org' WHERE id = 2; UPDATE people SET id = 30 WHERE id = 3; DELETE FROM people WHERE id = 1;
BEGIN; INSERT INTO people (name) VALUES ('Di'), ('Ed'); UPDATE whole SET note = 'm'; UPDATE whole SET note = 'm'; UPDATE whole SET a = 2; DELETE FROM whole; COMMIT;
BEGIN; INSERT INTO people (name) VALUES ('never'); ROLLBACK;
UPDATE keyless SET b = 'y'; DELETE FROM keyless; UPDATE indexed SET b = 'y'; UPDATE indexed SET a = 2; DELETE FROM indexed;
COPY keyless FROM stdin;
1\ta
2\tb
\\.
INSERT INTO toast VALUES ({TOAST_ROW}); UPDATE toast SET n = 1; INSERT INTO toast_whole VALUES ({TOAST_ROW}); UPDATE toast_whole SET n = 1;
INSERT INTO parted VALUES (2); INSERT INTO "other one"."Odd-""Name" VALUES (2, 'y'); TRUNCATE keyless, whole;
SELECT pg_logical_emit_message(true, 'inside', 'abc'); SELECT pg_logical_emit_message(false, 'outside', 'def');
""",
    """
ALTER TABLE people ADD COLUMN age int NOT NULL DEFAULT 7, DROP COLUMN email; INSERT INTO people (name) VALUES ('Flo');
CREATE TABLE later (id bigint PRIMARY KEY, m mood); INSERT INTO later VALUES (1, 'ok');
""",
    """
ALTER TABLE people ALTER age TYPE bigint; ALTER TABLE people RENAME name TO nick; UPDATE people SET age = 8 WHERE id = 2;
ALTER TYPE mood ADD VALUE 'elated'; INSERT INTO later VALUES (2, 'elated');
""",
]

TYPED = {"table.include.list": r"public\.(types|required|defaults|toast|zz_end)"}
UNTYPED = {"table.exclude.list": r"public\.(types|required|defaults|toast.*)"}
VARIANTS = {
    "plain": {},
    "strings": {**TYPED, "decimal.handling.mode": "string", "time.precision.mode": "isostring", "binary.handling.mode": "hex",
                "interval.handling.mode": "string", "hstore.handling.mode": "map", "include.unknown.datatypes": "true"},
    "doubles": {**TYPED, "decimal.handling.mode": "double", "time.precision.mode": "connect", "binary.handling.mode": "base64",
                "unavailable.value.placeholder": "gone"},
    "micros": {**TYPED, "time.precision.mode": "microseconds", "binary.handling.mode": "base64-url-safe", "money.fraction.digits": "3"},
    # Debezium fails on a delete with a required column of an unknown type in bytes.
    "nanos": {"table.include.list": "public.types,public.zz_end", "time.precision.mode": "nanoseconds", "include.unknown.datatypes": "true"},
    "adaptive": {**TYPED, "time.precision.mode": "adaptive_time_microseconds", "snapshot.mode": "no_data"},
    "metadata": {**UNTYPED, "provide.transaction.metadata": "true", "skipped.operations": "none", "tombstones.on.delete": "false",
                 "schema.name.adjustment.mode": "avro", "field.name.adjustment.mode": "avro", "heartbeat.interval.ms": "2000"},
    "filters": {**UNTYPED, "column.exclude.list": r".*\.secret", "message.key.columns": r"public.keyless:b;public\.whole:note,a",
                "skipped.operations": "c", "skip.messages.without.change": "true", "topic.delimiter": "_", "message.prefix.exclude.list": "in.*",
                "schema.name.adjustment.mode": "avro_unicode", "field.name.adjustment.mode": "avro_unicode", "extended.headers.enabled": "false"},
    "masks": {**UNTYPED, "column.mask.with.3.chars": "public.people.secret", "column.truncate.to.1.chars": "public.people.name",
              "snapshot.select.statement.overrides": "public.people", "snapshot.include.collection.list": "public.people,public.whole",
              "snapshot.select.statement.overrides.public.people": "SELECT * FROM people WHERE id > 1", "skipped.operations": "u,t"},
}  # fmt: skip
