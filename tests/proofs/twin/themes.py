"""Which steps meet in a history, and how often each is drawn."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass

from harness.link import Request

from .client import Client
from .steps import (
    acls,
    groups,
    logs,
    offsets,
    patterns,
    pipelines,
    producers,
    queues,
    quotas,
    streams,
    topics,
)

Weights = dict[Callable[..., None], float]


@dataclass
class Theme:
    weights: Weights
    # The state that is compared after each step.
    views: Sequence[Callable[[Client], dict[str, Request]]] = ()
    opening: Sequence[Callable[..., None]] = (topics.begin,)
    # Whether its steps reach beyond the names of their history, so that no other may run at the same time.
    needs_whole_server: bool = False


TOPICS: Weights = {topics.grow: 0.4, topics.recreate: 0.3, topics.create: 0.4, topics.delete: 0.2}
OFFSETS: Weights = {offsets.commit: 3, offsets.committed: 2, offsets.delete_offsets: 1, groups.delete_group: 1}
CLASSIC: Weights = {groups.join: 10, groups.sync: 6, groups.heartbeat: 2, groups.leave: 2}
TRANSACTIONS: Weights = {producers.init: 2, producers.produce: 8, producers.end: 5, producers.resend: 2}

THEMES = {
    "topics": Theme(
        {
            topics.create: 5,
            topics.delete: 2,
            topics.grow: 2,
            topics.configure: 6,
            topics.configure_group: 2,
            topics.metadata: 2,
            topics.page: 1,
            logs.append: 2,
            logs.delete_records: 1,
        }
    ),
    "log": Theme(
        {
            logs.append: 5,
            logs.fetch: 5,
            logs.list_offsets: 6,
            logs.epoch_end: 1,
            logs.delete_records: 2,
            producers.produce: 4,
            producers.end: 2,
            topics.recreate: 0.2,
        },
        views=[logs.view],
    ),
    "sessions": Theme(
        {
            logs.fetch_more: 12,
            logs.append: 3,
            logs.delete_records: 1,
            producers.produce: 2,
            producers.end: 1,
            topics.recreate: 0.5,
            topics.delete: 0.3,
            topics.create: 0.3,
        },
        views=[logs.view],
    ),
    "producers": Theme(
        {
            **TRANSACTIONS,
            producers.add_partitions: 1,
            producers.add_offsets: 1,
            logs.fetch: 1,
            logs.delete_records: 1,
            topics.recreate: 0.2,
        },
        views=[logs.view, producers.view],
    ),
    "offsets": Theme(
        {
            **OFFSETS,
            offsets.txn_commit: 6,
            producers.end: 4,
            producers.init: 1,
            topics.recreate: 0.4,
            topics.delete: 0.2,
        },
        views=[producers.view, groups.view],
    ),
    "classic": Theme({**OFFSETS, **CLASSIC, offsets.txn_commit: 1, producers.end: 1}, views=[groups.view]),
    "consumer": Theme(
        {**OFFSETS, **TOPICS, groups.beat: 16, groups.depart: 2, offsets.txn_commit: 2, producers.end: 1},
        views=[groups.view],
    ),
    "migration": Theme({**OFFSETS, **CLASSIC, groups.beat: 8, groups.depart: 2}, views=[groups.view]),
    "streams": Theme(
        {
            **OFFSETS,
            **TOPICS,
            topics.create: 1,
            streams.streams_beat: 24,
            streams.streams_depart: 2,
            streams.set_standbys: 0.4,
            offsets.txn_commit: 2,
            producers.end: 1,
        },
        views=[streams.view, groups.view],
        opening=[streams.begin_streams],
    ),
    "queue": Theme(
        {logs.append: 4, queues.take: 7, queues.acknowledge: 7, logs.delete_records: 0.2},
        views=[queues.view],
        opening=[queues.begin_queue, logs.append],
    ),
    "kinds": Theme(
        {
            **OFFSETS,
            queues.share_beat: 5,
            queues.move_queue: 3,
            queues.forget_queue: 2,
            groups.join: 1,
            groups.leave: 2,
            groups.beat: 1,
            groups.depart: 2,
            streams.streams_beat: 1,
            streams.streams_depart: 2,
            offsets.txn_commit: 1,
            producers.end: 1,
            topics.recreate: 0.3,
        },
        views=[groups.view, queues.view, streams.view],
        opening=[topics.begin, logs.append],
    ),
    "pipelines": Theme(
        {pipelines.burst: 8, pipelines.offset_burst: 3, producers.end: 1, producers.init: 1, producers.resend: 1},
        views=[logs.view, producers.view, groups.view],
        opening=[topics.begin, logs.append],
    ),
    "patterns": Theme({patterns.subscribe: 9, patterns.reveal: 1}, opening=[patterns.begin_patterns]),
    "acls": Theme(
        {
            **OFFSETS,
            **TOPICS,
            acls.grant: 8,
            acls.revoke: 3,
            acls.inspect: 2,
            topics.metadata: 2,
            topics.page: 1,
            topics.configure: 1,
            topics.configure_group: 0.5,
            logs.append: 1,
            logs.fetch: 2,
            logs.list_offsets: 1,
            logs.epoch_end: 0.5,
            logs.delete_records: 0.5,
            producers.init: 1,
            producers.produce: 3,
            producers.end: 1,
            offsets.txn_commit: 2,
            groups.beat: 2,
            streams.streams_beat: 1,
        },
        views=[acls.view, logs.view, producers.view, groups.view, streams.view],
        opening=[topics.begin, acls.become_guest, acls.grant, acls.grant, acls.grant],
        needs_whole_server=True,
    ),
    "quotas": Theme({quotas.set_quota: 3, quotas.find_quotas: 2}, views=[quotas.view], needs_whole_server=True),
    "crashes": Theme(
        {
            **OFFSETS,
            **TRANSACTIONS,
            offsets.txn_commit: 4,
            groups.beat: 8,
            groups.depart: 1,
            topics.recreate: 0.3,
            topics.crash: 3,
        },
        views=[logs.view, producers.view, groups.view],
        needs_whole_server=True,
    ),
}
