"""DuckDB, as an independent reader of Parquet files."""

import csv
import io

from . import programs
from .lab import run


def query(sql: str) -> list[list[str]]:
    """The rows as text, in which a null is `NULL`."""
    command = [str(programs.duckdb()), "-csv", "-noheader", "-nullvalue", "NULL", "-c", f"SET autoinstall_known_extensions = false; {sql}"]
    return list(csv.reader(io.StringIO(run(["env", "TZ=UTC", *command]))))
