//! A member of a consumer group: an application with `milena-client`'s consumer on a machine of its
//! own, so that it can crash or be cut off alone. It commits records after it has processed them.

use std::time::Duration;

use milena_client::{
    Assignor, Consumer, ConsumerConfig, ConsumerError, ConsumerEvent, GroupProtocol, OffsetReset,
    RecordBatch, TopicPartition,
};
use milena_runtime::Runtime;
use milena_world::{Node, Salt, Stream, start};

use super::{MemberKey, RunContext, client};
use crate::observation::{Awaited, MemberId, Observation, OfMember, Payload};
use crate::oracle::progress::disruptions::Scope;
use crate::plan::act::GROUP_MEMBER;
use crate::plan::groups::MemberAssignor;
use crate::plan::typed::{Arguments, arguments, words};
use crate::plan::{Act, Plan, PlanPartition};

/// How often a member looks whether it must end.
const LOOK_INTERVAL: Duration = Duration::from_millis(100);
/// How often it waits for its machine, on which its last process may still run.
const MACHINE_INTERVAL: Duration = Duration::from_millis(50);
/// How long it waits after an error.
const AFTER_ERROR: Duration = Duration::from_millis(50);
/// The time limit of a request.
const REQUEST: Duration = Duration::from_secs(2);
/// How much longer than the rebalance timeout a consumer waits for the answer to JoinGroup.
const JOIN_GRACE: Duration = Duration::from_secs(5);
/// How long a process runs on after it has dropped its consumer, which leaves the group in the
/// background.
const AFTER_DROP: Duration = Duration::from_secs(1);
/// How long closing a consumer may take.
const CLOSE: Duration = Duration::from_secs(10);
/// How many sessions an application may process its records without asking for more.
pub(super) const SESSIONS_BUSY: u32 = 2;
/// How many heartbeats are due in a session.
pub(super) const HEARTBEATS: u32 = 5;

arguments! {
    pub(crate) struct MemberArgs {
        group: u16,
        member: u16,
        topic: u16,
        topics: u16,
        session_ms: u64,
        instance: u16,
        commit_ms: u64,
        work_us: u64,
        us: u64,
        assignor: MemberAssignor,
        end: End,
    }
}

words! {
    /// How the process ends after `us`.
    End {
        Close = "close",
        Drop = "drop",
        Kill = "kill",
        Power = "power",
    }
}

/// A process of a member.
#[derive(Clone, Debug)]
pub(crate) struct MemberPlan {
    pub(crate) key: MemberKey,
    /// The first topic, and how many.
    topics: (u16, u16),
    session: Duration,
    assignors: Vec<Assignor>,
    protocol: GroupProtocol,
    /// The number in its `group.instance.id`; 0 for a dynamic member.
    instance: u16,
    /// The interval of automatic commits. Without one, the application commits after each batch.
    auto_commit: Option<Duration>,
    /// The longest processing of a batch.
    work_us: u64,
    /// How long the process lives. `None`: to the end of the run.
    life: Option<Duration>,
    end: End,
}

impl MemberPlan {
    pub(crate) fn new(args: MemberArgs) -> MemberPlan {
        let assignors = match Assignor::from_name(args.assignor.word()) {
            Some(assignor) => vec![assignor],
            None => ConsumerConfig::default().assignors,
        };
        let protocol = match args.assignor.on_server() {
            Some(name) => GroupProtocol::Consumer {
                assignor: Some(name.to_owned()),
            },
            None => GroupProtocol::Classic,
        };
        let unless_zero = |span: Duration| (!span.is_zero()).then_some(span);

        MemberPlan {
            key: MemberKey {
                group: args.group,
                member: args.member,
            },
            topics: (args.topic, args.topics),
            session: Duration::from_millis(args.session_ms.max(1)),
            assignors,
            protocol,
            instance: args.instance,
            auto_commit: unless_zero(Duration::from_millis(args.commit_ms)),
            work_us: args.work_us,
            life: unless_zero(Duration::from_micros(args.us)),
            end: args.end,
        }
    }

