"""Debezium and Milena read what seeds draw. Their records must be equal, apart from the differences in the manual."""

import argparse
import json
import os
import signal
from collections import Counter
from pathlib import Path

from harness.cluster import Cluster
from harness.debezium import Debezium, group
from harness.lab import Lab
from harness.waiting import until
from harness.worker import Worker

from . import intended
from .compare import differences
from .connector import Connector, Record
from .databases import MySqlServer, PostgresServer, Server
from .script import Round, Script, State

DIFFERENCES_SHOWN = 5
# A frozen worker stays in its group.
PATIENT = {"session.timeout.ms": 120_000, "rebalance.timeout.ms": 180_000, "request.timeout.ms": 180_000}


class Tally:
    def __init__(self, database: str) -> None:
        self.database = database
        self.seeds = 0
        self.records = 0
        self.reasons: Counter[str] = Counter()
        self.failed: list[str] = []
        self.cut_short: list[str] = []

    def judge(self, script: Script, theirs: list[Record], ours: list[Record]) -> None:
        self.seeds += 1
        self.records += len(ours)

        unexpected = []
        for difference in differences(script, theirs, ours):
            if reason := intended.reason(self.database, difference):
                self.reasons[reason] += 1
            else:
                unexpected.append(difference)

        print(f"{script.name}: {len(ours)} records, {len(unexpected)} unexpected differences")
        if unexpected:
            self.failed.append(script.name)
            print(*unexpected[:DIFFERENCES_SHOWN], sep="\n")

    def report(self) -> None:
        # This includes the servers and the workers, once they have ended.
        seconds = sum(os.times()[:4])
        print(f"{self.database}: {self.seeds} seeds, {self.records} records, {seconds:.0f} CPU seconds")
        for reason, count in self.reasons.most_common():
            print(f"{count:8}  {reason}")
        print(f"compared only until Debezium failed: {', '.join(self.cut_short) or 'none'}")


def play_round(server: Server, database: str, round: Round, connectors: list[Connector]) -> None:
    for connector in connectors:
        if round.state is State.FROZEN:
            connector.worker.process.send_signal(signal.SIGSTOP)
        elif round.state is State.STOPPED:
            connector.stop()

    server.run(database, round.sql)

    for connector in connectors:
        if round.state is State.FROZEN:
            connector.worker.process.send_signal(signal.SIGCONT)
        elif round.state is State.STOPPED:
            connector.resume()


def play(server: Server, script: Script, workers: list[Worker]) -> list[Connector]:
    """Runs a script with a connector on each worker. If one of them fails, the other goes on alone."""
    server.run(script.name, script.setup)
    connectors = [
        Connector(worker, f"{script.name}-{reader}", server.source(script.name, reader) | script.settings)
        for reader, worker in enumerate(workers)
    ]

    def running() -> list[Connector]:
        return [connector for connector in connectors if not connector.has_failed()]

    until("the snapshots end", lambda: server.readers(script.name) >= len(running()))
    for number, round in enumerate(script.rounds):
        readers = running()
        play_round(server, script.name, round, readers)
        for connector in readers:
            connector.read_round(number)

    for connector in connectors:
        connector.delete()
    server.drop(script.name)
    return connectors


def run_seed(server: Server, seed: int, workers: list[Worker], tally: Tally, keep: Path | None) -> None:
    script = server.create(seed)
    debezium, milena = play(server, script, workers)

    if keep:
        keep.mkdir(parents=True, exist_ok=True)
        (keep / f"{script.name}.sql").write_text(script.text())
        for name, connector in (("debezium", debezium), ("milena", milena)):
            outcome = {"failure": connector.failure, "rounds": connector.rounds, "records": connector.records}
            (keep / f"{script.name}-{name}.json").write_text(json.dumps(outcome))

    if debezium.failure:
        tally.cut_short.append(script.name)
        cause = debezium.failure.split("Caused by: ")[-1].splitlines()[0]
        print(f"{script.name}: Debezium fails in round {debezium.rounds}: {cause}")
    if milena.failure:
        tally.failed.append(script.name)
        print(f"{script.name}: Milena fails in round {milena.rounds}: {milena.failure}")

    rounds = min(debezium.rounds, milena.rounds)
    tally.judge(script, debezium.records_before(rounds), milena.records_before(rounds))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("database", choices=["postgres", "mysql"])
    parser.add_argument("--from", dest="first", type=int, default=0, help="the first seed")
    parser.add_argument("--seeds", type=int, default=10)
    parser.add_argument("--keep", type=Path, help="a folder for the SQL and the records of each seed")
    arguments = parser.parse_args()

    if rules := intended.missing_in_manual(arguments.database):
        raise AssertionError(f"the manual lacks these differences: {', '.join(rules)}")

    tally = Tally(arguments.database)
    try:
        with Lab() as lab:
            cluster = Cluster(lab)
            server = PostgresServer(cluster) if arguments.database == "postgres" else MySqlServer(cluster)
            workers = [Debezium(cluster, {**group("debezium"), **PATIENT}), Worker(cluster, {**group("milena"), **PATIENT})]
            for seed in range(arguments.first, arguments.first + arguments.seeds):
                run_seed(server, seed, workers, tally, arguments.keep)
    finally:
        tally.report()

    assert not tally.failed, f"{', '.join(tally.failed)}"
    if 2 * len(tally.cut_short) > tally.seeds:
        raise AssertionError("Debezium has finished too few seeds for a comparison")


if __name__ == "__main__":
    main()
