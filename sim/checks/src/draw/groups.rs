//! The consumer groups of a seed: when their members live and what happens to them, clients that
//! commit offsets without being members, and the settings of group coordinators. All of it has one
//! random stream and is added to a complete plan, so that seeds without groups stay as they are.

use milena_world::{Ratio, Salt, Stream};

use super::consumer_groups::use_consumer_protocol;
use super::is_large;
use super::quiet_group::add_quiet_group;
use super::subject::{Records, Subject};
use crate::plan::act::{COMMIT_OFFSETS, COMPACT_GROUPS, DISTURB_MEMBER, GROUP_MEMBER};
use crate::plan::groups::{EXPIRY_JUMP_MS, MemberAssignor, PARTITIONS, REPLICAS, RETENTION};
use crate::plan::{Act, Args, DataLoss, Fault, Plan, Topic};
use crate::workload::member::{End, MemberArgs};
use crate::workload::operation::group::compact_groups::CompactGroupsArgs;
use crate::workload::operation::group::disturb_member::{DisturbMemberArgs, Disturbance};
use crate::workload::operation::steps::stories::CommitOffsetsArgs;

/// How many seeds have classic groups.
const GROUPS: Ratio = Ratio::new(1, 4);
/// How many of the other seeds have groups of the consumer protocol (KIP-848).
const CONSUMER_GROUPS: Ratio = Ratio::new(1, 5);
/// The most processes of one member, one after the other.
const LIVES_MAX: u64 = 3;
/// The most partitions of the topic of group coordinators.
const PARTITIONS_MAX: u64 = 3;

/// How large the groups of a seed are, and what may happen to them.
#[derive(Clone, Copy)]
struct Size {
    /// The most groups.
    groups: u64,
    /// The fewest and the most members of a group.
    members: (u64, u64),
    /// One of this many groups has static members.
    static_in: u64,
    /// The sizes of the segments of the coordinators' topic. A whole group must fit into one.
    segment_bytes: [u64; 2],
    /// Whether offsets may expire, or have a single replica. Transactions need theirs.
    may_lose_offsets: bool,
}

/// In a seed without a focus.
const SMALL: Size = Size {
    groups: 2,
    members: (1, 3),
    static_in: 4,
    segment_bytes: [4_000, 12_000],
    may_lose_offsets: true,
};
/// In a large seed about groups.
const LARGE: Size = Size {
    members: (2, 5),
    static_in: 2,
    segment_bytes: [16_000, 32_000],
    ..SMALL
};
/// In a small seed about groups.
const ONE_GROUP: Size = Size {
    groups: 1,
    members: (2, 3),
    ..LARGE
};
/// In a seed about transactions.
const BESIDE_TRANSACTIONS: Size = Size {
    groups: 1,
    segment_bytes: [8_000, 12_000],
    may_lose_offsets: false,
    ..SMALL
};
/// How many records the groups of a seed about groups can read.
const RECORDS: u64 = 120;
/// The most further jumps of the clocks in such a seed, if its offsets expire.
const RETENTIONS_MAX: u64 = 6;

pub(super) const SUBJECT: Subject = Subject {
    usual_nodes: 1,
    least_nodes: 1,
    records: Records::Few,
    operations: &[],
    families: &[
        "kill",
        "power",
        "stop",
        "pause",
        "hold-task",
        "clock",
        "cut",
        "reset",
        "hold",
        "between",
        "absent",
        "group-coordinator",
    ],
    draw: draw_subject,
};

/// Adds the groups of the plan's seed, if it has some.
pub(super) fn with_groups(mut plan: Plan) -> Plan {
    let mut random = Stream::new(plan.seed, Salt::Workload, "groups");
    let is_classic = random.chance(GROUPS);
    if !is_classic && !random.chance(CONSUMER_GROUPS) {
        return plan;
    }

    add_groups(&mut plan, random, is_classic, SMALL);
    if is_classic {
        add_quiet_group(&mut plan);
    }
    plan
}

fn draw_subject(plan: &mut Plan) {
    let mut random = Stream::new(plan.seed, Salt::Workload, "groups");
    let is_classic = random.below(2) == 0;

    // some groups have more members than partitions, and some read two topics
    plan.topics[0].partitions = random.between(2, 8) as u16;
    if random.below(3) == 0 {
        plan.topics.push(Topic {
            partitions: random.between(1, 4) as u16,
            ..Topic::default()
        });
    }

    let producer = &mut plan.producers[0];
    producer.records = RECORDS;
    producer.pause_us = plan.safety_ms * 2_000 / RECORDS;

    let size = if is_large(plan.seed) {
        LARGE
    } else {
        ONE_GROUP
    };
    add_groups(plan, random, is_classic, size);
    add_quiet_group(plan);

    // The retention passes several times, so that it meets groups in all their states.
    if plan.offsets_expire() {
        let mut random = Stream::new(plan.seed, Salt::Workload, "retention");
        for _ in 0..random.between(2, RETENTIONS_MAX) {
            let at_us = random.below(plan.safety_ms * 1_000);
            let ms = random.between(EXPIRY_JUMP_MS as u64 / 2, EXPIRY_JUMP_MS as u64);
            jump_clocks(plan, at_us, ms as i64);
        }
    }
}