    /// The member that `act` starts, if it does.
    pub(crate) fn of(act: &Act) -> Option<MemberPlan> {
        (act.kind == GROUP_MEMBER).then(|| MemberPlan::new(MemberArgs::of(&act.args)))
    }

    pub(crate) fn is_classic(&self) -> bool {
        self.protocol == GroupProtocol::Classic
    }

    /// A further member of the same group that lives to the end of the run.
    pub(crate) fn another(&self) -> MemberPlan {
        let key = MemberKey {
            member: u16::MAX,
            ..self.key
        };

        MemberPlan {
            key,
            instance: 0,
            work_us: 0,
            life: None,
            ..self.clone()
        }
    }

    /// The topics that the group reads.
    pub(crate) fn topics(&self, plan: &Plan) -> impl Iterator<Item = u16> + use<> {
        let (first, count) = self.topics;
        subscribed_topics(plan, first, count)
    }

    /// The name of the member's machine.
    fn machine(&self) -> String {
        match self.key.member {
            u16::MAX => format!("g{}-last", self.key.group),
            member => format!("g{}-m{member}", self.key.group),
        }
    }

    fn config(&self) -> ConsumerConfig {
        ConsumerConfig {
            instance: (self.instance > 0).then(|| format!("i{}", self.instance)),
            session_timeout: self.session,
            heartbeat_interval: self.session / HEARTBEATS,
            max_poll_interval: self.session * SESSIONS_BUSY,
            assignors: self.assignors.clone(),
            offset_reset: OffsetReset::Earliest,
            auto_commit: self.auto_commit,
            max_batch_records: 20,
            fetch_max_wait: Duration::from_millis(200),
            close_timeout: CLOSE,
            ..ConsumerConfig::new(&Plan::group_id(self.key.group))
        }
    }
}

/// `count` topics of the plan, from `first` on and around the end.
pub(super) fn subscribed_topics(
    plan: &Plan,
    first: u16,
    count: u16,
) -> impl Iterator<Item = u16> + use<> {
    let all = plan.topics.len().max(1) as u16;
    (0..count.clamp(1, all)).map(move |next| (first % all + next) % all)
}

/// Starts the process of a member, and ends it if the plan says so. After the repair members
/// neither come nor go.
pub(crate) async fn live(context: RunContext, plan: MemberPlan) {
    let world = context.cluster.world.clone();
    let machine = world.node(&plan.machine());
    while machine.is_up() {
        world.sleep(MACHINE_INTERVAL).await;
    }

    if context.cluster.is_healed() && plan.life.is_some() {
        return;
    }

    let number = context.members.begin(plan.key, &machine);
    context.disrupt(Scope::Groups, Duration::ZERO);

    let until = plan.life.map(|life| world.now() + life);
    let shared = context.clone();
    let own = plan.clone();
    machine.boot(start(move |runtime| {
        let context = shared.clone();
        let plan = own.clone();
        async move {
            Member::new(context, runtime, plan, number, until)
                .run()
                .await
        }
    }));

    let incarnation = machine.incarnation();
    let Some(until) = until else {
        return;
    };
    world.sleep_until(until).await;

    // the machine may run the next process already
    if context.cluster.is_healed() || machine.incarnation() != incarnation || !machine.is_up() {
        return;
    }

    // The group waits for a member that is gone until its session ends. If its JoinGroup is waiting
    // for another member, the session begins only with the answer, as in Kafka.
    if plan.is_classic() && matches!(plan.end, End::Kill | End::Power) {
        context.disrupt_longer(Scope::Groups, plan.session);
    } else {
        context.disrupt(Scope::Groups, plan.session);
    }

    match plan.end {
        End::Kill => machine.kill(),
        End::Power => machine.power_loss(),
        End::Close | End::Drop => return,
    }

    context.observe(&Observation::Did {
        what: "group-member: crashed",
    });
}

