//! `cargo xtask qualify [SECTION…]`: tests and benchmarks that take too long to run for every
//! change. A section that has passed on this commit is not run again. The output is in
//! `target/qualify`. Each section is a command that can also be run by hand. `--from SEED` before
//! the sections gives the simulator's campaigns other seeds.

use std::fs;
use std::path::Path;
use std::process::{Command, ExitCode, Stdio};
use std::time::Instant;

use crate::criterion;

struct Section {
    name: &'static str,
    shows: &'static str,
    command: &'static [&'static str],
}

/// The number of runs of a benchmark, since the machine may be shared.
const TIMED_RUNS: usize = 3;

impl Section {
    fn is_benchmark(&self) -> bool {
        self.command.starts_with(&["cargo", "bench"])
    }

    fn is_campaign(&self) -> bool {
        self.command.starts_with(&["cargo", "campaign"])
            && self.command.iter().any(|word| word.starts_with("--seeds"))
    }
}

const SECTIONS: &[Section] = &[
    Section {
        name: "kcat",
        shows: "kcat writes and reads a book with every codec, and while the node is killed, with \
                and without idempotence",
        command: &[
            "cargo",
            "test",
            "--profile=campaign",
            "-p",
            "milena",
            "--test",
            "binary",
            "kcat::",
        ],
    },
    Section {
        name: "queue",
        shows: "100,000 jobs with 1,000 keys on one partition are done, each key in order, while \
                workers and the leader are killed",
        command: &[
            "cargo",
            "test",
            "--profile=campaign",
            "--package=milena",
            "--test=queue",
        ],
    },
    Section {
        name: "growth",
        shows: "beside ten times the topics, groups, producers, segments, schemas or connectors, one \
                more request costs about the same, and a restart grows no faster than the state",
        command: &["tests/growth/run"],
    },
    Section {
        name: "console",
        shows: "headless Chromium clicks through every page of the console, also with markup in \
                names, huge records and 10,000 topics",
        command: &["tests/console/run"],
    },
    Section {
        name: "diagnose",
        shows: "`milena explain` and `milena doctor` name the causes of faults made on purpose, \
                and nothing in a healthy cluster",
        command: &["tests/diagnose/faults.py"],
    },
    Section {
        name: "compose",
        shows: "the environment variables of three public Docker Compose files start nodes and \
                serve clients on both listeners",
        command: &["tests/compose/run"],
    },
    Section {
        name: "packages",
        shows: "the archive, the Debian package and the image serve stock clients, also as \
                Testcontainers, Compose and the Helm chart start them",
        command: &["tests/dist/run.py"],
    },
    Section {
        name: "testkit",
        shows: "in empty projects, the wheel and the npm packages give each of 50 tests a broker, \
                and a killed runner leaves no process",
        command: &["tests/dist/testkit.py"],
    },
    Section {
        name: "registry",
        shows: "Confluent's Python client and serialisers work with the registry, beside Milena \
                and beside Apache Kafka",
        command: &["tests/registry/run"],
    },
    Section {
        name: "registry-seeds",
        shows: "registries on failing brokers lose no schema and use no id twice",
        command: &["cargo", "campaign", "registry", "--seeds", "500"],
    },
    Section {
        name: "registry-size",
        shows: "start, time to register and memory of a registry with 10,000 schemas",
        command: &["tests/bench/registry"],
    },
    Section {
        name: "streams-golden",
        shows: "72 topologies with fresh random inputs write the same records as Kafka Streams' \
                TopologyTestDriver, in the same order",
        command: &["tests/streams/golden/run"],
    },
    Section {
        name: "streams-examples",
        shows: "the examples of Streams, queries, standbys, dead letters and resets work against \
                Milena and against Apache Kafka",
        command: &["tests/with-milena", "tests/streams/examples.py"],
    },
    Section {
        name: "streams-kills",
        shows: "an exactly-once aggregation of 10 million records is exact while its instances are \
                killed every few seconds",
        command: &["tests/with-milena", "tests/streams/kills.py"],
    },
    Section {
        name: "streams-seeds",
        shows: "a Streams application gives the test driver's result in 1,000 simulated clusters \
                with failing instances and brokers",
        command: &["cargo", "campaign", "streams", "--seeds", "1000"],
    },
    Section {
        name: "sql-seeds",
        shows: "SQL queries with exactly-once end with the rows of the test driver, while servers \
                and brokers fail",
        command: &[
            "cargo", "campaign", "run", "--focus", "sql", "--seeds", "300", "--floors",
        ],
    },
    Section {
        name: "tiering-seeds",
        shows: "tiered topics lose no record and leave no segment behind, while brokers and the \
                object store fail",
        command: &[
            "cargo", "campaign", "run", "--focus", "tiering", "--seeds", "500", "--floors",
        ],
    },
    Section {
        name: "recovery-seeds",
        shows: "a lost quorum is recovered by commands that crash, and the old one cannot return",
        command: &[
            "cargo", "campaign", "run", "--focus", "recovery", "--seeds", "300", "--floors",
        ],
    },
    Section {
        name: "recovery-features",
        shows: "users, transactions and a mirror go on after two of three nodes are lost",
        command: &["tests/backup/run", "-k", "lost_quorum"],
    },
    Section {
        name: "backup-seeds",
        shows: "a simulated cluster that is destroyed at any moment comes back as of its checkpoint",
        command: &[
            "cargo", "campaign", "run", "--focus", "backup", "--seeds", "300", "--floors",
        ],
    },
    Section {
        name: "backup-disaster",
        shows: "clients, a connector and queries go on after three nodes are restored from MinIO",
        command: &["tests/backup/run", "-k", "disaster"],
    },
    Section {
        name: "backup-kafka",
        shows: "records, groups and settings come back from a backup of Apache Kafka 2.8 and 4.3",
        command: &["tests/backup/run", "-k", "from_kafka"],
    },
    Section {
        name: "backup-cost",
        shows: "rate and memory of a backup and a restore, beside the plain rates of MinIO",
        command: &["tests/backup/run", "-k", "cost"],
    },
    Section {
        name: "mirror-seeds",
        shows: "a mirror loses, changes and skips no record on its way there and back, under \
                faults on two simulated clusters",
        command: &[
            "cargo", "campaign", "run", "--focus", "mirror", "--seeds", "300", "--floors",
        ],
    },
    Section {
        name: "mirror-kafka",
        shows: "a group and a Streams application move from Apache Kafka 2.8 and 4.3 through a \
                mirror, after brokers on both sides were killed",
        command: &["tests/mirror/run", "-k", "from_kafka"],
    },
    Section {
        name: "mirror-cost",
        shows: "rate, CPU and memory of a mirror beside MirrorMaker 2, with 100 and 1,000 \
                partitions",
        command: &["tests/mirror/run", "-k", "cost"],
    },
    Section {
        name: "streams-cost",
        shows: "rate, CPU and memory of a stateful count, and the restore of 1 GB, compared with \
                Kafka Streams",
        command: &["tests/with-milena", "tests/streams/bench.py"],
    },
    Section {
        name: "sql-server",
        shows: "ksqlDB's statements and REST API work, also with a stock client, and a query \
                continues after its server is killed",
        command: &["tests/with-milena", "tests/sql/server.py"],
    },
    Section {
        name: "sql-clients",
        shows: "ksqlDB's command line and Java client, from $KSQL_CLASSPATH, work with the server",
        command: &["tests/with-milena", "tests/sql/clients.py"],
    },
    Section {
        name: "sql-tutorials",
        shows: "five public ksqlDB tutorials in the folder $KSQL_TUTORIALS give their published \
                results",
        command: &["tests/with-milena", "tests/sql/tutorials.py"],
    },
    Section {
        name: "sql-cost",
        shows: "rate, CPU and memory of aggregating 10 million JSON records, compared with DuckDB",
        command: &["tests/with-milena", "tests/sql/bench.py"],
    },
    Section {
        name: "postgres",
        shows: "the Postgres connectors log in, take snapshots, release the log of quiet tables \
                and write all types",
        command: &["tests/connect/postgres.py"],
    },
    Section {
        name: "jdbc",
        shows: "the JDBC source and the sinks for MySQL keep all types, and lose none of 200,000 \
                rows while databases, worker and broker are killed",
        command: &["tests/connect/jdbc.py"],
    },
    Section {
        name: "postgres-faults",
        shows: "Postgres to topics to Postgres stays equal for ten minutes while workers and \
                servers are killed",
        command: &["tests/connect/faults.py"],
    },
    Section {
        name: "postgres-losses",
        shows: "the Postgres source skips nothing after a restore, a failover or a change of its \
                publication",
        command: &["tests/connect/postgres_losses.py"],
    },
    Section {
        name: "postgres-configurations",
        shows: "seven public connector configurations in the folder $DEBEZIUM_EXAMPLES run as they \
                are, apart from addresses",
        command: &["tests/connect/configurations.py"],
    },
    Section {
        name: "debezium",
        shows: "the Postgres source and Debezium continue from each other's offsets; their speed \
                and memory",
        command: &["tests/connect/debezium.py"],
    },
    Section {
        name: "mysql",
        shows: "the MySQL source writes 200,000 rows once while MySQL, worker and broker are \
                killed, and stops at a purged log or a restored server",
        command: &["tests/connect/mysql.py"],
    },
    Section {
        name: "mysql-debezium",
        shows: "the speed and memory of the MySQL source beside Debezium",
        command: &["tests/connect/mysql_debezium.py"],
    },
    Section {
        name: "postgres-events",
        shows: "the Postgres source gives Debezium's records for generated tables and changes",
        command: &["tests/connect/beside_debezium/run", "events", "postgres"],
    },
    Section {
        name: "mysql-events",
        shows: "the MySQL source gives Debezium's records for generated tables and changes",
        command: &["tests/connect/beside_debezium/run", "events", "mysql"],
    },
    Section {
        name: "debezium-takeover",
        shows: "no row is missing after Milena has replaced a running Debezium, on Postgres and on \
                MySQL with and without GTIDs",
        command: &["tests/connect/beside_debezium/run", "takeover"],
    },
    Section {
        name: "search",
        shows: "the OpenSearch sink loses and overwrites nothing after kills and late requests, \
                and reports rejected documents",
        command: &["tests/connect/search.py"],
    },
    Section {
        name: "datagen",
        shows: "Datagen writes each record once after kills; a Java worker runs a class that is \
                not built in",
        command: &["tests/connect/datagen.py"],
    },
    Section {
        name: "s3",
        shows: "the S3 sink writes each record exactly once while MinIO, workers and the broker \
                are killed, and other libraries read its Avro and Parquet",
        command: &["tests/connect/objects.py"],
    },
    Section {
        name: "connect-golden",
        shows: "the recorded answers of converters and transforms are those of Kafka's and \
                Debezium's classes",
        command: &["tests/connect/golden/run"],
    },
    Section {
        name: "verdicts",
        shows: "configuration values are accepted and refused as by Kafka 4.4's own classes",
        command: &["tests/golden/verdicts"],
    },
    Section {
        name: "avro",
        shows: "20,000 generated pairs of Avro schemas get the verdicts and the stored text of \
                Apache Avro for Java",
        command: &["tests/avro/run"],
    },
    Section {
        name: "serializers",
        shows: "Confluent's JavaScript and Go serialisers register, evolve and are refused, and \
                read each other's records",
        command: &["tests/registry/serializers/run.py"],
    },
    Section {
        name: "security-seeds",
        shows: "failing brokers follow every change of users, ACLs and quotas, and throttle no \
                client for ever",
        command: &[
            "cargo",
            "campaign",
            "run",
            "--focus=security",
            "--seeds=500",
            "--floors",
        ],
    },
    Section {
        name: "connect-seeds",
        shows: "Connect workers on failing brokers lose no record, and an exactly-once \
                source repeats none",
        command: &["cargo", "campaign", "connect", "--seeds", "300"],
    },
    Section {
        name: "connect-stock",
        shows: "Connect answers as Apache Kafka's worker does, each continues the other's \
                connectors, and it runs beside Kafka's broker",
        command: &["tests/connect/stock.py"],
    },
    Section {
        name: "seeds",
        shows: "2,000 seeds of one node pass, and reach the expected events often enough",
        command: &["cargo", "campaign", "run", "--seeds", "2000", "--floors"],
    },
    Section {
        name: "cluster-seeds",
        shows: "1,800 seeds of three nodes pass, and reach the expected events often enough",
        command: &[
            "cargo", "campaign", "run", "--nodes", "3", "--seeds", "1800", "--floors",
        ],
    },
    Section {
        name: "sweeps",
        shows: "in the simulator, each disk fault has the effect in its table, log directories \
                fail alone, only dead brokers are fenced, and replicas stay equal",
        command: &[
            "cargo",
            "test",
            "--profile=campaign",
            "--package=milena-sim",
            "--test=sweeps",
        ],
    },
    Section {
        name: "found-plans",
        shows: "every plan that once failed passes, as it was saved and with the journal",
        command: &[
            "cargo",
            "test",
            "--profile=campaign",
            "--package=milena-sim",
            "--test=suite",
            "found::",
        ],
    },
    Section {
        name: "lean-client",
        shows: "the client compiles without TLS, SASL and HTTP",
        command: &[
            "cargo",
            "clippy",
            "--package=milena-client",
            "--no-default-features",
            "--",
            "-Dwarnings",
        ],
    },
    Section {
        name: "lean-binary",
        shows: "the binary compiles without the registry, Connect, Streams and SQL",
        command: &[
            "cargo",
            "clippy",
            "--package=milena",
            "--no-default-features",
            "--",
            "-Dwarnings",
        ],
    },
    Section {
        name: "lean-simulator",
        shows: "the simulator compiles without the companions and its command line",
        command: &[
            "cargo",
            "clippy",
            "--package=milena-sim",
            "--no-default-features",
            "--",
            "-Dwarnings",
        ],
    },
    Section {
        name: "apple",
        shows: "the binary and the simulator compile for a Mac, with all their libraries",
        command: &[
            "tests/apple-target",
            "--package=milena",
            "--package=milena-sim",
        ],
    },
    Section {
        name: "portable",
        shows: "the binary passes its tests with kcat and with stored data on the code that a Mac uses",
        command: &[
            "env",
            "MILENA_PORTABLE=1",
            "cargo",
            "test",
            "--package=milena",
            "--test=binary",
            "--",
            "kcat::",
            "stored_data::",
        ],
    },
    Section {
        name: "served-scenarios",
        shows: "Java, librdkafka, kafkajs and franz-go clients run groups and transactions through \
                each named scenario of a served cluster",
        command: &["tests/served/run"],
    },
    Section {
        name: "applications",
        shows: "`milena-sim test` names nine bugs in Python, and three in Java, Go and Node; the \
                mended programs pass 20 rounds",
        command: &["tests/applications/run"],
    },
    Section {
        name: "outside-crate",
        shows: "a new crate with git dependencies finds the tutorial's bug in `cargo test`, and \
                replays it ten times",
        command: &["tests/outside-crate"],
    },
    Section {
        name: "double-run",
        shows: "two runs of a seed are equal, in one process and in two; planted differences are \
                detected",
        command: &[
            "cargo",
            "test",
            "--profile=campaign",
            "--package=milena-sim",
            "--package=milena-world",
            "--test=suite",
            "--",
            "double_run::",
            "mini_cluster::",
            "double::",
        ],
    },
    Section {
        name: "museum",
        shows: "each planted bug is found within its budget by the expected oracle",
        command: &["cargo", "campaign", "museum"],
    },
    Section {
        name: "mutants",
        shows: "how many of 100 random small bugs the simulator finds, and which marks it reaches",
        command: &["cargo", "sim", "mutants"],
    },
    Section {
        name: "start",
        shows: "time to the first acknowledged record and idle memory, compared with Apache Kafka",
        command: &["tests/bench/start", "--runs", "9"],
    },
    Section {
        name: "failover",
        shows: "seconds without records after a partition's leader is killed, compared with Apache \
                Kafka",
        command: &["tests/bench/failover", "--rounds", "10"],
    },
    Section {
        name: "failover-controller",
        shows: "seconds without an active controller after it is killed, compared with Apache \
                Kafka",
        command: &["tests/bench/failover", "--rounds", "10", "--controller"],
    },
    Section {
        name: "failover-frozen",
        shows: "seconds without records after a partition's leader is frozen, compared with Apache \
                Kafka",
        command: &["tests/bench/failover", "--rounds", "5", "--freeze"],
    },
    Section {
        name: "pauses",
        shows: "seconds without records while a partition's leader is paused for several times, \
                compared with Apache Kafka",
        command: &[
            "tests/bench/failover",
            "--rounds",
            "3",
            "--pauses",
            "1,2,3,4,6,9,12",
        ],
    },
    Section {
        name: "partitions",
        shows: "10,000 partitions on three nodes: creation, memory, idle processor time, and the \
                failover of a third of them, compared with Apache Kafka",
        command: &["tests/bench/partitions"],
    },
    Section {
        name: "many-partitions",
        shows: "up to 50,000 partitions on one node with few open files: time and memory for each, \
                and how soon they are served after SIGKILL",
        command: &["tests/bench/many-partitions"],
    },
    Section {
        name: "hundred-brokers",
        shows: "the load of the active controller with 100 brokers and 200,000 partitions of three \
                replicas, measured with its real code",
        command: &["tests/bench/hundred-brokers"],
    },
    Section {
        name: "speed",
        shows: "records a second, processor time and p99 of nine workloads on one node and on \
                three, compared with a warmed-up Apache Kafka, both with their defaults",
        command: &["tests/with-milena", "tests/bench/speed.py", "--no-fsync"],
    },
    Section {
        name: "roll-and-balance",
        shows: "librdkafka's and Java's producers and groups fail, lose and reorder no record \
                during a rolling restart of three nodes and a balance onto a fourth",
        command: &["tests/with-milena", "tests/groups/roll_and_balance.py"],
    },
    Section {
        name: "groups",
        shows: "groups of Java's, librdkafka's, kafkajs's, franz-go's and Milena's consumers miss \
                no record while members and coordinators are killed; Kafka's group tools answer as \
                on Apache Kafka",
        command: &["tests/groups/run"],
    },
    Section {
        name: "security",
        shows: "all proofs of TLS, SASL, ACLs, quotas and secured services, many beside Apache \
                Kafka",
        command: &["tests/security/run"],
    },
    Section {
        name: "tls-cost",
        shows: "the CPU for producing and fetching a GB over TLS, compared with Apache Kafka",
        command: &["tests/with-milena", "tests/security/bench.py"],
    },
    Section {
        name: "sasl",
        shows: "Java's client, librdkafka and kafkajs work over TLS, mutual TLS, PLAIN, SCRAM, \
                delegation tokens and OAUTHBEARER, and wrong credentials fail as on Apache Kafka",
        command: &["tests/with-milena", "tests/security/journeys.py"],
    },
    Section {
        name: "client-example",
        shows: "the example in the documentation of milena-client writes and reads a record",
        command: &["tests/with-milena", "tests/client-example"],
    },
    Section {
        name: "consumer-protocol",
        shows: "with KIP-848, groups of Java's, librdkafka's, Confluent's Rust and Milena's \
                consumers miss no record while members and coordinators are killed",
        command: &[
            "tests/with-milena",
            "tests/groups/journeys.py",
            "--protocol",
            "consumer",
            "--nodes",
            "3",
        ],
    },
    Section {
        name: "rebalance-pause",
        shows: "seconds for which partitions pause when one of 3 or 300 members joins, leaves or \
                dies, compared with Apache Kafka",
        command: &["tests/with-milena", "tests/bench/rebalance_pause.py"],
    },
    Section {
        name: "streams-groups",
        shows: "kafka-streams-groups answers as on Apache Kafka, and Kafka Streams is exactly \
                right in both group protocols under kills",
        command: &["tests/groups/streams"],
    },
    Section {
        name: "share-groups",
        shows: "kafka-share-groups answers as on Apache Kafka, Java's share consumer gets the right \
                deliveries, and a share group goes on while its nodes change between the servers",
        command: &["tests/groups/share"],
    },
    Section {
        name: "queue-rate",
        shows: "jobs a second, their latency and their CPU time in a share group, compared with \
                Apache Kafka",
        command: &["tests/with-milena", "tests/bench/queue_rate.py"],
    },
    Section {
        name: "group-cost",
        shows: "seconds from a member's crash to a stable group, commits a second, and the cost of \
                5,000 groups, compared with Apache Kafka",
        command: &["tests/with-milena", "tests/bench/group_cost.py"],
    },
    Section {
        name: "transactions",
        shows: "Java's, librdkafka's and franz-go's transactions copy each record once, through \
                aborts, timeouts, fencing and killed brokers",
        command: &["tests/with-milena", "tests/transactions/faults.py"],
    },
    Section {
        name: "transaction-tools",
        shows: "kafka-transactions and kafka-verifiable-producer answer as on Apache Kafka",
        command: &["tests/with-milena", "tests/transactions/compare_tools.py"],
    },
    Section {
        name: "transaction-takeover",
        shows: "groups and open transactions go on while one node, and three, change from Apache \
                Kafka to Milena and back",
        command: &["tests/with-milena", "tests/transactions/takeover.py"],
    },
    Section {
        name: "exactly-once",
        shows: "Kafka Streams and a distributed Connect worker write exactly the right output for \
                ten minutes while brokers are killed",
        command: &["tests/with-milena", "tests/transactions/applications.py"],
    },
    Section {
        name: "transaction-rate",
        shows: "transactions a second and their latency with 1 and 100 producers, compared with \
                Apache Kafka",
        command: &["tests/with-milena", "tests/bench/transaction_rate.py"],
    },
    Section {
        name: "full-disk",
        shows: "a small file system becomes full: the node logs it, keeps serving, and accepts \
                records again when there is space",
        command: &["tests/full-disk"],
    },
    Section {
        name: "monitoring",
        shows: "Prometheus scrapes three loaded nodes and their services: each alert fires for its \
                cause, none fires without one, and every query of the dashboard returns data",
        command: &["tests/with-milena", "tests/monitoring/alerts.py"],
    },
    Section {
        name: "tiering",
        shows: "5 GB through a tiered topic on MinIO while leaders and the store are killed: stock \
                clients read it all, a new replica copies only the local part, a restore is equal",
        command: &["tests/with-milena", "tests/tiering/large.py"],
    },
    Section {
        name: "tiering-slow-link",
        shows: "uploads that share a slow link are not cut off",
        command: &["tests/with-milena", "tests/tiering/slow_link.py"],
    },
    Section {
        name: "tiering-tools",
        shows: "Kafka's tools and classes read the tiered offsets and the remote metadata; wrong \
                keys, a missing bucket and a store that is away are reported, and lose nothing",
        command: &["tests/with-milena", "tests/tiering/tools_and_failures.py"],
    },
    Section {
        name: "tiering-restore",
        shows: "a restored topic on three nodes: new producers, a transaction without its marker, \
                a new leader, and a move to another log directory",
        command: &["tests/with-milena", "tests/tiering/restored_life.py"],
    },
    Section {
        name: "tiering-rates",
        shows: "the rate and memory of 1 and 50 readers that catch up from MinIO, beside plain \
                downloads, and the rate of producers with and without tiering",
        command: &["tests/with-milena", "tests/tiering/rates.py"],
    },
    Section {
        name: "log-speed",
        shows: "append, group commit, read by offset, index search, recovery and open of one log \
                on real files",
        command: &["cargo", "bench", "-p", "milena", "--bench", "log"],
    },
    Section {
        name: "golden",
        shows: "every message of Kafka 4.4 at every version: Java's bytes decode to Java's values, \
                and encode to the same",
        command: &[
            "cargo",
            "test",
            "--profile=campaign",
            "-p",
            "milena-wire",
            "--test",
            "wire",
            "golden::",
        ],
    },
    Section {
        name: "differential",
        shows: "every difference from the kafka-protocol crate is explained in a table",
        command: &[
            "cargo",
            "test",
            "--profile=campaign",
            "--manifest-path",
            "fuzz/Cargo.toml",
            "-p",
            "milena-differential",
            "--",
            "--nocapture",
        ],
    },
    Section {
        name: "mutations",
        shows: "no mutated input makes a decoder panic or allocate beyond its budget, for every \
                message and for batches",
        command: &[
            "cargo",
            "test",
            "--profile=campaign",
            "-p",
            "milena-wire",
            "-p",
            "milena-batch",
            "--test",
            "wire",
            "--test",
            "batch",
            "--test",
            "bomb",
            "--",
            "--nocapture",
        ],
    },
    Section {
        name: "fuzz",
        shows: "coverage-guided: nothing panics or allocates beyond its budget; three minutes a \
                target",
        command: &["fuzz/run", "180"],
    },
    Section {
        name: "fuzz-parsers",
        shows: "coverage-guided: no SQL, JSON, Avro, CSV, Postgres message, JAAS text, key store, \
                chain of certificates, token, pattern or journal causes a panic; two minutes a \
                target",
        command: &["fuzz/parsers/run", "120"],
    },
    Section {
        name: "java-batches",
        shows: "batches are exchanged with Kafka's own classes: every codec, recompressed, control \
                records, magic 0 and 1",
        command: &["src/protocol/batch/tests/golden/java-both-ways"],
    },
    Section {
        name: "batch-speed",
        shows: "CRC-32C compared with a copy of the same bytes, validation with every codec",
        command: &["cargo", "bench", "-p", "milena-batch", "--bench", "batches"],
    },
    Section {
        name: "kafka-directories",
        shows: "Apache Kafka 4.3.1 and Milena open each other's partition directories; \
                kafka-dump-log reads every file of Milena",
        command: &[
            "cargo",
            "test",
            "--profile=campaign",
            "-p",
            "milena",
            "--test",
            "beside_kafka",
            "directories::",
            "--",
            "--test-threads=1",
        ],
    },
    Section {
        name: "kafka-suite",
        shows: "the integration tests of Apache Kafka 4.3.1 pass, but for the listed differences",
        command: &["tests/kafka_suite/run"],
    },
    Section {
        name: "kafka-aged",
        shows: "a cluster lives through Apache Kafka 2.8 on ZooKeeper, 3.9 and 4.3; Milena \
                replicates it in both directions, takes it over, compacts it, and gives it back",
        command: &["tests/with-milena", "tests/aged/move.py"],
    },
    Section {
        name: "kafka-quorum",
        shows: "a quorum of two Apache Kafka 4.3.1 voters and one Milena voter survives the loss \
                of each kind of active controller",
        command: &[
            "cargo",
            "test",
            "--profile=campaign",
            "-p",
            "milena",
            "--test",
            "beside_kafka",
            "quorum::",
        ],
    },
    Section {
        name: "siege",
        shows: "three nodes under load from Java's clients and librdkafka's are killed, frozen and \
                cut off in 45 rounds: no record is missing, duplicated or out of order, and all \
                replicas are equal",
        command: &[
            "cargo",
            "test",
            "--profile=campaign",
            "-p",
            "milena",
            "--test",
            "beside_kafka",
            "siege::",
        ],
    },
    Section {
        name: "kafka-drain",
        shows: "drain and balance work under a controller of Apache Kafka that has no cordons",
        command: &[
            "cargo",
            "test",
            "--profile=campaign",
            "-p",
            "milena",
            "--test",
            "beside_kafka",
            "drain::",
        ],
    },
    Section {
        name: "kafka-migration",
        shows: "a node joins Apache Kafka, and takes over its partitions, groups and quorum",
        command: &[
            "cargo",
            "test",
            "--profile=campaign",
            "-p",
            "milena",
            "--test",
            "beside_kafka",
            "migration::",
        ],
    },
    Section {
        name: "kafka-replication",
        shows: "a broker of Apache Kafka 4.3.1 and a Milena broker replicate a partition, with \
                Kafka's controller and with Milena's",
        command: &[
            "cargo",
            "test",
            "--profile=campaign",
            "-p",
            "milena",
            "--test",
            "beside_kafka",
            "replication::",
            "--",
            "--test-threads=1",
        ],
    },
    Section {
        name: "kafka-takeover",
        shows: "a node that kafka-storage formatted is run by Milena, by Apache Kafka 4.3.1 and by \
                Milena again, and keeps its data; a replay of the journal overwrites nothing of \
                Kafka's; kafka-metadata-shell reads its metadata log",
        command: &[
            "cargo",
            "test",
            "--profile=campaign",
            "-p",
            "milena",
            "--test",
            "beside_kafka",
            "takeover::",
        ],
    },
    Section {
        name: "security-takeover",
        shows: "Milena and Apache Kafka serve each other's ACLs, SCRAM users, tokens and quotas, \
                and forward to each other's controller; 100,000 ACLs change and load",
        command: &["tests/with-milena", "tests/security/takeover.py"],
    },
    Section {
        name: "security-services",
        shows: "the registry, Connect and SQL over https do only what their users' ACLs allow, \
                under `milena serve` and beside Milena and Apache Kafka",
        command: &["tests/with-milena", "tests/security/services.py"],
    },
    Section {
        name: "kafka-tools",
        shows: "the tools of Apache Kafka 4.3.1 move partitions, elect leaders, and show log \
                directories and the quorum",
        command: &[
            "cargo",
            "test",
            "--profile=campaign",
            "-p",
            "milena",
            "--test",
            "beside_kafka",
            "tools::",
        ],
    },
    Section {
        name: "codec-speed",
        shows: "decode Produce (10 x 16 KiB), encode a Fetch response header, encode Metadata 100 \
                x 10",
        command: &["cargo", "bench", "-p", "milena-wire", "--bench", "messages"],
    },
];

