"""The types of Postgres with their corner cases, and the settings with which Debezium's values are recorded."""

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

ROWS = max(len(values) for _, *values in TYPES) + 1


def literal(text):
    return "'" + text.replace("'", "''") + "'"


def typed_rows(first):
    """The last row is all nulls."""
    rows = [[str(first + row)] + [literal(values[row]) if row < len(values) else "NULL" for _, *values in TYPES] for row in range(ROWS)]
    return "".join(f"INSERT INTO types VALUES ({', '.join(row)});\n" for row in rows)


def columns(kinds):
    return ", ".join(f"c{number} {kind}" for number, kind in enumerate(kinds))


LONG = "(SELECT string_agg(md5(n::text), '') FROM generate_series(1, 100) n)"
TABLES = f"""
{"".join(f"CREATE EXTENSION {name};" for name in ["hstore", "citext", "ltree", "isn", *EXTENSIONS])}
CREATE TYPE mood AS ENUM ('sad', 'ok', 'happy'); CREATE TYPE pair AS (a int, b text);
CREATE DOMAIN positive AS integer CHECK (VALUE > 0); CREATE DOMAIN price AS numeric(8,2);
CREATE TABLE types (id int PRIMARY KEY, {columns(kind for kind, *_ in TYPES)});
{typed_rows(0)}
"""

VARIANTS = {
    "plain": {},
    "strings": {"decimal.handling.mode": "string", "time.precision.mode": "isostring", "binary.handling.mode": "hex",
                "interval.handling.mode": "string", "hstore.handling.mode": "map", "include.unknown.datatypes": "true"},
    "doubles": {"decimal.handling.mode": "double", "time.precision.mode": "connect", "binary.handling.mode": "base64",
                "unavailable.value.placeholder": "gone"},
    "micros": {"time.precision.mode": "microseconds", "binary.handling.mode": "base64-url-safe", "money.fraction.digits": "3"},
    "nanos": {"time.precision.mode": "nanoseconds", "include.unknown.datatypes": "true"},
}  # fmt: skip