/// The application.
struct Member {
    context: RunContext,
    runtime: Runtime,
    node: Node,
    id: MemberId,
    plan: MemberPlan,
    /// When it closes or drops its consumer.
    until: Option<Duration>,
    random: Stream,
    /// Since when it waits for its partitions.
    rebalances_since: Option<Duration>,
    /// The generation of its last assignment. A cooperative member goes on reading in the next one,
    /// which is not stored before its assignment is, so a new coordinator may use that number
    /// again.
    assigned_in: Option<i32>,
}

/// Whether the application goes on.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Next {
    GoesOn,
    Ends,
}

impl Member {
    fn new(
        context: RunContext,
        runtime: Runtime,
        plan: MemberPlan,
        number: u32,
        until: Option<Duration>,
    ) -> Member {
        let node = context.cluster.world.node(&plan.machine());
        let seed = context.cluster.plan().seed;
        let random = Stream::new(
            seed,
            Salt::Workload,
            &format!("{} {number}", plan.machine()),
        );
        let id = MemberId {
            group: plan.key.group,
            process: number,
            instance: plan.instance,
        };

        let leaves = matches!(plan.end, End::Close | End::Drop);
        let rebalances_since = Some(context.cluster.world.now());
        Member {
            context,
            runtime,
            node,
            id,
            plan,
            until: if leaves { until } else { None },
            random,
            rebalances_since,
            assigned_in: None,
        }
    }

    /// Reports how long it has waited for its partitions, if it has.
    fn rebalanced(&mut self) {
        if let Some(since) = self.rebalances_since.take() {
            let what = Awaited::Rebalance(self.plan.session * SESSIONS_BUSY);
            self.context.waited(&self.node, what, since, REQUEST);
        }
    }

    fn report(&self, what: OfMember) {
        self.context
            .judge
            .observe(&self.node, &Observation::Member { id: self.id, what });
    }

    /// Whether the application stops by itself.
    fn must_end(&self) -> bool {
        let is_over = self.context.cluster.is_healed();
        let now = self.context.cluster.world.now();
        self.context.members.must_end()
            || (!is_over && self.until.is_some_and(|until| until <= now))
    }

    async fn run(mut self) {
        let client = client(&self.context, &self.runtime, &self.node.name(), REQUEST);
        let mut consumer =
            Consumer::with_protocol(&client, self.plan.config(), self.plan.protocol.clone());
        let topics = self
            .plan
            .topics(self.context.cluster.plan())
            .map(Plan::topic_name);
        consumer
            .subscribe(topics)
            .expect("the settings of a plan are valid");

        while !self.must_end() {
            let next = self
                .runtime
                .timeout(LOOK_INTERVAL, consumer.next_event())
                .await;
            let goes_on = match next {
                Err(_) => self.idle(&mut consumer).await,
                Ok(Ok(event)) => self.take(&consumer, event).await,
                Ok(Err(error)) => self.failed(&error).await,
            };
            if goes_on == Next::Ends {
                break;
            }
        }

        self.rebalanced();
        if self.plan.end == End::Drop && !self.context.members.must_end() {
            drop(consumer);
            self.runtime.sleep(AFTER_DROP).await;
        } else {
            let closed = consumer.close().await;
            self.report(OfMember::Closed {
                error: closed.err().map(|error| error.to_string()),
            });
        }

        self.context.observe(&Observation::Did {
            what: "group-member",
        });
    }

    async fn take(&mut self, consumer: &Consumer, event: ConsumerEvent) -> Next {
        let current = consumer.group_metadata().map(|own| own.generation);
        let batch = match event {
            ConsumerEvent::Records(batch) => batch,
            ConsumerEvent::Assigned(all) => {
                self.assigned_in = current;
                return self.changed(&all, OfMember::Assigned);
            }
            ConsumerEvent::Revoked(all) => return self.changed(&all, OfMember::Revoked),
            ConsumerEvent::Lost(all) => return self.changed(&all, OfMember::Lost),
        };

        let generation = match self.plan.protocol {
            GroupProtocol::Classic => current.and(self.assigned_in),
            // an epoch is stored before its member hears of it, and may show a moment after its
            // assignment
            _ => current,
        };
        let Some(tp) = plan_partition(&batch.partition) else {
            return Next::GoesOn;
        };

        let RecordBatch { records, .. } = batch;
        let all = records.iter().map(|record| {
            let payload = Payload::decode(record.value.as_deref().unwrap_or_default());
            (record.offset, payload.ok().map(|payload| payload.record))
        });

        self.report(OfMember::Got {
            tp,
            generation,
            records: all.collect(),
        });

        self.work().await;
        self.report(OfMember::Processed { tp });
        if self.plan.auto_commit.is_none() {
            return self.commit(consumer).await;
        }

        Next::GoesOn
    }