/// Runs the sections that `arguments` name, or all. With `--help`, lists them.
pub fn run(root: &Path, arguments: &[String]) -> ExitCode {
    if arguments.iter().any(|word| word == "--help") {
        println!("usage: cargo xtask qualify [--from SEED] [SECTION…]; results in target/qualify");
        println!("--from sets the first seed of the sections whose names end in `seeds`\n");
        for section in SECTIONS {
            println!("  {:18} {}", section.name, section.shows);
        }
        return ExitCode::SUCCESS;
    }

    let Some((first_seed, wanted)) = split_first_seed(arguments) else {
        eprintln!("--from needs a number: the first seed");
        return ExitCode::from(2);
    };

    for name in wanted {
        if !SECTIONS.iter().any(|section| section.name == name) {
            let known: Vec<&str> = SECTIONS.iter().map(|section| section.name).collect();
            eprintln!(
                "unknown section `{name}`; the sections are: {}",
                known.join(", ")
            );
            return ExitCode::from(2);
        }
    }

    let commit = output(root, &["git", "rev-parse", "--short=12", "HEAD"]);
    let dirty = !output(root, &["git", "status", "--porcelain"]).is_empty();
    println!("{}", machine(root));

    let mut failed = false;
    for section in SECTIONS {
        let is_wanted = wanted.is_empty() || wanted.iter().any(|name| name == section.name);
        if !is_wanted {
            continue;
        }

        // A pass with some seeds says nothing about others, so each range has its own result.
        let first_seed = first_seed.filter(|_| section.is_campaign());
        let result_name = match first_seed {
            Some(seed) => format!("{}-from-{seed}", section.name),
            None => section.name.to_owned(),
        };

        let done = root.join("target/qualify").join(&commit).join(result_name);
        if !dirty && done.exists() {
            println!("== {}: has already passed on {commit}", section.name);
            continue;
        }
        failed |= !qualify(root, section, first_seed, dirty, &done);
    }

    if failed {
        ExitCode::FAILURE
    } else {
        ExitCode::SUCCESS
    }
}

