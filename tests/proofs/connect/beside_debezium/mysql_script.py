"""The types and statements that only MySQL has."""

from collections.abc import Callable

from .script import Column, Script, Table, Type
from .values import ALPHABET

SETTINGS = {
    "time.precision.mode": ["connect"],
    "bigint.unsigned.handling.mode": ["precise"],
    "include.query": ["true"],
    "include.schema.changes": ["false"],
}
# Without a strict mode, the server takes dates of zeros.
SESSION = "SET sql_mode = '', time_zone = '+00:00', binlog_rows_query_log_events = ON;"

INTEGER_BITS = {"tinyint": 8, "tinyint(1)": 8, "smallint": 16, "mediumint": 24, "int": 32, "integer(5)": 32, "bigint": 64}
# A column without a character set gets one of these from its table or database. All have the characters of the first.
INHERITED_SETS = ["latin1", "utf8mb3", "utf8mb4"]
POINT = "ST_GeomFromText('POINT(1.5 -2)')"
LINE = "ST_GeomFromText('LINESTRING(0 0, 1 1)', 4326)"
SHAPES = {
    "geometry": [POINT, LINE],
    "point": [POINT],
    "linestring": [LINE],
    "polygon": ["ST_GeomFromText('POLYGON((0 0, 1 1, 2 0, 0 0))')"],
    "geometrycollection": ["ST_GeomFromText('GEOMETRYCOLLECTION(POINT(1 1))')"],
}
OPAQUE_JSON = "JSON_ARRAY(1.50, DATE '2024-02-29', TIME '01:02:03.5', TIMESTAMP '2024-02-29 01:02:03.25', x'cafe', ~0)"


def no_default() -> None:
    return None


