"""The types and statements that only Postgres has."""

import uuid
from collections.abc import Callable

from proofs.connect import changes

from .script import Column, Script, Table, Type
from .values import ALPHABET

SETTINGS = {
    "time.precision.mode": ["adaptive_time_microseconds", "connect", "isostring", "microseconds", "nanoseconds"],
    "interval.handling.mode": ["string"],
    "hstore.handling.mode": ["map"],
    "include.unknown.datatypes": ["true"],
    "money.fraction.digits": ["1", "3"],
    "unavailable.value.placeholder": ["gone", "hex:676f"],
    "message.prefix.exclude.list": ["in.*"],
}
# With the names of Python's codecs.
ENCODINGS = {"UTF8": "utf-8", "LATIN1": "latin-1", "LATIN2": "iso8859-2", "WIN1251": "cp1251", "WIN1252": "cp1252"}
# Defaults that are not literals, by the name of the type.
EXPRESSIONS = {
    "integer": ["1 + 2", "-5", "nextval('counter')", "length('abc')", "'7'::text::int", "'-1'::int * 2", "1.5"],
    "bigint": ["nextval('counter')", "5000000000", "extract(epoch FROM now())"],
    "boolean": ["true", "(1 > 0)", "(NOT false)", "'yes'::text::boolean"],
    "double precision": ["pi()", "1e10", "-0.5"],
    "numeric": ["0", "0.0", "0.123456", "round(0.1)"],
    "text": ["md5('a')", "'a' || 'b'", "current_user", "5", "'now()'"],
    "uuid": ["gen_random_uuid()", "md5('a')::uuid"],
    "jsonb": ["jsonb_build_object('a', 1)", "'[]'::json"],
    "date": ["CURRENT_DATE", "now()", "CURRENT_DATE + 1"],
    "time": ["LOCALTIME", "CURRENT_TIME(0)"],
    "timestamp": ["now()", "LOCALTIMESTAMP(3)", "(now() AT TIME ZONE 'utc')", "date '2020-01-02'"],
    "timestamptz": ["CURRENT_TIMESTAMP", "now() + interval '1 day'", "CURRENT_TIMESTAMP + interval '1 day'"],
    "interval": ["make_interval(1)", "2 * interval '1 day'"],
}
# Tables of the columns `a` and `b` that get only inserts.
UNUSUAL_TABLES = {
    "parted": "(a int PRIMARY KEY, b int) PARTITION BY RANGE (a); CREATE TABLE parted_all PARTITION OF parted DEFAULT",
    "parent": "(a int PRIMARY KEY DEFERRABLE, b int)",
    "child": "() INHERITS (parent)",
    "uniques": "(a int CONSTRAINT second UNIQUE, b int CONSTRAINT first UNIQUE)",
    "covered": "(a int, b int, PRIMARY KEY (a) INCLUDE (b))",
    "covered_unique": "(a int, b int, UNIQUE (a) INCLUDE (b))",
    "partly": "(a int, b int); CREATE UNIQUE INDEX ON partly (abs(a)); CREATE UNIQUE INDEX ON partly (b) WHERE a > 9",
    '"other one"."Odd-""Name"': '(a int, b int, "1st" serial PRIMARY KEY)',
}


