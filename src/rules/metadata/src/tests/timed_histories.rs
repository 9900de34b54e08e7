//! Histories that Apache Kafka's own controller has been through (`tests/data/golden/timed`).

use milena_samples::timed::{Facts, Player, Words, replay};

use super::configs::setting;
use super::*;
use crate::features::ELIGIBLE_LEADER_REPLICAS;

mod deviations;

const TOPIC: &str = "t";

#[test]
fn the_controller_behaves_as_in_kafka() {
    replay::<World>("controller", deviations::DEVIATIONS);
}

impl Default for World {
    fn default() -> World {
        World::new()
    }
}

impl Player for World {
    fn play(&mut self, step: &str) -> String {
        let words = Words(step.split(' ').collect());
        let number = |word: &str| word.parse::<i32>().unwrap();
        match words.0[..] {
            ["begin", ..] => begin(self, &words),
            ["pass", ms, _] => pass(self, Duration::from_millis(ms.parse().unwrap()), &words),
            ["failover"] => {
                self.fail_over();
                error(0)
            }
            ["beat", broker, ..] => beat(self, number(broker), &words),
            ["register", broker, kind] => register(self, number(broker), kind),
            ["unregister", broker] => error(self.unregister(number(broker))),
            ["alter", sender, ..] => alter_isr(self, number(sender), &words),
            ["elect", kind] => error(self.elect_code(i8::from(kind == "UNCLEAN"), TOPIC, 0)),
            ["reassign" | "cancel", ..] => {
                let target = words.numbers("to");
                let (code, _) = self.reassign(TOPIC, 0, target.as_deref(), !words.has("same-size"));
                error(code)
            }
            ["set", key, value] => {
                let reply = self.ask(setting(TOPIC, &[(key, Some(value))]));
                self.pass(Duration::ZERO);
                match reply {
                    Reply::AlterConfigs(response) => error(response.responses[0].error_code),
                    other => panic!("{other:?}"),
                }
            }
            _ => panic!("unknown step: {step}"),
        }
    }

    fn state(&mut self) -> Facts {
        let image = self.controller.image();
        let partition = self.partition(TOPIC, 0);
        let leader = partition.leader.unwrap_or(NodeId::NONE).to_string();
        let epochs = format!(
            "{},{}",
            partition.leader_epoch.get(),
            partition.partition_epoch.get()
        );

        let mut facts = Facts::default();
        facts.set(
            "leader",
            leader + &flag("recovering", is_recovering(partition)),
        );
        facts.set("epochs", epochs);
        facts.set("min-isr", image.min_insync_replicas(TOPIC));
        for (key, brokers) in [
            ("replicas", &partition.replicas),
            ("isr", &partition.isr),
            ("elr", &partition.elr),
            ("last-elr", &partition.last_known_elr),
            ("adding", &partition.adding),
            ("removing", &partition.removing),
        ] {
            let ids: Vec<String> = brokers.iter().map(NodeId::to_string).collect();
            facts.set(key, ids.join(","));
        }
        for broker in image.brokers() {
            let state = if broker.fenced { "fenced" } else { "up" };
            let stopping = flag("stopping", broker.in_controlled_shutdown);
            facts.set(
                &format!("broker {}", broker.id),
                format!("{state}{stopping}"),
            );
        }
        facts
    }
}

fn begin(world: &mut World, words: &Words<'_>) -> String {
    if words.has("without-elr") {
        let mut settings = settings();
        settings
            .initial_levels
            .retain(|(name, _)| name != ELIGIBLE_LEADER_REPLICAS);
        *world = World::with(settings);
    }
    for broker in 1..=4 {
        world.start(broker);
    }

    let topic = assigned(TOPIC, &[(0, &words.numbers("replicas").unwrap())]);
    let topic = with_config(topic, &[("min.insync.replicas", words.value("min-isr"))]);
    error(world.create(vec![topic])[0].error_code)
}

/// Stops at each deadline. At the end, the live brokers send heartbeats.
fn pass(world: &mut World, span: Duration, words: &Words<'_>) -> String {
    let end = world.now.after(span);
    while world.now < end {
        world.now = world
            .controller
            .next_deadline()
            .unwrap()
            .clamp(world.now, end);
        world.pass(Duration::ZERO);
    }

    for broker in words.numbers("live").unwrap() {
        beat(world, broker, words);
    }
    error(0)
}

fn beat(world: &mut World, broker: i32, words: &Words<'_>) -> String {
    let mut request = world.heartbeat(broker);
    request.want_shut_down = words.has("shutdown");
    request.want_fence = words.has("fence");
    request.current_metadata_offset = world.log.len() as i64 - 1;
    if words.has("behind") {
        request.current_metadata_offset = 0;
    }
    if words.has("stale") {
        request.broker_epoch = 0;
    }

    let response = world.beat(request);
    let mut told = error(response.error_code);
    if response.error_code == 0 {
        told += &flag("behind", !response.is_caught_up);
        told += &flag("fenced", response.is_fenced);
        told += &flag("stop", response.should_shut_down);
    }
    told
}

fn register(world: &mut World, broker: i32, kind: &str) -> String {
    let mut request = world.registration(broker, -1);
    let known = world.controller.image().broker(NodeId(broker));
    match kind {
        "clean" => request.previous_broker_epoch = known.unwrap().epoch.get(),
        "again" => request.incarnation_id = known.unwrap().incarnation,
        _ => {}
    }
    error(world.register(request).error_code)
}

fn alter_isr(world: &mut World, sender: i32, words: &Words<'_>) -> String {
    let epochs = words.numbers("epochs").unwrap();
    let mut data = world.isr_request(TOPIC, 0, &words.numbers("isr").unwrap());
    data.leader_epoch = epochs[0];
    data.partition_epoch = epochs[1];
    data.leader_recovery_state = i8::from(words.has("recovering"));
    for replica in &mut data.new_isr_with_epochs {
        if replica.broker_id == words.number("stale", 0) {
            replica.broker_epoch = 0;
        }
    }

    let response = world.alter_partition(world.alteration(sender, TOPIC, data));
    if response.error_code != 0 {
        return error(response.error_code);
    }
    let altered = &response.topics[0].partitions[0];
    if altered.error_code != 0 {
        return error(altered.error_code);
    }
    format!(
        "leader {} of {:?} in {},{}",
        altered.leader_id, altered.isr, altered.leader_epoch, altered.partition_epoch
    )
}

fn error(code: i16) -> String {
    let error = ErrorCode::from_wire(code).unwrap();
    error.name().replace("NONE", "ok")
}

fn flag(name: &str, is_set: bool) -> String {
    if is_set {
        format!(" {name}")
    } else {
        String::new()
    }
}
