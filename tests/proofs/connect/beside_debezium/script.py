"""What a seed draws: the settings of a connector, tables, and rounds of changes to rows and tables."""

import copy
import enum
import itertools
from abc import ABC, abstractmethod
from collections import defaultdict
from collections.abc import Callable
from dataclasses import dataclass, field

from .values import Draw

ROUNDS = 8
STEPS_IN_A_ROUND = 24

# The values that a key may get instead of its default. The name of a column starts with `c` and its number.
SETTINGS = {
    "value.converter.replace.null.with.default": ["true"],
    "decimal.handling.mode": ["string", "double"],
    "binary.handling.mode": ["hex", "base64", "base64-url-safe"],
    "schema.name.adjustment.mode": ["avro", "avro_unicode"],
    "field.name.adjustment.mode": ["avro", "avro_unicode"],
    "snapshot.mode": ["no_data", "when_needed"],
    "snapshot.include.collection.list": [r".*\.t\d*[0-6](\D.*)?,.*\.zz_end"],
    "skipped.operations": ["none", "none", "c", "u,t", "d"],
    "skip.messages.without.change": ["true"],
    "tombstones.on.delete": ["false"],
    "provide.transaction.metadata": ["true"],
    "extended.headers.enabled": ["false"],
    "heartbeat.interval.ms": ["60000"],
    "topic.delimiter": ["_"],
    "table.exclude.list": [r".*\.t\d*[05]"],
    "column.exclude.list": [r".*\.c\d*[17]"],
    "column.mask.with.3.chars": [r".*\.c\d*[23]"],
    "column.truncate.to.2.chars": [r".*\.c\d*[345]"],
    "message.key.columns": [r".*\.t\d*[2468]:c\d+_id"],
}


class State(enum.Enum):
    """What the connectors do while the statements of a round run."""

    READING = enum.auto()
    FROZEN = enum.auto()
    STOPPED = enum.auto()


@dataclass
class Round:
    state: State
    sql: str


@dataclass
class Type:
    """`value` and `default` draw SQL. Without `default`, any value can be the default."""

    sql: str
    value: Callable[[], str]
    default: Callable[[], str | None] | None = None
    fits_key: bool = False


@dataclass
class Column:
    number: int
    name: str
    type: Type
    is_required: bool
    default: str | None = None


@dataclass
class Table:
    """Names are quoted. `id` tells the rows apart, with or without a key, and is not among `columns`."""

    name: str
    id: Column
    columns: list[Column]
    key: list[Column] = field(default_factory=list)
    # The name under which the key can be dropped.
    constraint: str | None = None
    rows: list[int] = field(default_factory=list)


