//! What a plan says about queues: their share groups and topics, and what their coordinators need.

use std::time::Duration;

use milena_types::internal_topics;

use super::Plan;
use super::topics::{GROUPS, PlanPartition};
use super::transactions::{INPUT, KEYED};
use super::typed::{Arguments, arguments, words};

/// The operation that sets up a share group and writes its jobs.
pub const QUEUE: &str = "queue";
/// The operation that gives a queue the topic of other clients.
pub const SHARED_TOPIC: &str = "queue-topic";
/// The operation that takes the jobs of a queue.
pub const WORKER: &str = "queue-worker";
/// The operation that changes and deletes a share group.
pub const ADMIN: &str = "queue-admin";
/// The operation that takes jobs from the first topic, which may lose records.
pub const LOSSY: &str = "queue-lossy";
/// Its share group.
pub const LOSSY_GROUP: &str = "lossy";
/// The operation that adds partitions to the topic of a share group.
pub const GROWING: &str = "queue-growing";

/// The topic of share coordinators, and its number in a [`PlanPartition`].
pub const STATE_TOPIC: &str = internal_topics::SHARE_GROUP_STATE;
pub(crate) const STATE: u16 = 10_002;
/// The property for the partitions of that topic.
pub const STATE_PARTITIONS: &str = "share.coordinator.state.topic.num.partitions";
/// The property for its replicas.
pub const STATE_REPLICAS: &str = "share.coordinator.state.topic.replication.factor";
/// The property for its smallest ISR.
pub const STATE_MIN_ISR: &str = "share.coordinator.state.topic.min.isr";

/// The numbers of the first topic of jobs, and of the first topic of dead letters.
pub const JOB_TOPICS: u16 = 5_000;
const LETTER_TOPICS: u16 = 5_100;
/// The topic of [`ADMIN`], which is deleted and created again.
pub const ADMIN_TOPIC: u16 = 5_200;
/// The topic of [`GROWING`].
pub const GROWING_TOPIC: u16 = 5_201;

/// The most share sessions of a broker. The workers of a seed need less than half of them.
pub const SESSIONS_MAX: u16 = 48;

/// The most queues, and the most partitions of one.
const QUEUES_MAX: u64 = 100;
const PARTITIONS_MAX: u64 = 64;
/// The number of partitions of each coordinator's topic. Kafka's 50 take long to simulate.
const COORDINATORS: u16 = 2;

arguments! {
    /// The arguments of `queue`.
    pub struct QueueArgs {
        /// Its number.
        queue: u64,
        /// The partitions of its topic.
        partitions: u64,
        /// How many jobs are written.
        jobs: u64,
        /// How many different keys they have.
        keys: u64,
        /// How many jobs are written without a pause.
        burst: u64,
        /// The mean pause between bursts.
        pause_us: u64,
        /// How long a member may keep a record.
        lock_ms: u64,
        /// The most deliveries of a record.
        limit: u64,
        /// How long a record waits after its first release.
        backoff_ms: u64,
        /// The order of deliveries.
        order: Order,
        /// Its dead letters.
        letters: Letters,
        /// Who writes the jobs.
        source: JobSource,
        /// Which jobs the group sees.
        isolation: Isolation,
        /// How jobs leave the log.
        cleanup: Cleanup,
    }
}

words! {
    /// The order of deliveries.
    Order {
        /// Any order.
        None = "none",
        /// One job of a key after the other.
        Key = "key",
    }
}

words! {
    /// The dead letters of a queue.
    Letters {
        /// It has none.
        None = "none",
        /// A letter only names its record.
        Plain = "plain",
        /// A letter has the key and the value of its record.
        Copied = "copied",
    }
}

words! {
    /// Who writes jobs.
    JobSource {
        /// A producer without transactions.
        Plain = "plain",
        /// A transactional producer.
        Transactions = "transactions",
    }
}

words! {
    /// Which jobs a group sees.
    Isolation {
        /// All jobs.
        Uncommitted = "uncommitted",
        /// No jobs of open or aborted transactions.
        Committed = "committed",
    }
}

