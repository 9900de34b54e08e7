//! Stories that Apache Kafka's own coordinator has told (`tests/data/golden/timed`).

use std::time::Duration;

use milena_samples::timed::{Deviation, Facts, Player, Words, replay};
use milena_wire::Str;
use milena_wire::messages::consumer_group_describe_response::Assignment;
use milena_wire::messages::offset_commit_request::OffsetCommitRequest;

use super::{Teller, commit, error};
use crate::tests::SETTINGS;
use crate::tests::consumer_groups::{ORDERS, brief, full};
use crate::tests::transactions::transaction;
use crate::{Reply, Request, Settings};

/// Passes after each step.
const STEP: Duration = Duration::from_millis(10);

#[test]
fn classic_groups_behave_as_in_kafka() {
    replay::<Teller>("classic", &[]);
}

#[test]
fn consumer_groups_behave_as_in_kafka() {
    replay::<Teller>("consumer", CONSUMER_DEVIATIONS);
}

const CONSUMER_DEVIATIONS: &[Deviation] = &[
    ("gets UNKNOWN_MEMBER_ID from a classic group", |found| {
        found.before.get("group") == "classic Empty"
            && found.kafka.get("answer").ends_with("GROUP_ID_NOT_FOUND")
            && found.milena.get("answer").ends_with("UNKNOWN_MEMBER_ID")
    }),
    ("rises with each release", |found| {
        let member = format!("member {}", found.step.0[0]);
        let epoch = found.step.number("epoch", 0);
        let raised = found
            .kafka
            .get(&member)
            .replace(&format!("epoch {epoch} "), &format!("epoch {} ", epoch + 1));
        found.step.value("owned").is_some()
            && found.keys() == ["answer", &member].into()
            && found.milena.get(&member) == raised
    }),
];

impl Default for Teller {
    fn default() -> Teller {
        let mut teller = Teller::new(Settings {
            offsets_retention: Duration::from_secs(60),
            offsets_retention_check_interval: Duration::from_secs(20),
            ..SETTINGS
        });
        teller.world.change_cluster(|cluster| {
            cluster.topics.insert("orders".to_owned(), (ORDERS, 4));
        });
        teller
    }
}

impl Player for Teller {
    fn play(&mut self, step: &str) -> String {
        let words = Words(step.split(' ').collect());
        match words.0[..] {
            [ms, "ms", "pass"] => self.world.pass(Duration::from_millis(ms.parse().unwrap())),
            ["transaction", producer, "adds", offset] => {
                let (partition, offset) = offset.split_once('=').unwrap();
                let token = self.world.send(Request::TransactionalCommit {
                    version: 5,
                    transaction: transaction(producer.parse().unwrap()),
                    request: OffsetCommitRequest {
                        group_id: Str::from("g"),
                        topics: Vec::from_iter(commit(partition, offset)),
                        ..Default::default()
                    },
                });
                self.waiting.insert(token, "transaction".to_owned());
            }
            ["transaction", producer, "ends", result] => {
                self.world.ask(Request::EndTransaction {
                    transaction: transaction(producer.parse().unwrap()),
                    is_committed: result == "COMMIT",
                    coordinator_epoch: 0,
                });
            }
            [name, "reports", ..] => self.text = format!("{name}: {}\n", self.report(name, &words)),
            _ => self.step(step),
        }
        self.world.pass(STEP);
        self.tell();

        let text = std::mem::take(&mut self.text);
        let mut answers: Vec<&str> = text.lines().collect();
        answers.retain(|line| !line.starts_with("> ") && !line.starts_with("log: "));
        answers.sort_unstable();
        answers.join("; ")
    }

    fn state(&mut self) -> Facts {
        let group_id = Str::from("g");
        let requests = [
            Request::ListGroups(Default::default()),
            self.request("admin", "fetches", &Words(vec!["stable"])),
            Request::DescribeConsumer(group_id.clone()),
            Request::DescribeGroup {
                version: 6,
                group_id,
            },
        ];

        let mut facts = Facts::default();
        for request in requests {
            add_facts(&mut facts, self.world.ask(request));
        }
        facts
    }
}

impl Teller {
    /// Sends the heartbeat of a member of a consumer group.
    fn report(&mut self, name: &str, words: &Words<'_>) -> String {
        let epoch = words.number("epoch", 0);
        let mut request = brief(name, epoch);
        request.instance_id = words.value("instance").map(Str::copy_from);
        if let Some(owned) = words.numbers("owned") {
            request.topic_partitions = full(name, epoch, &owned).topic_partitions;
        }
        if let Some(topic) = words.value("topics") {
            request.subscribed_topic_names = Some(vec![Str::copy_from(topic)]);
            request.rebalance_timeout_ms = words.number("rebalance", 0) * 1000;
            request.server_assignor = Some(Str::from("range"));
        }

        let response = self.world.response(request);
        if response.error_code != 0 {
            return error(response.error_code);
        }
        if !words.has("lost") {
            let client = self.clients.entry(name.to_owned()).or_default();
            client.member_id = Str::copy_from(name);
            client.generation = response.member_epoch;
        }

        let mut told = format!("epoch {}", response.member_epoch);
        if let Some(assignment) = response.assignment {
            let topics = assignment.topic_partitions.into_iter();
            let partitions: Vec<i32> = topics.flat_map(|topic| topic.partitions).collect();
            told += &format!(", assigned {partitions:?}");
        }
        told
    }
}

fn add_facts(facts: &mut Facts, reply: Reply) {
    match reply {
        Reply::ListGroups(groups) => {
            for group in groups {
                facts.set(
                    "group",
                    format!("{} {}", group.group_type, group.group_state),
                );
            }
        }
        Reply::OffsetFetch(group) => {
            for topic in group.topics {
                let key = format!("{}-0", topic.name);
                match topic.partitions[0].error_code {
                    0 => facts.set(&key, topic.partitions[0].committed_offset),
                    code => facts.set(&key, error(code)),
                }
            }
        }
        Reply::DescribeGroup(group) => {
            let members = group.members.iter();
            let names = members.filter_map(|member| member.member_id.split('-').next());
            facts.set("members", Vec::from_iter(names).join(","));
        }
        Reply::DescribeConsumer(group) if group.error_code != 0 => {}
        Reply::DescribeConsumer(group) => {
            facts.set("epoch", group.group_epoch);
            facts.set("assignment epoch", group.assignment_epoch);
            for member in group.members {
                let owned = partitions(member.assignment);
                let target = partitions(member.target_assignment);
                let told = format!("epoch {} has {owned:?} of {target:?}", member.member_epoch);
                facts.set(&format!("member {}", member.member_id), told);
            }
        }
        other => panic!("{other:?}"),
    }
}

fn partitions(assignment: Assignment) -> Vec<i32> {
    let topics = assignment.topic_partitions.into_iter();
    let mut partitions: Vec<i32> = topics.flat_map(|topic| topic.partitions).collect();
    partitions.sort_unstable();
    partitions
}