/// Adds a group whose coordinators may also have the offsets of transactions.
pub(super) fn add_beside_transactions(plan: &mut Plan, is_classic: bool) {
    let mut random = Stream::new(plan.seed, Salt::Workload, "groups");
    plan.topics[0].partitions = random.between(1, 4) as u16;
    add_groups(plan, random, is_classic, BESIDE_TRANSACTIONS);
}

/// Adds a group that reads the plan's topics as they are, and keeps its offsets.
pub(super) fn add_small_group(plan: &mut Plan, is_classic: bool) {
    let random = Stream::new(plan.seed, Salt::Workload, "small group");
    add_groups(plan, random, is_classic, BESIDE_TRANSACTIONS);
}

/// Adds groups with their members, and all other clients of group coordinators.
fn add_groups(plan: &mut Plan, random: Stream, is_classic: bool, size: Size) {
    let mut draw = Draw {
        size,
        duration_us: plan.safety_ms * 1_000,
        clients: plan.clients,
        random,
        acts: Vec::new(),
    };
    for group in 0..draw.random.between(1, size.groups) {
        draw.group(group as u16);
    }

    for number in 0..draw.random.below(3) {
        draw.committer(number);
    }

    draw.compaction();
    settings(plan, &mut draw.random, size);
    plan.acts.append(&mut draw.acts);
    if !is_classic {
        use_consumer_protocol(plan);
    }

    plan.acts.sort_by_key(|act| act.at_us);
    plan.faults.sort_by_key(|fault| fault.at_us);
}

struct Draw {
    size: Size,
    random: Stream,
    duration_us: u64,
    clients: u16,
    acts: Vec<Act>,
}

impl Draw {
    fn pick<T: Copy>(&mut self, items: &[T]) -> T {
        items[self.random.below(items.len() as u64) as usize]
    }

    fn add(&mut self, at_us: u64, kind: &str, args: impl Into<Args>) {
        let client = self.random.below(u64::from(self.clients)) as u16;
        self.acts.push(Act::new(at_us, client, kind, args));
    }

    /// The members of a group, and what happens to them.
    fn group(&mut self, group: u16) {
        let shared = MemberArgs {
            group,
            topic: self.random.below(3) as u16,
            topics: self.random.between(1, 2) as u16,
            session_ms: self.pick(&[400, 1_000, 3_000]),
            assignor: self.pick(&[
                MemberAssignor::Range,
                MemberAssignor::Roundrobin,
                MemberAssignor::CooperativeSticky,
                MemberAssignor::CooperativeSticky,
                MemberAssignor::Any,
            ]),
            // The rest is drawn for each member or process.
            member: 0,
            instance: 0,
            commit_ms: 0,
            work_us: 0,
            us: 0,
            end: End::Close,
        };

        let is_static = self.random.below(self.size.static_in) == 0;
        let (fewest, most) = self.size.members;
        let members = self.random.between(fewest, most);
        for member in 0..members as u16 {
            let own = MemberArgs {
                member,
                instance: if is_static { member + 1 } else { 0 },
                commit_ms: self.pick(&[0, 0, 50, 500]),
                work_us: self.pick(&[0, 1_000, 20_000, 200_000]),
                ..shared
            };
            self.lives(own);
        }

        for _ in 0..self.random.below(3) {
            let args = DisturbMemberArgs {
                group,
                member: self.random.below(members) as u16,
                us: self.random.between(100_000, 6_000_000),
                how: self.pick(Disturbance::ALL),
            };
            let at_us = self.random.below(self.duration_us);
            self.add(at_us, DISTURB_MEMBER, args);
        }
    }

    /// The processes of one member. The last one may stay to the end of the run.
    fn lives(&mut self, member: MemberArgs) {
        let mut at_us = self.random.below(self.duration_us / 2);
        for _ in 0..LIVES_MAX {
            let stays = self.random.below(3) == 0;
            let us = if stays {
                0
            } else {
                self.random.between(200_000, self.duration_us / 2)
            };
            let end = self.pick(&[End::Close, End::Drop, End::Kill, End::Kill, End::Power]);
            self.add(at_us, GROUP_MEMBER, MemberArgs { us, end, ..member });
            at_us += us + self.random.between(0, 2_000_000);
            if stays || at_us >= self.duration_us {
                return;
            }
        }
    }