words! {
    /// How jobs leave the log.
    Cleanup {
        /// They stay.
        None = "none",
        /// By compaction.
        Compact = "compact",
        /// By DeleteRecords.
        Delete = "delete",
    }
}

words! {
    /// A topic that other clients write, and whose records can be the jobs of a queue.
    SharedTopic {
        /// The topic of the plan's first producer.
        Produced = "produced",
        /// The topic that transactions write and process.
        Input = "input",
        /// The compacted topic that transactions write.
        Keyed = "keyed",
    }
}

/// A share group with its topic of jobs.
#[derive(Clone, Debug)]
pub struct Queue {
    /// Its number among the queues of the plan.
    pub number: u16,
    /// The topic of its jobs, if other clients write them.
    shared_topic: Option<u16>,
    partition_count: u16,
    /// How long a member may keep a record.
    pub lock: Duration,
    /// The most deliveries of a record.
    pub delivery_limit: i16,
    /// How long a record waits after its first release.
    backoff: Duration,
    /// Whether the records of a key are delivered one after the other.
    pub orders_by_key: bool,
    /// Whether the group reads with `read_committed`.
    pub reads_committed: bool,
    /// Whether it has a topic of dead letters.
    pub has_letters: bool,
    /// Whether a letter has the key and the value of its record.
    pub copies_records: bool,
    /// Whether the topic of jobs is compacted.
    pub is_compacted: bool,
}

impl Queue {
    /// The queue of an operation [`QUEUE`]. Numbers are raised or lowered to what brokers allow.
    pub(crate) fn new(args: QueueArgs) -> Queue {
        Queue {
            number: (args.queue % QUEUES_MAX) as u16,
            shared_topic: None,
            partition_count: args.partitions.clamp(1, PARTITIONS_MAX) as u16,
            lock: Duration::from_millis(args.lock_ms.clamp(1_000, 60_000)),
            delivery_limit: args.limit.clamp(2, 10) as i16,
            backoff: Duration::from_millis(args.backoff_ms.min(1_000)),
            orders_by_key: args.order == Order::Key,
            reads_committed: args.isolation == Isolation::Committed,
            has_letters: args.letters != Letters::None,
            copies_records: args.letters == Letters::Copied,
            is_compacted: args.cleanup == Cleanup::Compact,
        }
    }

    /// The id of its group. Every other one has colons, which also separate the parts of a key of
    /// share coordinators (KAFKA-20183).
    pub fn group_id(&self) -> String {
        match self.number % 2 {
            0 => format!("q{}", self.number),
            _ => format!("q:{}:", self.number),
        }
    }

    /// The number of its topic of jobs.
    pub fn topic(&self) -> u16 {
        self.shared_topic.unwrap_or(JOB_TOPICS + self.number)
    }

    /// Whether other clients create its topic and write its jobs.
    pub fn shares_topic(&self) -> bool {
        self.shared_topic.is_some()
    }

    /// The partitions of that topic.
    pub fn partitions(&self) -> impl Iterator<Item = PlanPartition> + use<> {
        partitions(self.topic(), self.partition_count)
    }

    /// The partition that takes all its dead letters.
    pub fn letters(&self) -> PlanPartition {
        PlanPartition {
            topic: LETTER_TOPICS + self.number,
            partition: 0,
        }
    }

    /// How long a record waits after its delivery number `count` was released. The wait doubles
    /// twice at most.
    pub fn backoff_after(&self, count: i16) -> Duration {
        self.backoff * (1 << (count.clamp(1, 3) - 1))
    }
}

impl Plan {
    /// Its queues. If several operations name one, the first counts.
    pub fn queues(&self) -> Vec<Queue> {
        let mut queues: Vec<Queue> = Vec::new();
        for act in self.acts.iter().filter(|act| act.kind == QUEUE) {
            let queue = Queue::new(QueueArgs::of(&act.args));
            if queues.iter().all(|known| known.number != queue.number) {
                queues.push(queue);
            }
        }
        // The checks know a queue by its topic, so only one queue shares.
        if let Some(first) = queues.first_mut()
            && let Some(last) = self.last_shared_partition()
        {
            first.shared_topic = Some(last.topic);
            first.partition_count = last.partition + 1;
            first.is_compacted = last == KEYED;
            // The values of the plan's producers may not fit into a dead letter.
            first.copies_records &= usize::from(last.topic) >= self.topics.len();
        }

        queues
    }