class Script(ABC):
    """Each round ends by writing its number to the table `zz_end`. A subclass adds the SQL of its database."""

    def __init__(self, seed: int, own_settings: dict[str, list[str]]) -> None:
        self.name = f"seed{seed}"
        self.draw = Draw(seed)
        choices = SETTINGS | own_settings
        self.settings = {key: self.draw.choice(values) for key, values in choices.items() if self.draw.chance(0.25)}

        self.setup = ""
        self.rounds: list[Round] = []
        # All that each column has been, by its number.
        self.declarations: dict[int, list[str]] = defaultdict(list)

        self.tables: list[Table] = []
        self.numbers = itertools.count(1)
        self._statements: list[str] = []

    @abstractmethod
    def quoted(self, name: str) -> str: ...

    @abstractmethod
    def literal(self, text: str) -> str: ...

    @abstractmethod
    def new_type(self) -> Type: ...

    @abstractmethod
    def create(self, table: Table, definitions: list[str]) -> None:
        """Creates the table with these columns, and chooses its key."""

    @abstractmethod
    def create_like(self, table: Table, original: Table) -> None: ...

    @abstractmethod
    def redefine(self, table: Table, column: Column, fill: str | None = None) -> None:
        """Alters the column to what `column` says. `fill` replaces its values, which may no longer fit."""

    @abstractmethod
    def own_table_change(self, table: Table) -> None: ...

    @abstractmethod
    def own_row_change(self, table: Table) -> None: ...

    def generate(self) -> None:
        self.emit("CREATE TABLE zz_end (id int PRIMARY KEY, round int)")
        self.emit("INSERT INTO zz_end VALUES (-1, -1)")
        for _ in range(4):
            table = self.create_table()
            for _ in range(self.draw.randrange(5)):
                self.insert(table)
        self.setup = self._take()

        # No table changes before both snapshots are over.
        self._end_round(State.READING)
        for _ in range(ROUNDS):
            [state] = self.draw.choices(list(State), weights=[4, 3, 1])
            steps = self.draw.choices([self.change_table, self.change_rows], weights=[1, 3], k=STEPS_IN_A_ROUND)
            if state is State.READING:
                # A connector may look a table up when it reads a row. Both must find the same, so tables change first.
                steps.sort(key=lambda step: step == self.change_rows)
            for step in steps:
                step()
            self._end_round(state)

    def text(self) -> str:
        rounds = [f"-- round {number}: {round.state.name}\n{round.sql}" for number, round in enumerate(self.rounds)]
        return "\n".join([f"-- {self.settings}", self.setup, *rounds])

    def emit(self, statement: str) -> None:
        self._statements.append(f"{statement};\n")

    def _take(self) -> str:
        sql = "".join(self._statements)
        self._statements.clear()
        return sql

    def _end_round(self, state: State) -> None:
        number = len(self.rounds)
        if self.settings.get("skipped.operations") == "c":
            self.emit(f"UPDATE zz_end SET round = {number}")
        else:
            self.emit(f"INSERT INTO zz_end VALUES ({number}, {number})")
        self.rounds.append(Round(state, self._take()))

    # Tables

    def new_name(self, start: str) -> str:
        if self.draw.chance(0.8):
            return self.quoted(start)
        return self.quoted(start + self.draw.choice(["Up", " b", "-c", "_d", "$", "§"]))

    def new_default(self, kind: Type) -> str | None:
        return (kind.default or kind.value)() if self.draw.chance(0.5) else None

    def new_column(self, may_be_required: bool = True) -> Column:
        number = next(self.numbers)
        kind = self.new_type()
        default = self.new_default(kind)
        is_required = self.draw.chance(0.3) and (may_be_required or default is not None)
        return Column(number, self.new_name(f"c{number}"), kind, is_required, default)

    def declare(self, column: Column) -> str:
        sql = f"{column.type.sql} {'NOT NULL' if column.is_required else 'NULL'}"
        if column.default is not None:
            sql += f" DEFAULT {column.default}"
        self.declarations[column.number].append(sql)
        return f"{column.name} {sql}"

    def new_key(self, table: Table) -> str:
        others = [column for column in table.columns if column.is_required and column.type.fits_key]
        table.key = [table.id, *others[: self.draw.randrange(3)]]
        self.draw.shuffle(table.key)
        return ", ".join(column.name for column in table.key)

    def create_table(self) -> Table:
        number = next(self.numbers)
        counter = Type(self.draw.choice(["int", "bigint"]), lambda: str(next(self.numbers)))
        row_id = Column(number, f"c{number}_id", counter, is_required=True)
        table = Table(self.new_name(f"t{number}"), row_id, [self.new_column() for _ in range(self.draw.randint(2, 14))])

        definitions = [self.declare(column) for column in [row_id, *table.columns]]
        self.draw.shuffle(definitions)
        self.create(table, definitions)
        self.tables.append(table)
        return table

    def change_table(self) -> None:
        table = self.draw.choice(self.tables)
        match self.draw.randrange(16):
            case 0 | 1:
                self.create_table()
                self.tables.remove(table)
                self.emit(f"DROP TABLE {table.name}")
            case 2:
                twin = copy.deepcopy(table)
                twin.name = self.new_name(f"t{next(self.numbers)}")
                twin.rows = []
                self.create_like(twin, table)
                self.tables.append(twin)
            case 3:
                # A table does not move into or out of `table.exclude.list`.
                if "table.exclude.list" not in self.settings:
                    name = self.new_name(f"t{next(self.numbers)}")
                    self.emit(f"ALTER TABLE {table.name} RENAME TO {name}")
                    table.name = name
            case 4:
                column = self.draw.choice([table.id, *table.columns])
                name = self.new_name(f"c{column.number}_{next(self.numbers)}")
                self.emit(f"ALTER TABLE {table.name} RENAME COLUMN {column.name} TO {name}")
                column.name = name
            case 5 | 6:
                column = self.new_column(may_be_required=False)
                self.emit(f"ALTER TABLE {table.name} ADD COLUMN {self.declare(column)}")
                table.columns.append(column)
            case 7 | 8 | 9 | 10:
                self.own_table_change(table)
            case _:
                column = self.draw.choice(table.columns)
                if column not in table.key:
                    self.change_column(table, column)

    def change_column(self, table: Table, column: Column) -> None:
        match self.draw.randrange(4):
            case 0 if len(table.columns) > 1:
                self.emit(f"ALTER TABLE {table.name} DROP COLUMN {column.name}")
                table.columns.remove(column)
            case 1 if not column.is_required:
                column.type = self.new_type()
                column.default = self.new_default(column.type)
                self.redefine(table, column, fill="NULL")
            case 2:
                column.is_required = not column.is_required
                self.redefine(table, column, fill=column.type.value() if column.is_required else None)
            case _:
                column.default = self.new_default(column.type)
                self.redefine(table, column)

    # Rows

    def cell(self, column: Column) -> str:
        if not column.is_required and self.draw.chance(0.2):
            return "NULL"
        if column.default is not None and self.draw.chance(0.15):
            return "DEFAULT"
        return column.type.value()

    def names(self, table: Table) -> str:
        return ", ".join(column.name for column in [table.id, *table.columns])

    def row(self, table: Table, row_id: int) -> str:
        return f"({row_id}, {', '.join(self.cell(column) for column in table.columns)})"

    def insert(self, table: Table) -> None:
        ids = [next(self.numbers) for _ in range(self.draw.randint(1, 4))]
        table.rows += ids
        rows = ",\n  ".join(self.row(table, row_id) for row_id in ids)
        self.emit(f"INSERT INTO {table.name} ({self.names(table)}) VALUES\n  {rows}")

    def change_rows(self) -> None:
        if self.draw.chance(0.03):
            table = self.draw.choice(self.tables)
            self.emit(f"TRUNCATE TABLE {table.name}")
            table.rows.clear()
            return

        # After a rollback, `Table.rows` may name rows that do not exist. A later change of such a row does nothing.
        self.emit("BEGIN")
        for _ in range(self.draw.randint(1, 3)):
            self._change_rows_of(self.draw.choice(self.tables))
        if self.draw.chance(0.1):
            self.emit("SAVEPOINT undone")
            self._change_rows_of(self.draw.choice(self.tables))
            self.emit("ROLLBACK TO SAVEPOINT undone")
        self.emit("ROLLBACK" if self.draw.chance(0.05) else "COMMIT")

    def _change_rows_of(self, table: Table) -> None:
        if not table.rows or self.draw.chance(0.4):
            self.insert(table)
            return

        row_id = self.draw.choice(table.rows)
        match self.draw.randrange(7):
            case 0 | 1:
                self.emit(f"DELETE FROM {table.name} WHERE {table.id.name} = {row_id}")
                table.rows.remove(row_id)
            case 2:
                new_id = next(self.numbers)
                self.emit(f"UPDATE {table.name} SET {table.id.name} = {new_id} WHERE {table.id.name} = {row_id}")
                table.rows[table.rows.index(row_id)] = new_id
            case 3:
                self.own_row_change(table)
            case _:
                columns = self.draw.sample(table.columns, self.draw.randint(1, min(4, len(table.columns))))
                cells = ", ".join(f"{column.name} = {self.cell(column)}" for column in columns)
                self.emit(f"UPDATE {table.name} SET {cells} WHERE {table.id.name} BETWEEN {row_id} AND {row_id + 1}")