    fn committer(&mut self, number: u64) {
        let commits = self.random.between(10, 80);
        let args = CommitOffsetsArgs {
            number,
            group: self.random.below(2) as u16,
            commits,
            pause_us: self.duration_us * 2 / commits,
        };
        let at_us = self.random.below(self.duration_us / 4);
        self.add(at_us, COMMIT_OFFSETS, args);
    }

    fn compaction(&mut self) {
        if self.random.below(4) > 0 {
            let sizes = self.size.segment_bytes;
            let args = CompactGroupsArgs {
                segment_bytes: self.pick(&sizes),
            };
            let at_us = self.random.below(self.duration_us / 4);
            self.add(at_us, COMPACT_GROUPS, args);
        }
    }
}

/// The settings of group coordinators, equal on all nodes.
fn settings(plan: &mut Plan, random: &mut Stream, size: Size) {
    let mut pick = |values: &[u64]| values[random.below(values.len() as u64) as usize];
    let mut set = Args::new()
        .with(PARTITIONS, pick(&[1, 2, PARTITIONS_MAX]))
        .with("group.initial.rebalance.delay.ms", pick(&[0, 0, 100, 700]))
        .with("offsets.load.buffer.size", pick(&[1, 500, 5_242_880]))
        .with("offsets.commit.timeout.ms", pick(&[300, 5_000, 5_000]))
        .with("offsets.topic.compression.codec", pick(&[0, 0, 3]));

    // a lone replica must not lose its disk
    let is_safe = plan
        .faults
        .iter()
        .all(|fault| fault.data_loss() < DataLoss::Corruption);
    if plan.nodes > 1 && pick(&[0, 0, 0, 1]) == 1 && is_safe && size.may_lose_offsets {
        set = set.with(REPLICAS, 1);
    }

    if pick(&[0, 0, 1]) == 1 && size.may_lose_offsets {
        set = set
            .with(RETENTION, 1)
            .with("offsets.retention.check.interval.ms", pick(&[50, 500]));
        let at_us = plan.safety_ms * pick(&[300, 500, 700, 900]);
        jump_clocks(plan, at_us, EXPIRY_JUMP_MS);
    }

    if plan.knobs.is_empty() {
        plan.knobs.push(Args::new());
    }

    for knobs in &mut plan.knobs {
        for (key, value) in set.iter() {
            *knobs = std::mem::take(knobs).with(key, value);
        }
    }
}

/// Lets the wall clocks of all brokers jump ahead.
fn jump_clocks(plan: &mut Plan, at_us: u64, ms: i64) {
    for node in 0..plan.nodes {
        let args = Args::new().with("client", -1).with("ms", ms);
        let jump = Fault::new(at_us, "clock-jump", args);
        plan.faults.push(jump.on_node(node));
    }
}

#[cfg(test)]
mod tests {
    use milena_config::{ServerConfig, parse_properties};

    use super::*;
    use crate::draw::{Focus, draw_focused};

    #[test]
    fn only_plans_with_groups_have_their_settings() {
        let mut with = 0;
        let mut expiring = 0;
        for seed in (0..).filter(|seed| is_large(*seed)).take(300) {
            let plan = draw_focused(seed, if seed % 2 == 0 { 1 } else { 3 }, Focus::Unfocused);
            let has_settings = plan.properties(0, 0).contains("offsets.topic.");
            let provokes = plan.acts.iter().any(|act| act.kind == "provoke");
            let has_many_groups = plan.to_string().contains(" of=groups");
            assert_eq!(
                has_settings,
                plan.uses_coordinators() || provokes || has_many_groups || plan.is_copied(),
                "seed {seed}"
            );
            assert_eq!(plan.group_partitions().count() > 0, plan.has_groups());
            with += u32::from(plan.has_groups());
            expiring += u32::from(plan.offsets_expire());
        }

        assert!(
            (90..150).contains(&with) && expiring > 10,
            "{with} {expiring}"
        );
    }

    #[test]
    fn a_plan_without_knobs_has_settings_that_short_runs_need() {
        let text = "milena-plan form=2\nworld seed=1 nodes=3\ntopic\n\
                    act at_us=1 client=0 kind=commit-offsets commits=1 group=0 number=0 \
                    pause_us=1\n";
        let plan: Plan = text.parse().expect("a plan");
        let settings = parse_properties(&plan.properties(0, 0), "plan").expect("properties");
        let (config, _) = ServerConfig::new(settings).expect("a configuration");
        assert_eq!(
            (
                config.groups.topic_partitions,
                config.groups.topic_replication_factor
            ),
            (2, 3)
        );

        assert!(config.groups.min_session_timeout.as_millis() <= 100);
    }
}