/// Splits a leading `--from SEED` from the names of sections. `None` if the seed is not a number.
fn split_first_seed(arguments: &[String]) -> Option<(Option<u64>, &[String])> {
    if arguments.first().is_none_or(|word| word != "--from") {
        return Some((None, arguments));
    }

    let seed = arguments.get(1)?.parse().ok()?;
    Some((Some(seed), &arguments[2..]))
}

/// Runs a section. If it passes on a clean work tree, its output is kept in the file `done`.
fn qualify(
    root: &Path,
    section: &Section,
    first_seed: Option<u64>,
    dirty: bool,
    done: &Path,
) -> bool {
    println!("== {}: {}", section.name, section.shows);
    let began = Instant::now();
    let (passed, printed) = if section.is_benchmark() {
        time(root, section)
    } else {
        once(root, section, first_seed)
    };
    let seconds = began.elapsed().as_secs();
    let verdict = if passed { "passed" } else { "FAILED" };
    println!("== {}: {verdict} in {seconds} s", section.name);

    if passed
        && !dirty
        && let Some(folder) = done.parent()
    {
        let written = fs::create_dir_all(folder).and_then(|()| fs::write(done, &printed));
        if let Err(error) = written {
            eprintln!("{}: {error}", done.display());
        }
    }

    passed
}

