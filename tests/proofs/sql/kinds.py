"""The statements of ksqlDB's grammar, and the table in src/sql/sql/cases/coverage.md that counts their passing cases."""

import os
import re
import sys

from harness.programs import ROOT

# `…` stands for any text, and `|` separates words of which one stands there
KINDS = """SELECT; PRINT; INSERT INTO … VALUES; INSERT INTO … SELECT; CREATE STREAM … WITH; CREATE TABLE … WITH; CREATE STREAM … AS SELECT;
CREATE TABLE … AS SELECT; CREATE OR REPLACE; ALTER STREAM|TABLE; DROP STREAM; DROP TABLE; CREATE TYPE; DROP TYPE; CREATE SOURCE|SINK CONNECTOR;
DROP CONNECTOR; SHOW|LIST PROPERTIES; SHOW|LIST TOPICS; SHOW|LIST STREAMS; SHOW|LIST TABLES; SHOW|LIST FUNCTIONS; SHOW|LIST CONNECTORS;
SHOW|LIST CONNECTOR PLUGINS; SHOW|LIST TYPES; SHOW|LIST VARIABLES; SHOW|LIST QUERIES; DESCRIBE … EXTENDED; DESCRIBE STREAMS|TABLES;
DESCRIBE FUNCTION; DESCRIBE CONNECTOR; EXPLAIN; TERMINATE; PAUSE; RESUME; SET; UNSET; ALTER SYSTEM; DEFINE; UNDEFINE; RUN SCRIPT; ASSERT TOPIC;
ASSERT SCHEMA; ASSERT VALUES; ASSERT NULL VALUES; ASSERT STREAM; ASSERT TABLE"""


def check_table(scripts):
    """`scripts` have passed. Fails if a kind is not among them, or the table is outdated; SQL_COVERAGE=write updates it."""
    statements = [statement.strip() for script in scripts for statement in script.split(";")]
    table = "| statement | passing cases |\n| --- | --- |\n"
    for kind in map(str.strip, KINDS.split(";")):
        pattern = " ".join(".*" if word == "…" else f"(?:{word})" for word in kind.split())
        count = sum(bool(re.match(pattern + r"\b", statement)) for statement in statements) or sys.exit(f"FAILED: no case has {kind}")
        table += f"| `{kind.replace('|', '/')}` | {count} |\n"
    with open(os.path.join(ROOT, "src/sql/sql/cases/coverage.md"), "r+", encoding="utf-8") as file:
        page = file.read()
        updated = re.sub(r"\| statement \|.*?\n\n", table + "\n", page, count=1, flags=re.S)
        if os.environ.get("SQL_COVERAGE") == "write":
            file.seek(0)
            file.write(updated)
            file.truncate()
        elif table not in page:
            raise AssertionError("src/sql/sql/cases/coverage.md is outdated: run this with SQL_COVERAGE=write")