    /// The last partition of the topic that [`SHARED_TOPIC`] names, if that exists and keeps its
    /// records.
    fn last_shared_partition(&self) -> Option<PlanPartition> {
        let act = self.acts.iter().find(|act| act.kind == SHARED_TOPIC)?;
        match act.argument("of") {
            SharedTopic::Input => self.has_transactions().then_some(INPUT[1]),
            SharedTopic::Keyed => self.has_transactions().then_some(KEYED),
            SharedTopic::Produced => {
                let topic = self.producers.first()?.topic;
                let last = self.partitions().filter(|tp| tp.topic == topic).last();
                last.filter(|_| !self.may_lose_records(topic))
            }
        }
    }

    /// The queue that the argument `queue` of an operation names.
    pub fn queue(&self, number: u64) -> Option<Queue> {
        let mut queues = self.queues().into_iter();
        queues.find(|queue| u64::from(queue.number) == number % QUEUES_MAX)
    }

    /// Whether clients use share groups.
    pub fn has_share_groups(&self) -> bool {
        let mut kinds = self.acts.iter().map(|act| act.kind.as_str());
        kinds.any(|kind| [QUEUE, ADMIN, LOSSY, GROWING].contains(&kind))
    }

    /// The partitions of jobs, and those of the coordinators of share groups.
    pub(crate) fn queue_partitions(&self) -> Vec<PlanPartition> {
        if !self.has_share_groups() {
            return Vec::new();
        }

        let first = self.knobs.first();
        let configured = first.and_then(|knobs| knobs.find(STATE_PARTITIONS).ok().flatten());
        let mut all: Vec<PlanPartition> =
            self.queues().iter().flat_map(Queue::partitions).collect();
        all.extend(partitions(STATE, configured.unwrap_or(COORDINATORS)));
        all.extend(partitions(GROUPS, COORDINATORS));
        all
    }

    /// Whether `dir` is the log of a compacted queue.
    pub(super) fn is_compacted_queue(&self, dir: &str) -> bool {
        let compacted = self.queues().into_iter().filter(|queue| queue.is_compacted);
        let mut partitions = compacted.flat_map(|queue| queue.partitions());
        partitions.any(|tp| tp.to_string() == dir)
    }

    /// Adds the properties that share groups need, unless `text` has them. Kafka's shortest lock
    /// lasts as long as a whole run.
    pub(super) fn with_queue_properties(&self, mut text: String) -> String {
        if !self.has_share_groups() && !self.has_steps() {
            return text;
        }

        let needed = [
            (STATE_PARTITIONS, COORDINATORS),
            (STATE_REPLICAS, self.replicas()),
            (STATE_MIN_ISR, self.min_insync_replicas()),
            ("group.share.min.record.lock.duration.ms", 1_000),
            ("group.share.min.session.timeout.ms", 500),
            ("group.share.session.timeout.ms", 2_000),
            ("group.share.min.heartbeat.interval.ms", 100),
            ("group.share.heartbeat.interval.ms", 400),
            ("group.share.initialize.retry.interval.ms", 2_000),
            ("group.share.max.share.sessions", SESSIONS_MAX),
            ("group.share.max.size", SESSIONS_MAX),
        ];
        for (key, value) in needed {
            if !text.contains(&format!("\n{key}=")) {
                text.push_str(&format!("{key}={value}\n"));
            }
        }

        text + "errors.deadletterqueue.topic.name.prefix=t\n"
    }
}

fn partitions(topic: u16, count: u16) -> impl Iterator<Item = PlanPartition> {
    (0..count).map(move |partition| PlanPartition { topic, partition })
}