    /// Processes records.
    async fn work(&mut self) {
        let is_healed = self.context.cluster.is_healed();
        let world = &self.context.cluster.world;
        let us = self.random.between(0, self.plan.work_us);
        if us > 0 && !is_healed {
            self.runtime.sleep(Duration::from_micros(us)).await;
        }

        let busy = self
            .context
            .members
            .busy_until(self.plan.key)
            .saturating_sub(world.now());

        if !busy.is_zero() {
            self.context.disrupt(Scope::Groups, busy);
            self.runtime.sleep(busy).await;
        }
    }

    fn changed(
        &mut self,
        all: &[TopicPartition],
        what: fn(Vec<PlanPartition>) -> OfMember,
    ) -> Next {
        let what = what(all.iter().filter_map(plan_partition).collect());
        match what {
            OfMember::Assigned(_) => self.rebalanced(),
            // with KIP-848 no assignment needs to follow
            OfMember::Revoked(_) if !self.plan.is_classic() => {}
            _ => {
                let now = self.context.cluster.world.now();
                self.rebalances_since.get_or_insert(now);
            }
        }

        self.report(what);
        self.context.members.changed(self.id.group);
        Next::GoesOn
    }

    async fn commit(&self, consumer: &Consumer) -> Next {
        let sent = self.context.cluster.world.now();
        let result = consumer.commit().await;

        // a refused commit waits for the consumer's JoinGroup, which a silent coordinator may have
        // lost
        let is_removed = matches!(result, Err(ConsumerError::MembershipLost { .. }));
        let join = self.plan.session * SESSIONS_BUSY + JOIN_GRACE;
        let timeout = if is_removed && self.plan.is_classic() {
            join
        } else {
            REQUEST
        };
        self.context
            .waited(&self.node, Awaited::Commit, sent, timeout);

        match result {
            Ok(()) => Next::GoesOn,
            Err(error) => self.failed(&error).await,
        }
    }

    async fn failed(&self, error: &ConsumerError) -> Next {
        self.report(OfMember::Failed {
            reason: error.to_string(),
        });
        if matches!(error, ConsumerError::Fenced { .. } | ConsumerError::Closed) {
            return Next::Ends;
        }

        self.runtime.sleep(AFTER_ERROR).await;
        Next::GoesOn
    }

    /// There was no record for a while: reports the positions, which are after the last record if
    /// it was deleted.
    async fn idle(&mut self, consumer: &mut Consumer) -> Next {
        if !self.context.cluster.is_healed() {
            return Next::GoesOn;
        }

        for partition in consumer.assignment() {
            let position = self
                .runtime
                .timeout(LOOK_INTERVAL, consumer.position(&partition))
                .await;
            if let Ok(Ok(position)) = position
                && let Some(tp) = plan_partition(&partition)
            {
                self.context.members.reached(self.id.group, tp, position);
            }
        }

        match self.plan.auto_commit {
            Some(_) => Next::GoesOn,
            None => self.commit(consumer).await,
        }
    }
}

/// The partition in the plan.
fn plan_partition(tp: &TopicPartition) -> Option<PlanPartition> {
    let topic = tp.topic.as_str().strip_prefix('t')?.parse().ok()?;
    Some(PlanPartition {
        topic,
        partition: u16::try_from(tp.partition.get()).ok()?,
    })
}