class MySqlScript(Script):
    """`alphabets` has, for each character set, the characters of ALPHABET that it holds."""

    def __init__(self, seed: int, alphabets: dict[str, str]) -> None:
        super().__init__(seed, SETTINGS)
        self.alphabets = alphabets
        self.emit(f"ALTER DATABASE {self.name} CHARACTER SET {self.draw.choice(INHERITED_SETS)}")
        self.generate()

    def quoted(self, name: str) -> str:
        return name if name.isalnum() and self.draw.chance(0.5) else f"`{name}`"

    def literal(self, text: str) -> str:
        return "'" + text.replace("\\", "\\\\").replace("'", "''") + "'"

    def new_type(self) -> Type:
        families = [self._integer, self._fraction, self._temporal, self._text, self._labels, self._bytes, self._structured]
        [family] = self.draw.choices(families, weights=[3, 2, 4, 5, 2, 2, 2])
        return family()

    def _integer(self) -> Type:
        draw = self.draw
        if draw.chance(0.1):
            return Type(draw.choice(["bool", "boolean"]), lambda: draw.choice(["TRUE", "FALSE", "1", "5"]))

        name, bits = draw.choice(list(INTEGER_BITS.items()))
        sign = draw.choice(["", "", " signed", " unsigned", " unsigned", " unsigned zerofill"])
        quote = draw.choice(["", "'"])
        return Type(name + sign, lambda: f"{quote}{draw.whole(bits, 'unsigned' not in sign)}{quote}", fits_key=True)

    def _fraction(self) -> Type:
        draw = self.draw
        precision = draw.randint(1, 65)
        scale = draw.randint(0, min(precision, 30))
        exact = draw.choice(["decimal", "numeric", "dec", "fixed"])
        if draw.chance(0.4):
            return Type(f"{exact}({precision},{scale})", lambda: draw.decimal(precision, scale), fits_key=True)

        types = [
            Type(draw.choice([exact, f"{exact}(12)"]), lambda: draw.decimal(10, 1)),
            Type(f"{exact}(9,2) unsigned", lambda: draw.decimal(9, 3).lstrip("-")),
            Type(draw.choice(["float", "float(10)"]), lambda: draw.real(25)),
            Type(draw.choice(["float(7,3)", "double(12,3)"]), lambda: draw.decimal(6, 3)),
            Type(draw.choice(["double", "double precision", "float(30)", "real"]), lambda: draw.real(30)),
        ]
        return draw.choice(types)

    def _temporal(self) -> Type:
        draw = self.draw
        places = draw.choice(["", f"({draw.randint(0, 6)})"])

        def or_zero(text: str) -> str:
            # If nulls are kept, Debezium fails on zeros in a required column with a default.
            may_be_zero = "value.converter.replace.null.with.default" in self.settings
            return "'0000-00-00'" if may_be_zero and draw.chance(0.1) else f"'{text}'"

        def time() -> str:
            # Connect's own type holds only the times of a day.
            if "time.precision.mode" in self.settings or draw.chance(0.5):
                return f"'{draw.time()}'"
            return f"'{draw.choice(['', '-'])}{draw.time(draw.choice([1, 838]))}'"

        def moment(name: str, first_year: int, last_year: int) -> Type:
            def value() -> str:
                return or_zero(f"{draw.date(first_year, last_year)} {draw.time()}")

            now = f"CURRENT_TIMESTAMP{places}"
            defaults = [now, f"{now} ON UPDATE {now}", f"NOW{places or '()'}", "'2001-02-03'", value(), value()]
            return Type(name + places, value, lambda: draw.choice(defaults), fits_key=True)

        types = [
            Type("year", lambda: str(draw.choice([0, 69, 70, *draw.sample(range(1901, 2156), 9)]))),
            Type("date", lambda: or_zero(draw.date(1000)), fits_key=True),
            Type(f"time{places}", time, fits_key=True),
            moment("datetime", 1000, 9999),
            moment("timestamp", 1971, 2037),
        ]
        return draw.choice(types)

    def _character_set(self) -> tuple[str, str]:
        """The clause of a column, and the characters that the column holds."""
        if self.draw.chance(0.3):
            return self.draw.choice(["", "", " binary"]), self.alphabets[INHERITED_SETS[0]]

        name = self.draw.choice(INHERITED_SETS if self.draw.chance(0.4) else list(self.alphabets))
        clauses = [f" character set {name}", f" charset {name} collate {name}_bin", f" collate {name}_bin"]
        return self.draw.choice(clauses), self.alphabets[name]

    def _texts(self, most: int, alphabet: str) -> Callable[[], str]:
        return lambda: self.literal(self.draw.text(most, alphabet))

    def _text(self) -> Type:
        draw = self.draw
        if draw.chance(0.05):
            national = draw.choice(["nchar(9)", "nvarchar(9)", "national varchar(9)"])
            return Type(national, self._texts(9, self.alphabets["utf8mb3"]))

        clause, alphabet = self._character_set()
        if draw.chance(0.3):
            name = draw.choice(["tinytext", "text", "text(70)", "mediumtext", "longtext", "long varchar"])
            return Type(name + clause, self._texts(60, alphabet), no_default)

        length = draw.choice([1, 9, 30, 64, 255])
        name = draw.choice(["char", "varchar", "varchar", "character varying"])
        # The catalog keeps defaults in utf8mb3.
        default = self._texts(min(length, 6), alphabet.replace(ALPHABET[-1], ""))
        return Type(f"{name}({length}){clause}", self._texts(length, alphabet), default, fits_key=length < 64)

    def _labels(self) -> Type:
        draw = self.draw
        clause, alphabet = self._character_set()
        # Debezium fails on `enum(…) binary`.
        clause = clause.removesuffix(" binary")
        name = draw.choice(["enum", "set"])
        # The catalog shows an emoji as a question mark, so both need binlog_row_metadata=FULL.
        left_out = ALPHABET[-1] + "?" + ("," if name == "set" else "")
        alphabet = "".join(character for character in alphabet if character not in left_out)

        count = draw.choice([1, 3, 3, 3, 9, 64 if name == "set" else 260])
        labels = [f"{draw.text(2, alphabet) if number < 3 else ''}v{number}" for number in range(count)]

        def value() -> str:
            if name == "enum":
                return self.literal(draw.choice(labels))
            return self.literal(",".join(label for label in labels if draw.chance(0.4)))

        return Type(f"{name}({','.join(map(self.literal, labels))}){clause}", value)

    def _bytes(self) -> Type:
        draw = self.draw
        length = draw.choice([1, 8, 64, draw.randint(1, 64)])

        def value() -> str:
            return f"x'{draw.hex(length)}'"

        types = [
            Type(f"bit({length})", lambda: f"b'{draw.bits(length)}'"),
            Type(f"binary({length})", value, lambda: draw.choice(["'a'", "0x61"]), fits_key=True),
            Type(f"varbinary({length})", value, lambda: draw.choice(["'a'", "''", "0x61"]), fits_key=True),
            Type(draw.choice(["tinyblob", "blob", "blob(300)", "mediumblob", "longblob"]), value, no_default),
        ]
        return draw.choice(types)

    def _structured(self) -> Type:
        draw = self.draw
        if draw.chance(0.3):
            name, shapes = draw.choice(list(SHAPES.items()))
            return Type(name, lambda: draw.choice(shapes), no_default)
        return Type("json", lambda: OPAQUE_JSON if draw.chance(0.1) else self.literal(draw.json()), lambda: "(JSON_ARRAY())")

    def create(self, table: Table, definitions: list[str]) -> None:
        if self.draw.chance(0.2):
            number = next(self.numbers)
            sql = self.draw.choice(["int AS (1 + 2) STORED", "int AS (3) VIRTUAL", "int DEFAULT 4 INVISIBLE", "int DEFAULT (2 * 3)"])
            self.declarations[number].append(sql)
            definitions.append(f"c{number} {sql} COMMENT 'not null, default 1'")
        if self.draw.chance(0.85):
            definitions.append(self._key(table))

        options = self.draw.choice(["", "ENGINE=InnoDB", f"DEFAULT CHARSET={self.draw.choice(INHERITED_SETS)}"])
        self.emit(f"CREATE TABLE {table.name} ({', '.join(definitions)}) {options}")

    def create_like(self, table: Table, original: Table) -> None:
        self.emit(f"CREATE TABLE {table.name} LIKE {original.name}")

    def _key(self, table: Table) -> str:
        # Debezium keeps a dropped unique index as the key, until the table gets a primary key.
        if self.draw.chance(0.8) or table.constraint not in (None, "PRIMARY KEY"):
            table.constraint = "PRIMARY KEY"
            return f"PRIMARY KEY ({self.new_key(table)})"

        table.constraint = f"KEY key{next(self.numbers)}"
        return f"UNIQUE {table.constraint} ({self.new_key(table)})"

    def _place(self, table: Table) -> str:
        return self.draw.choice(["", "FIRST", f"AFTER {table.id.name}"])

    def redefine(self, table: Table, column: Column, fill: str | None = None) -> None:
        if fill:
            self.emit(f"UPDATE {table.name} SET {column.name} = {fill}")
        verb = self.draw.choice(["MODIFY", "MODIFY COLUMN", f"CHANGE {column.name}"])
        self.emit(f"ALTER TABLE {table.name} {verb} {self.declare(column)} {self._place(table)}")

    def own_table_change(self, table: Table) -> None:
        alter = f"ALTER TABLE {self.name}.{table.name}"
        match self.draw.randrange(8):
            case 0:
                drop = f"DROP {table.constraint}, " if table.constraint else ""
                self.emit(f"{alter} {drop}ADD {self._key(table)}")
            case 1:
                columns = [self.new_column(may_be_required=False) for _ in range(2)]
                table.columns += columns
                self.emit(f"{alter} " + ", ".join(f"ADD {self.declare(column)} {self._place(table)}" for column in columns))
            case 2:
                column = self.draw.choice(table.columns)
                if column.type.default is None:
                    column.default = self.new_default(column.type)
                    self.declare(column)
                    action = f"SET DEFAULT {column.default}" if column.default else "DROP DEFAULT"
                    self.emit(f"{alter} ALTER COLUMN {column.name} {action}")
            case 3:
                self.emit(f"{alter} DEFAULT CHARACTER SET {self.draw.choice(INHERITED_SETS)}")
            # The server may refuse to convert labels that are not ASCII.
            case 4 if all(column.type.sql.isascii() for column in table.columns):
                self.emit(f"{alter} CONVERT TO CHARACTER SET utf8mb4 COLLATE utf8mb4_bin")
            case 5 if "table.exclude.list" not in self.settings:
                # Tools for online migrations swap tables like this.
                first, second = self.draw.sample(self.tables, 2)
                self.emit(f"RENAME TABLE {first.name} TO swapped, {second.name} TO {first.name}, swapped TO {second.name}")
                first.name, second.name = second.name, first.name
            case 6:
                self.emit(f"CREATE INDEX index{next(self.numbers)} ON {table.name} ({table.id.name})")
            case _:
                self.emit("FLUSH BINARY LOGS")

    def own_row_change(self, table: Table) -> None:
        # With any other key, this would repeat an id.
        if table.key == [table.id]:
            self.emit(f"REPLACE INTO {table.name} ({self.names(table)}) VALUES {self.row(table, table.rows[0])}")
