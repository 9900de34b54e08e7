"""Runs one measurement on Milena and on Apache Kafka, and prints both results as a table."""

import argparse
import statistics

from proofs.transactions.support import clients, running, servers

__all__ = ["clients", "compare", "compare_servers", "numbers", "parser", "print_table"]


def numbers(text):
    return [int(number) for number in text.split(",")]


def parser(description):
    arguments = argparse.ArgumentParser(description=description, formatter_class=argparse.RawDescriptionHelpFormatter)
    arguments.add_argument("milena", metavar="BINARY")
    arguments.add_argument("--alone", action="store_true", help="leave Apache Kafka out")
    return arguments


def compare(measure, options, properties=()):
    """`measure` gets one running node. Apache Kafka has the heap that its start script gives it."""

    def on_one_node(server, options):
        with running(servers.running(server, 1, ["group.initial.rebalance.delay.ms=0", *properties], "1g")) as cluster:
            yield from measure(cluster, options)

    compare_servers(on_one_node, options)


def compare_servers(measure, options, turns=1):
    """`measure` yields pairs of a title and a number. The table has the median for each title."""
    seen = {"Milena": {}} if options.alone else {"Milena": {}, "Apache Kafka": {}}
    for name, server in turns * list(zip(seen, [options.milena, "kafka"])):
        for title, number in measure(server, options):
            print(f"{name}: {title}: {number:,.3f}", flush=True)
            seen[name].setdefault(title, []).append(number)
    print_table({name: {title: statistics.median(each) for title, each in rows.items()} for name, rows in seen.items()})


def print_table(columns):
    print("\n| | " + " | ".join(columns) + " |\n| --- |" + " ---: |" * len(columns))
    for title in next(iter(columns.values())):
        figures = [column[title] for column in columns.values()]
        digits = 0 if min(figures) >= 50 else 2
        print(f"| {title} | " + " | ".join(f"{figure:,.{digits}f}" for figure in figures) + " |")
