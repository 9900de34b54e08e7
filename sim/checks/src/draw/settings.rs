//! Gives some seeds rows of the table of settings, and the unsafe modes of topics.

use milena_world::{Ratio, Salt, Stream};

use crate::plan::act::HEARTBEATS;
use crate::plan::{Act, Args, Made, Plan};
use crate::settings::table::{BROKER, Section, TOPIC};
use crate::workload::operation::group::alter_groups::{self, AlterGroupsArgs};

/// How many seeds have rows of the table, and how many of the rows each of them has.
const VARIED: Ratio = Ratio::new(1, 2);
const ROW: Ratio = Ratio::new(1, 3);
/// How many of the topics that sync late never do, as by Kafka's default.
const NEVER_SYNCED: Ratio = Ratio::new(1, 3);
/// How many topics allow unclean elections. They happen mostly with separate controllers, which
/// still elect when one broker is left.
const UNCLEAN: Ratio = Ratio::new(1, 16);
const UNCLEAN_WITH_CONTROLLERS: Ratio = Ratio::new(1, 3);

/// Weakens the promises of some topics.
pub(super) fn add_unsafe_modes(plan: &mut Plan) {
    let random = &mut Stream::new(plan.seed, Salt::Config, "unsafe modes");
    let unclean = if plan.controllers > 0 {
        UNCLEAN_WITH_CONTROLLERS
    } else {
        UNCLEAN
    };

    for topic in &mut plan.topics {
        // The checks of the store assume that it has only records that stay committed.
        if topic.made == Made::Auto || topic.is_tiered() {
            continue;
        }

        if random.chance(NEVER_SYNCED) && !topic.is_durable() {
            topic.config = std::mem::take(&mut topic.config).with("flush.messages", i64::MAX);
        }
        if random.chance(unclean) && plan.nodes > 1 {
            topic.config =
                std::mem::take(&mut topic.config).with("unclean.leader.election.enable", true);
        }
    }
}

/// Adds the rows of the plan's seed. What the plan has set already stays.
pub(super) fn add_settings(plan: &mut Plan) {
    let seed = plan.seed;
    let random = &mut Stream::new(seed, Salt::Config, "table of settings");
    if !random.chance(VARIED) {
        return;
    }

    let of_brokers = draw_rows(seed, "brokers", BROKER, plan);
    for knobs in &mut plan.knobs {
        add_missing(knobs, &of_brokers);
    }

    for (index, topic) in (0..).zip(&mut plan.topics) {
        if topic.made == Made::Admin {
            let drawn = draw_rows(seed, &Plan::topic_name(index), TOPIC, topic);
            add_missing(&mut topic.config, &drawn);
        }
    }

    if plan.has_share_groups() || plan.acts.iter().any(|act| act.kind == HEARTBEATS) {
        for _ in 0..random.between(1, 3) {
            let args = AlterGroupsArgs {
                salt: random.below(1_000),
            };
            let at_us = random.below(plan.safety_ms * 1_000);
            plan.acts
                .push(Act::new(at_us, 0, alter_groups::OPERATION.name, args));
        }
    }
}

/// Each row has its own random stream, so that a new row does not change the others.
fn draw_rows<T>(seed: u64, name: &str, sections: &[Section<T>], target: &T) -> Args {
    let mut drawn = Args::new();
    for section in sections.iter().filter(|section| (section.applies)(target)) {
        for row in section.rows {
            let keys: String = row.keys().collect();
            let random = &mut Stream::new(seed, Salt::Config, &format!("{name} {keys}"));
            if random.chance(ROW) && row.keys().all(|key| !drawn.has(key)) {
                add_missing(&mut drawn, &row.draw(random));
            }
        }
    }
    drawn
}

/// Adds those of `more` that `settings` lacks.
pub(super) fn add_missing(settings: &mut Args, more: &Args) {
    for (key, value) in more.iter() {
        if !settings.has(key) {
            *settings = std::mem::take(settings).with(key, value);
        }
    }
}