/// Runs the command of a section once, and prints its output.
fn once(root: &Path, section: &Section, first_seed: Option<u64>) -> (bool, String) {
    let result = crate::cargo::command(root, section.command[0])
        .args(&section.command[1..])
        .args(first_seed.map(|seed| format!("--from={seed}")))
        .stderr(Stdio::inherit())
        .output();

    let (passed, printed) = match result {
        Ok(result) => {
            let printed = String::from_utf8_lossy(&result.stdout).into_owned();
            (result.status.success(), printed)
        }
        Err(error) => (false, error.to_string()),
    };
    print!("{printed}");
    (passed, printed)
}

/// Runs a benchmark several times, and prints its times as a table.
fn time(root: &Path, section: &Section) -> (bool, String) {
    let mut runs = Vec::new();
    for _ in 0..TIMED_RUNS {
        let (passed, printed) = once(root, section, None);
        if !passed {
            return (false, printed);
        }
        runs.push(printed);
    }

    let table = criterion::table(&runs);
    println!("{table}");
    (true, table)
}

fn machine(root: &Path) -> String {
    let cpu = fs::read_to_string("/proc/cpuinfo").unwrap_or_default();
    let model = cpu
        .lines()
        .find_map(|line| line.strip_prefix("model name"))
        .map_or("unknown processor", |rest| {
            rest.trim_start_matches([' ', '\t', ':'])
        })
        .to_owned();

    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    format!(
        "{cores} cores of {model}, {}, {}",
        output(root, &["uname", "-sr"]),
        output(root, &["rustc", "--version"])
    )
}

fn output(root: &Path, command: &[&str]) -> String {
    let result = Command::new(command[0])
        .args(&command[1..])
        .current_dir(root)
        .output();
    match result {
        Ok(result) => String::from_utf8_lossy(&result.stdout).trim().to_owned(),
        Err(_) => String::new(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_sections_named_seeds_take_a_first_seed() {
        for section in SECTIONS {
            let name = section.name;
            assert_eq!(section.is_campaign(), name.ends_with("seeds"), "{name}");
        }
    }

    #[test]
    fn the_first_seed_is_an_optional_number_before_the_sections() {
        let words = ["--from", "7", "seeds"].map(String::from);
        let sections = &words[2..];

        assert_eq!(split_first_seed(&words), Some((Some(7), sections)));
        assert_eq!(split_first_seed(sections), Some((None, sections)));
        assert_eq!(split_first_seed(&words[..1]), None);
        assert_eq!(split_first_seed(&["--from".into(), "seeds".into()]), None);
    }
}