class PostgresScript(Script):
    def __init__(self, seed: int) -> None:
        super().__init__(seed, SETTINGS)
        self.encoding = "UTF8" if self.draw.chance(0.6) else self.draw.choice(list(ENCODINGS))
        self.alphabet = self._encodable(ALPHABET)

        if self.draw.chance(0.25):
            self.settings["snapshot.select.statement.overrides"] = "public.uniques"
            self.settings["snapshot.select.statement.overrides.public.uniques"] = "SELECT * FROM uniques WHERE a < 0"

        zone = self.draw.choice(["UTC", "Europe/Prague", "America/St_Johns"])
        self.emit(f"ALTER DATABASE {self.name} SET timezone = '{zone}'")
        self.emit(changes.TABLES.split("CREATE TABLE")[0])
        self.emit("CREATE SEQUENCE counter")
        self.emit("CREATE PUBLICATION dbz_publication FOR ALL TABLES")
        self.emit('CREATE SCHEMA "other one"')
        for name, definition in UNUSUAL_TABLES.items():
            self.emit(f"CREATE TABLE {name} {definition}")
            self.emit(f"INSERT INTO {name} VALUES (0, 0), (-1, -1)")
        self.generate()

    def quoted(self, name: str) -> str:
        return f'"{name}"'

    def literal(self, text: str) -> str:
        return "'" + text.replace("'", "''") + "'"

    def _encodable(self, text: str) -> str:
        codec = ENCODINGS[self.encoding]
        return text.encode(codec, errors="ignore").decode(codec)

    def new_type(self) -> Type:
        draw = self.draw
        if draw.chance(0.3):
            listed, *corners = draw.choice(changes.TYPES)
            return Type(listed, lambda: self.literal(self._encodable(draw.choice(corners))))
        if draw.chance(0.05):
            return self._large_type()

        sql, text = self._scalar()

        def value() -> str:
            return self.literal(str(text()))

        def default() -> str:
            expressions = EXPRESSIONS.get(sql.split("(")[0])
            return draw.choice(expressions) if expressions and draw.chance(0.4) else value()

        def array() -> str:
            # Debezium fails on a null in an array of enums.
            items = ["NULL" if draw.chance(0.1) and "enum" not in sql else value() for _ in range(draw.randrange(4))]
            return f"ARRAY[{', '.join(items)}]::{sql}[]"

        # Debezium fails on arrays of bits, or writes null.
        if draw.chance(0.15) and "bit" not in sql:
            return Type(f"{sql}[]", array)
        if draw.chance(0.08):
            domain = self.quoted(f"domain{next(self.numbers)}")
            self.emit(f"CREATE DOMAIN {domain} AS {sql}")
            return Type(f"{domain} /* {sql} */", value)
        return Type(sql, value, default, fits_key=sql not in ("json", "point"))

    def _scalar(self) -> tuple[str, Callable[[], object]]:
        draw = self.draw
        length = draw.choice([1, 2, 8, 9, draw.randint(1, 70)])
        scale = draw.randint(0, length)
        places = draw.choice(["", f"({draw.randint(0, 6)})"])

        def text() -> str:
            return draw.text(length, self.alphabet)

        def zone() -> str:
            return draw.choice(["+00", "+02", "-03:30", "+14"])

        def interval() -> str:
            return f"{draw.whole(8)} months {draw.whole(12):+} days {draw.choice('+-')}{draw.time(200)}"

        def hstore() -> str:
            plain = self.alphabet.replace("\\", "").replace('"', "")
            return ",".join(f'"{draw.text(4, plain)}"=>"{draw.text(4, plain)}"' for _ in range(draw.randrange(16)))

        if draw.chance(0.05):
            name = f"enum{next(self.numbers)}"
            labels = [f"{letter}{draw.text(3, self.alphabet)}" for letter in "zam"]
            self.emit(f"CREATE TYPE {name} AS ENUM ({', '.join(map(self.literal, labels))})")
            return name, lambda: draw.choice(labels)

        types: dict[str, Callable[[], object]] = {
            "boolean": lambda: draw.choice("tf"),
            "smallint": lambda: draw.whole(16),
            "integer": lambda: draw.whole(32),
            "bigint": lambda: draw.whole(64),
            "real": lambda: draw.real(25),
            "double precision": lambda: draw.real(290),
            "numeric": lambda: draw.decimal(length, scale),
            f"numeric({length},{scale})": lambda: draw.decimal(length, scale),
            "numeric(9,-2)": lambda: draw.whole(32),
            "money": lambda: draw.decimal(18, 2),
            "text": text,
            f"varchar({length})": text,
            f"char({length})": text,
            "bytea": lambda: f"\\x{draw.hex(length)}",
            f"bit({length})": lambda: draw.bits(length),
            f"varbit({length})": lambda: draw.bits(draw.randint(1, length)),
            "date": draw.date,
            f"time{places}": draw.time,
            f"timetz{places}": lambda: draw.time() + zone(),
            f"timestamp{places}": lambda: f"{draw.date()} {draw.time()}",
            f"timestamptz{places}": lambda: f"{draw.date()} {draw.time()}{zone()}",
            f"interval{places}": interval,
            "uuid": lambda: uuid.UUID(int=draw.getrandbits(128)),
            "json": lambda: draw.json(self.alphabet),
            "jsonb": lambda: draw.json(self.alphabet),
            "hstore": hstore,
            "point": lambda: f"({draw.real(30)},{draw.real(30)})",
        }
        return draw.choice(list(types.items()))

    def _large_type(self) -> Type:
        """Postgres stores these values outside their row, and does not send them with each update."""
        values = {
            "text": changes.LONG,
            "bytea": f"{changes.LONG}::bytea",
            "jsonb": f"to_jsonb({changes.LONG})",
            "text[]": f"ARRAY[{changes.LONG}]",
            "hstore": f"hstore('k', {changes.LONG})",
            "integer[]": "(SELECT array_agg(hashtext(n::text)) FROM generate_series(1, 600) n)",
        }
        sql, value = self.draw.choice(list(values.items()))
        function = f"large{next(self.numbers)}()"
        self.emit(f"CREATE FUNCTION {function} RETURNS {sql} LANGUAGE sql AS $$ SELECT {value} $$")
        return Type(f"{sql} /* large */", lambda: function, lambda: None)

    def create(self, table: Table, definitions: list[str]) -> None:
        if self.draw.chance(0.2):
            number = next(self.numbers)
            sql = self.draw.choice(["int DEFAULT nextval('counter')", "int GENERATED BY DEFAULT AS IDENTITY", "bigint GENERATED ALWAYS AS IDENTITY"])
            self.declarations[number].append(f"{sql} NOT NULL")
            definitions.append(f"c{number} {sql}")

        self.emit(f"CREATE TABLE {table.name} ({', '.join(definitions)})")
        self._add_key(table)

    def create_like(self, table: Table, original: Table) -> None:
        self.emit(f"CREATE TABLE {table.name} (LIKE {original.name} INCLUDING DEFAULTS INCLUDING IDENTITY)")
        self._add_key(table)

    def _add_key(self, table: Table) -> None:
        table.constraint = f"key{next(self.numbers)}"
        index = f"USING INDEX {table.constraint}"
        match self.draw.randrange(6):
            case 0:
                table.key = []
                constraint = "CHECK (true)"
                identity = "FULL"
            case 1:
                constraint = f"UNIQUE ({self.new_key(table)})"
                identity = self.draw.choice(["FULL", index])
            case _:
                constraint = f"PRIMARY KEY ({self.new_key(table)})"
                identity = self.draw.choice(["FULL", "FULL", "DEFAULT", "DEFAULT", index])

        self.emit(f"ALTER TABLE {table.name} ADD CONSTRAINT {table.constraint} {constraint}")
        self.emit(f"ALTER TABLE {table.name} REPLICA IDENTITY {identity}")

    def redefine(self, table: Table, column: Column, fill: str | None = None) -> None:
        self.declare(column)
        alter = f"ALTER TABLE {table.name} ALTER {column.name}"

        self.emit(f"{alter} DROP DEFAULT")
        if fill:
            self.emit(f"{alter} TYPE {column.type.sql} USING {fill}")
        self.emit(f"{alter} {'SET' if column.is_required else 'DROP'} NOT NULL")
        if column.default is not None:
            self.emit(f"{alter} SET DEFAULT {column.default}")

    def own_table_change(self, table: Table) -> None:
        match self.draw.randrange(5):
            case 0:
                self.emit(f"ALTER TABLE {table.name} DROP CONSTRAINT {table.constraint}")
                self._add_key(table)
            case 1:
                self.emit(f"ALTER TYPE mood ADD VALUE 'mood{next(self.numbers)}' BEFORE 'ok'")
            case 2:
                self.emit(f"VACUUM FULL {table.name}")
            case 3:
                self.emit("SELECT pg_logical_emit_message(false, 'outside', 'a transaction')")
            case _:
                self.emit(f"ALTER TABLE {table.name} REPLICA IDENTITY FULL")

    def own_row_change(self, table: Table) -> None:
        if self.draw.chance(0.3):
            self.emit(f"SELECT pg_logical_emit_message(true, 'inside', '\\x{self.draw.hex(9)}'::bytea)")
        elif self.draw.chance(0.7):
            # The rows of a COPY share one position in the log.
            rows = "".join(f"{next(self.numbers)}\t{next(self.numbers)}\n" for _ in range(3))
            self.emit(f"COPY {self.draw.choice(list(UNUSUAL_TABLES))} (a, b) FROM stdin;\n{rows}\\.\n")
        else:
            name = table.id.name
            self.emit(f"UPDATE {table.name} SET {name} = {name} WHERE {name} = {table.rows[0]}")
