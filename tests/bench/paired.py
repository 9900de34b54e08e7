"""Runs one measurement on a node of Milena and on a node of Apache Kafka, and prints both results as a table."""

import argparse

from proofs.transactions.support import clients, running, servers

__all__ = ["clients", "compare", "numbers", "parser"]


def numbers(text):
    return [int(number) for number in text.split(",")]


def parser(description):
    arguments = argparse.ArgumentParser(description=description, formatter_class=argparse.RawDescriptionHelpFormatter)
    arguments.add_argument("milena", metavar="BINARY")
    arguments.add_argument("--alone", action="store_true", help="leave Apache Kafka out")
    return arguments


def compare(measure, options, properties=()):
    """`measure` yields pairs of a title and a number. Apache Kafka has the heap that its start script gives it."""
    own = ["group.initial.rebalance.delay.ms=0", *properties]
    rows = {}
    for server in [options.milena] if options.alone else [options.milena, "kafka"]:
        with running(servers.running(server, 1, own, "1g")) as cluster:
            for title, number in measure(cluster, options):
                print(f"  {title}: {number:,.2f}", flush=True)
                rows.setdefault(title, []).append(number)
    if not options.alone:
        print("\n| | Milena | Apache Kafka | ratio |\n| --- | ---: | ---: | ---: |")
        for title, (ours, theirs) in rows.items():
            digits = 0 if min(ours, theirs) >= 50 else 2
            print(f"| {title} | {ours:,.{digits}f} | {theirs:,.{digits}f} | {ours / theirs:.2f} |")
