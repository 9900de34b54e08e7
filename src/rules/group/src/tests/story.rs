//! Tests as text: each line with `>` is a step, and the lines after it say what happened.
//!
//! Clients have names, which are also their client ids. They remember their member id and
//! generation as real ones do.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::time::Duration;

use bytes::Bytes;
use milena_samples::timed::Words;
use milena_types::{ErrorCode, TopicId};
use milena_wire::Str;
use milena_wire::group_record::GroupRecord;
use milena_wire::messages::heartbeat_request::HeartbeatRequest;
use milena_wire::messages::join_group_request::JoinGroupRequest;
use milena_wire::messages::join_group_response::JoinGroupResponse;
use milena_wire::messages::leave_group_request::{LeaveGroupRequest, MemberIdentity};
use milena_wire::messages::offset_commit_request::{
    OffsetCommitRequest, OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use milena_wire::messages::offset_fetch_request::{
    OffsetFetchRequestGroup, OffsetFetchRequestTopics,
};
use milena_wire::messages::offset_fetch_response::OffsetFetchResponseTopics;
use milena_wire::messages::sync_group_request::{SyncGroupRequest, SyncGroupRequestAssignment};

use super::{SETTINGS, World, caller};
use crate::{Record, Reply, Request, Settings, Token};

mod timed_histories;

/// Runs the steps of `expected`, and compares what happens.
#[track_caller]
pub(super) fn story(expected: &str) {
    story_with(SETTINGS, expected);
}

/// Like [`story`], with other settings.
#[track_caller]
pub(super) fn story_with(settings: Settings, expected: &str) {
    let expected: Vec<&str> = expected
        .lines()
        .map(str::trim)
        .filter(|line| !line.is_empty())
        .collect();
    let mut teller = Teller::new(settings);
    for step in expected.iter().filter_map(|line| line.strip_prefix("> ")) {
        teller.step(step);
    }

    let actual: Vec<&str> = teller.text.lines().collect();
    assert_eq!(actual, expected, "what happened:\n{}", teller.text);
}

/// A client, and what it knows about its group.
#[derive(Default)]
struct Client {
    member_id: Str,
    generation: i32,
    instance_id: Option<Str>,
}

struct Teller {
    world: World,
    clients: BTreeMap<String, Client>,
    /// The senders of the requests that are not answered.
    waiting: BTreeMap<Token, String>,
    /// What members are called in the text: the first with a client id like the client, the others
    /// with a number.
    names: BTreeMap<Str, String>,
    told_records: usize,
    text: String,
}

impl Teller {
    fn new(settings: Settings) -> Teller {
        Teller {
            world: World::new(settings),
            clients: BTreeMap::new(),
            waiting: BTreeMap::new(),
            names: BTreeMap::new(),
            told_records: 0,
            text: String::new(),
        }
    }

    fn step(&mut self, step: &str) {
        writeln!(self.text, "> {step}").unwrap();
        let words: Vec<&str> = step.split(' ').collect();
        match words[..] {
            [seconds, "s", "pass"] => self
                .world
                .pass(Duration::from_secs(seconds.parse().unwrap())),
            [days, "d", "pass"] => {
                self.world.pass(Duration::from_secs(
                    24 * 3600 * days.parse::<u64>().unwrap(),
                ));
            }
            ["the", "limit", "is", max_size] => {
                self.world.settings.max_size = max_size.parse().unwrap()
            }
            ["another", "broker", "takes", "over"] => {
                self.waiting.clear();
                self.world.fail_over();
            }
            [name, "restarts"] => {
                let instance_id = self
                    .clients
                    .remove(name)
                    .and_then(|client| client.instance_id);

                self.clients.insert(
                    name.to_owned(),
                    Client {
                        instance_id,
                        ..Client::default()
                    },
                );
            }
            [name, verb, ref rest @ ..] => {
                let request = self.request(name, verb, &Words(rest.to_vec()));
                let token = self.world.send(request);
                self.waiting.insert(token, name.to_owned());
            }
            _ => panic!("unknown step: {step}"),
        }

        self.tell();
    }

    fn request(&mut self, name: &str, verb: &str, words: &Words<'_>) -> Request {
        let entropy = [self.world.next_token, 0];
        let client = self.clients.entry(name.to_owned()).or_default();
        if let Some(instance_id) = words.value("instance") {
            client.instance_id = Some(Str::copy_from(instance_id));
        }

        let group_id = Str::copy_from(words.value("group").unwrap_or("g"));
        let member_id = client.member_id.clone();
        let instance_id = client.instance_id.clone();
        let generation_id = words.number("generation", client.generation);

        match verb {
            "joins" => Request::JoinGroup {
                caller: caller(name, words.number("version", 9)),
                entropy,
                request: JoinGroupRequest {
                    group_id,
                    member_id,
                    group_instance_id: instance_id,
                    ..join(words)
                },
            },
            "syncs" => Request::SyncGroup(SyncGroupRequest {
                group_id,
                generation_id,
                member_id,
                group_instance_id: instance_id,
                protocol_type: words.value("type").map(Str::copy_from),
                protocol_name: words.value("protocol").map(Str::copy_from),
                assignments: self.assignments(words),
                ..SyncGroupRequest::default()
            }),
            "beats" => Request::Heartbeat(HeartbeatRequest {
                group_id,
                generation_id,
                member_id,
                group_instance_id: instance_id,
                ..HeartbeatRequest::default()
            }),
            "leaves" => {
                let identity = MemberIdentity {
                    member_id,
                    group_instance_id: instance_id,
                    ..MemberIdentity::default()
                };
                let members = vec![identity];
                let request = LeaveGroupRequest {
                    group_id,
                    members,
                    ..LeaveGroupRequest::default()
                };
                Request::LeaveGroup {
                    version: 5,
                    request,
                }
            }
            "commits" => Request::OffsetCommit {
                version: words.number("version", 10),
                request: OffsetCommitRequest {
                    group_id,
                    generation_id_or_member_epoch: if member_id.is_empty() {
                        -1
                    } else {
                        generation_id
                    },
                    member_id,
                    group_instance_id: instance_id,
                    topics: words
                        .pairs()
                        .filter_map(|(key, offset)| commit(key, offset))
                        .collect(),
                    ..OffsetCommitRequest::default()
                },
            },
            "fetches" => Request::OffsetFetch {
                group: OffsetFetchRequestGroup {
                    group_id,
                    topics: words
                        .value("partitions")
                        .map(|partitions| partitions.split(',').map(fetch).collect()),
                    ..OffsetFetchRequestGroup::default()
                },
                require_stable: words.0.contains(&"stable"),
            },
            _ => panic!("unknown verb: {verb}"),
        }
    }

    /// The parts that a leader assigns: `name=part` for each member.
    fn assignments(&self, words: &Words<'_>) -> Vec<SyncGroupRequestAssignment> {
        let parts = words
            .pairs()
            .filter(|(key, _)| !["generation", "protocol", "type"].contains(key));
        let assignments = parts.map(|(member, part)| SyncGroupRequestAssignment {
            member_id: self
                .names
                .iter()
                .find(|(_, name)| *name == member)
                .unwrap()
                .0
                .clone(),
            assignment: Bytes::copy_from_slice(part.as_bytes()),
            ..SyncGroupRequestAssignment::default()
        });
        assignments.collect()
    }

    /// Tells the new replies and records.
    fn tell(&mut self) {
        let replies = std::mem::take(&mut self.world.replies);
        for (token, reply) in &replies {
            if let Reply::JoinGroup(response) = reply {
                let client_name = self.waiting[token].clone();
                self.learn(&client_name, response);
            }
        }

        for (token, reply) in replies {
            let client_name = self
                .waiting
                .remove(&token)
                .expect("each request is answered once");
            let told = self.told_reply(reply);
            writeln!(self.text, "{client_name}: {told}").unwrap();
        }

        for index in self.told_records..self.world.log.len() {
            // Every story would begin with the record of the new group.
            let told = self.told_record(&self.world.log[index]);
            if told != "g generation 0 is empty" {
                writeln!(self.text, "log: {told}").unwrap();
            }
        }

        self.told_records = self.world.log.len();
    }

    fn told_reply(&self, reply: Reply) -> String {
        match reply {
            Reply::JoinGroup(response) => self.told_join(&response),
            Reply::SyncGroup(response) => match response.error_code {
                0 => format!(
                    "assigned {:?}",
                    String::from_utf8_lossy(&response.assignment)
                ),
                code => error(code),
            },
            Reply::Heartbeat(response) => error(response.error_code),
            Reply::LeaveGroup(response) => error(response.members[0].error_code),
            Reply::OffsetCommit(response) => {
                let partitions = response.topics.iter().flat_map(|topic| &topic.partitions);
                partitions
                    .map(|partition| error(partition.error_code))
                    .collect::<Vec<_>>()
                    .join(" ")
            }
            Reply::OffsetFetch(response) => {
                let offsets: Vec<String> = response.topics.iter().flat_map(told_offsets).collect();
                if offsets.is_empty() {
                    "nothing".to_owned()
                } else {
                    offsets.join(" ")
                }
            }
            other => format!("{other:?}"),
        }
    }

    /// Lets a client learn its member id and generation.
    fn learn(&mut self, client_name: &str, response: &JoinGroupResponse) {
        let client = self.clients.get_mut(client_name).unwrap();
        if !response.member_id.is_empty() {
            client.member_id = response.member_id.detached();
            let known = self
                .names
                .values()
                .filter(|name| name.split('#').next() == Some(client_name))
                .count();
            let name = if known == 0 {
                client_name.to_owned()
            } else {
                format!("{client_name}#{}", known + 1)
            };
            self.names.entry(client.member_id.clone()).or_insert(name);
        }

        if response.error_code == 0 {
            client.generation = response.generation_id;
        }
    }

    fn told_join(&self, response: &JoinGroupResponse) -> String {
        if response.error_code != 0 {
            return error(response.error_code);
        }

        let leader = &self.names[&response.leader];
        let protocol = response.protocol_name.as_deref().unwrap_or_default();
        let mut told = format!(
            "generation {}, {protocol}, leader {leader}",
            response.generation_id
        );

        if !response.members.is_empty() {
            let names = response
                .members
                .iter()
                .map(|member| self.names[&member.member_id].as_str());
            write!(told, " of {}", names.collect::<Vec<_>>().join(" ")).unwrap();
        }

        if response.skip_assignment {
            told.push_str(", skip the assignment");
        }

        told
    }

    fn told_record(&self, record: &Record) -> String {
        match record {
            Record::Plain(GroupRecord::GroupMetadata(key, Some(value))) => {
                let members = value.members.iter().map(|member| {
                    // the name of a client that has not got its answer yet
                    let client = member.client_id.to_string();
                    let name = self.names.get(&member.member_id).cloned().unwrap_or(client);
                    format!(" {name}={}", String::from_utf8_lossy(&member.assignment))
                });
                let members = members.collect::<String>();
                let members = if members.is_empty() {
                    " is empty".to_owned()
                } else {
                    members
                };
                format!("{} generation {}{members}", key.group, value.generation)
            }
            Record::Plain(GroupRecord::GroupMetadata(key, None)) => {
                format!("{} is deleted", key.group)
            }
            Record::Plain(GroupRecord::OffsetCommit(key, value)) => {
                let offset = value
                    .as_ref()
                    .map_or("is deleted".to_owned(), |value| value.offset.to_string());
                format!("{} {}-{} {offset}", key.group, key.topic, key.partition)
            }
            Record::Plain(other) => other.name().to_owned(),
            other => format!("{other:?}"),
        }
    }
}

fn error(code: i16) -> String {
    ErrorCode::from_wire(code)
        .unwrap()
        .name()
        .replace("NONE", "ok")
}

/// The protocols and timeouts that a client joins with.
fn join(words: &Words<'_>) -> JoinGroupRequest {
    let topics: Vec<&str> = words
        .value("topics")
        .unwrap_or("orders")
        .split(',')
        .collect();
    let protocols: Vec<&str> = words
        .value("protocols")
        .unwrap_or("range")
        .split(',')
        .collect();

    JoinGroupRequest {
        session_timeout_ms: words.number("session", 10) * 1000,
        rebalance_timeout_ms: words.number("rebalance", 60) * 1000,
        protocol_type: Str::copy_from(words.value("type").unwrap_or("consumer")),
        protocols: super::protocols(&protocols, &topics),
        ..JoinGroupRequest::default()
    }
}

/// `orders-0` as topic and partition.
fn partition(text: &str) -> Option<(Str, i32)> {
    let (topic, partition) = text.rsplit_once('-')?;
    Some((Str::copy_from(topic), partition.parse().ok()?))
}

fn commit(key: &str, offset: &str) -> Option<OffsetCommitRequestTopic> {
    let (name, partition_index) = partition(key)?;
    let partition = OffsetCommitRequestPartition {
        partition_index,
        committed_offset: offset.parse().unwrap(),
        ..OffsetCommitRequestPartition::default()
    };
    let partitions = vec![partition];
    Some(OffsetCommitRequestTopic {
        name,
        partitions,
        ..OffsetCommitRequestTopic::default()
    })
}

fn fetch(text: &str) -> OffsetFetchRequestTopics {
    let (name, partition) = partition(text).unwrap();
    let topic_id = TopicId::default();
    OffsetFetchRequestTopics {
        name,
        topic_id,
        partition_indexes: vec![partition],
        ..OffsetFetchRequestTopics::default()
    }
}

fn told_offsets(topic: &OffsetFetchResponseTopics) -> impl Iterator<Item = String> {
    topic
        .partitions
        .iter()
        .map(|partition| match partition.error_code {
            0 => format!(
                "{}-{}={}",
                topic.name, partition.partition_index, partition.committed_offset
            ),
            code => format!(
                "{}-{} {}",
                topic.name,
                partition.partition_index,
                error(code)
            ),
        })
}
