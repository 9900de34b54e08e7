//! The table of Kafka 4.4.0's broker keys for listeners, connections and requests.

use crate::key::Check::{Any, AtLeast, Items, NonEmpty, SomeItems};
use crate::key::Default::{Null, Text};
use crate::key::{Key, Kind, key};

/// The keys with type, default and check, in order of names.
pub(super) static KEYS: &[Key] = &[
    key("advertised.listeners", Kind::List, Null, SomeItems).supported(
        "The addresses that clients and other nodes connect to, one for each listener. If not set, \
         those in `listeners`.",
    ),
    key("background.threads", Kind::Int, Text("10"), AtLeast(1)),
    key("connections.max.idle.ms", Kind::Long, Text("600000"), Any)
        .supported("A connection that has been idle for this many milliseconds is closed."),
    key("early.start.listeners", Kind::List, Null, Items),
    key(
        "fetch.max.bytes",
        Kind::Int,
        Text("57671680"),
        AtLeast(1024),
    )
    .supported("The largest number of bytes in one fetch response, whatever the request asks for."),
    key(
        "fetch.purgatory.purge.interval.requests",
        Kind::Int,
        Text("1000"),
        Any,
    ),
    key("inter.broker.listener.name", Kind::Text, Null, NonEmpty).supported(
        "The listener that brokers use among themselves. If not set, it is the only listener, or \
         the one with the name of security.inter.broker.protocol.",
    ),
    key(
        "listener.security.protocol.map",
        Kind::Text,
        Text("SASL_SSL:SASL_SSL,PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT"),
        Any,
    )
    .supported(
        "The security protocol of each listener name: PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL.",
    ),
    key(
        "listeners",
        Kind::List,
        Text("PLAINTEXT://:9092"),
        SomeItems,
    )
    .milena_default("PLAINTEXT://127.0.0.1:9092")
    .supported(
        "The addresses at which this node listens, as NAME://host:port. An empty host means all \
         interfaces. Milena's default is the loopback address, because that listener does not \
         authenticate clients.",
    ),
    key(
        "max.connection.creation.rate",
        Kind::Int,
        Text("2147483647"),
        AtLeast(0),
    )
    .supported(
        "The most new connections per second that this node accepts. Further ones wait. With the \
         prefix `listener.name.NAME.`, the limit of that listener.",
    ),
    key("max.connections", Kind::Int, Text("2147483647"), AtLeast(0)).supported(
        "The most open connections of all listeners for clients and brokers together. With the \
         prefix `listener.name.NAME.`, the limit of that listener. If brokers have their own \
         listener, they can always connect to each other, however many connections clients have.",
    ),
    key(
        "max.connections.per.ip",
        Kind::Int,
        Text("2147483647"),
        AtLeast(0),
    )
    .supported("The most open connections from one IP address."),
    key(
        "max.connections.per.ip.overrides",
        Kind::Text,
        Text(""),
        Any,
    )
    .supported(
        "Other values of max.connections.per.ip for single addresses or hosts, as HOST:NUMBER, \
         separated by commas.",
    ),
    key(
        "max.incremental.fetch.session.cache.slots",
        Kind::Int,
        Text("1000"),
        AtLeast(0),
    )
    .supported("The most incremental fetch sessions that this node keeps (KIP-227)."),
    key(
        "max.request.partition.size.limit",
        Kind::Int,
        Text("2000"),
        AtLeast(1),
    )
    .supported("The most partitions in one response to DescribeTopicPartitions."),
    key("num.io.threads", Kind::Int, Text("8"), AtLeast(1)),
    key("num.network.threads", Kind::Int, Text("3"), AtLeast(1)),
    key("queued.max.request.bytes", Kind::Long, Text("-1"), Any)
        .milena_default("268435456")
        .supported(
            "The most bytes of requests that this node holds in memory. Beyond it, no further \
             requests are read. -1 means no limit in Kafka, and the default in Milena.",
        ),
    key("queued.max.requests", Kind::Int, Text("500"), AtLeast(1)),
    key("request.timeout.ms", Kind::Int, Text("30000"), Any)
        .supported("How long this node waits for a response to its own requests, in milliseconds."),
    key(
        "socket.connection.setup.timeout.max.ms",
        Kind::Long,
        Text("30000"),
        Any,
    ),
    key(
        "socket.connection.setup.timeout.ms",
        Kind::Long,
        Text("10000"),
        Any,
    ),
    key(
        "socket.listen.backlog.size",
        Kind::Int,
        Text("50"),
        AtLeast(1),
    ),
    key(
        "socket.receive.buffer.bytes",
        Kind::Int,
        Text("102400"),
        Any,
    ),
    key(
        "socket.request.max.bytes",
        Kind::Int,
        Text("104857600"),
        AtLeast(1),
    )
    .supported(
        "The largest size of a request, in bytes. A connection that sends a larger one is closed.",
    ),
    key("socket.send.buffer.bytes", Kind::Int, Text("102400"), Any),
];
