"""Compares Milena with Apache Kafka. Exits with 1 if they differ in a way that is not listed."""

import argparse
import os
import random
import shutil
import sys
from collections import Counter

from harness.lab import Lab

from . import moving, recording
from .compare import Comparison
from .history import History, draw, for_each, parse
from .known import FREE, LISTED
from .pair import Pair, are_steady
from .servers import Kafka, Node
from .themes import THEMES

RECORDED_SEEDS = range(6)


def main() -> int:
    parser = _parser()
    options = parser.parse_args()

    variable = "MILENA_SIM" if options.moving else "MILENA"
    program = os.environ.get(variable)
    if program and not shutil.which(program):
        parser.error(f"{variable} names no program: {program}")

    if options.command == "replay":
        return _replay(options)

    try:
        histories = _histories(options)
    except ValueError as error:
        parser.error(str(error))

    with Lab() as first, Lab() as second:
        if options.control:
            pair = Pair(Kafka(first), Kafka(second), FREE)
        else:
            pair = Pair(Kafka(first), Node(second), FREE + LISTED)

        results = []
        for result in for_each(histories, pair.judge):
            results.append(result)
            if result.unlisted:
                print(result, flush=True)
            if result.fleeting:
                print(f"not again: {result.fleeting}", flush=True)
            if result.forgotten:
                print(f"not if Kafka is killed too: {result.forgotten}\n    {result.reached()}", flush=True)
        _summarize(results)

        by_kind = {result.unlisted.kind(): result for result in results if result.unlisted}
        if not options.whole:
            for result in by_kind.values():
                print(f"shrunk: {pair.shrink(result)}", flush=True)

    if by_kind or not are_steady(results):
        return 1
    if options.command == "record":
        recording.save(results)
    return 0


def _replay(options: argparse.Namespace) -> int:
    themes = options.theme or THEMES
    chosen = {line: facts for line, facts in recording.load().items() if parse(line).theme in themes}
    if options.moving:
        chosen = moving.suitable(chosen)
    if not chosen:
        print("no such history is recorded", file=sys.stderr)
        return 2
    if options.list:
        print(*dict.fromkeys(parse(line).theme for line in chosen), sep="\n")
        return 0

    results = []
    with Lab() as lab:
        server = moving.MovingCluster(lab) if options.moving else Node(lab)
        for result in recording.replay(server, chosen):
            if result.unlisted:
                print(result, flush=True)
                return 1
            if result.fleeting:
                print(f"not again: {result.fleeting}", flush=True)
            results.append(result)

    _summarize(results)
    if isinstance(server, moving.MovingCluster):
        print(f"all leaders and coordinators moved {server.moves} times")
        return 0 if are_steady(results) else 1
    return 0


def _parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(prog="tests/run-python -m proofs.twin", description=__doc__)
    parser.set_defaults(control=False, moving=False)
    commands = parser.add_subparsers(dest="command", required=True)

    drawing = commands.add_parser("draw", help="play new histories")
    drawing.add_argument("--theme", action="append", choices=THEMES, help="default: all")
    drawing.add_argument("--seeds", type=int, default=20, help="histories of each theme")
    drawing.add_argument("--first", type=int, default=random.randrange(10**9), help="the first seed; default: any")
    drawing.add_argument("--control", action="store_true", help="compare Kafka with a second Kafka")

    playing = commands.add_parser("play", help="play histories as they were printed")
    playing.add_argument("history", nargs="+")

    commands.add_parser("record", help="renew the recording, unless the servers differ")
    for command in commands.choices.values():
        command.add_argument("--whole", action="store_true", help="do not shrink")

    replaying = commands.add_parser("replay", help="hold Milena to the recording, up to the first difference")
    replaying.add_argument("--theme", action="append", choices=THEMES, help="default: all")
    replaying.add_argument("--moving", action="store_true", help="on three nodes of $MILENA_SIM, whose leaders move")
    replaying.add_argument("--list", action="store_true", help="only print the recorded themes")
    return parser


def _histories(options: argparse.Namespace) -> list[History]:
    if options.command == "play":
        return [parse(line) for line in options.history]
    if options.command == "record":
        return recording.written() + [draw(theme, seed) for theme in THEMES for seed in RECORDED_SEEDS]

    if options.seeds < 1:
        raise ValueError("--seeds must be at least 1")
    print(f"drawing with --first {options.first} --seeds {options.seeds}", flush=True)
    seeds = range(options.first, options.first + options.seeds)
    return [draw(theme, seed) for theme in options.theme or THEMES for seed in seeds]


def _summarize(results: list[Comparison]) -> None:
    met = Counter(what for result in results for what in {known.what for known in result.listed})
    for what, count in met.most_common():
        print(f"{count:6} {what}")

    steps = sum(len(result.history.steps) for result in results)
    compared = sum(len(result.reached().steps) for result in results)
    failed = sum(result.unlisted is not None for result in results)
    fleeting = sum(result.fleeting is not None for result in results)
    print(f"{len(results)} histories, {compared} of their {steps} steps compared")
    print(f"{failed} differ in a way that is not listed; {fleeting} more did so only until they were repeated")
    if forgotten := sum(result.forgotten is not None for result in results):
        print(f"{forgotten} more did so only until Kafka was killed too")


if __name__ == "__main__":
    sys.exit(main())
