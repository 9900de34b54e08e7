//! Causes the faults of the simulator by name. A request has the arguments of a plan's fault, but
//! each has a default, times have units, and a node can be named by its role.

use std::ops::RangeInclusive;
use std::time::Duration;

use milena_client::Move;
use milena_runtime::sync::oneshot;
use serde_json::{Map, Value, json};

use super::{BadRequest, Fields, Served};
use crate::aim::client_faults::{self, CUT_CLIENT, POISON};
use crate::cluster::Cluster;
use crate::fault::{FAMILIES, Kind, Target};
use crate::plan::fault::DISK;
use crate::plan::{Args, Fault, Machine};

/// The kind that gives a partition another leader. Plans have an operation for it, not a fault.
const MOVE: &str = "move";
/// The largest number in a request. No sum of them overflows.
const NUMBER_MAX: i64 = 10_000_000_000;

/// How long a new leader may take.
const MOVE_TIMEOUT: Duration = Duration::from_secs(10);
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// A numeric argument of a kind, as requests have it.
enum Argument {
    /// A time with this name and default.
    Span(&'static str, Duration),
    /// A number with this default and range.
    Number(i64, RangeInclusive<i64>),
    /// The node at the other end of a link; all of them by default.
    OtherNode,
    /// One that requests cannot set.
    Fixed(i64),
}

impl Argument {
    /// The argument that plans call `key`.
    fn of(kind: &Kind, key: &'static str) -> Argument {
        let drift_max = milena_world::DRIFT_PPM_MAX;
        match key {
            "us" => Argument::Span("for", Duration::from_secs(5)),
            "down_us" => Argument::Span("down", Duration::from_secs(5)),
            "write_us" => Argument::Span("write", Duration::from_millis(10)),
            "other" => Argument::OtherNode,
            // All real clients are the first client machine. Their clocks are not simulated.
            "client" if kind.name.starts_with("clock-") => Argument::Fixed(-1),
            "client" => Argument::Fixed(0),
            "ms" => Argument::Number(60_000, -NUMBER_MAX..=NUMBER_MAX),
            "ppm" => Argument::Number(100_000, -drift_max..=drift_max),
            "percent" => Argument::Number(50, 0..=100),
            "times" | "nth" => Argument::Number(1, 1..=1_000_000),
            _ if key.ends_with("_percent") => Argument::Number(0, 0..=100),
            _ => match key.strip_suffix("_us") {
                Some(name) => Argument::Span(name, Duration::from_millis(500)),
                None => Argument::Number(0, 0..=NUMBER_MAX),
            },
        }
    }
}

/// Every kind that can be caused, with what it does.
fn kinds() -> impl Iterator<Item = (&'static Kind, &'static str)> {
    let all = FAMILIES.iter().flat_map(|family| {
        let kinds = family.kinds.iter();
        kinds.map(|kind| (kind, family.what))
    });
    all.filter(|(kind, _)| kind.target != Target::PartOfPlan)
}

/// The fields of a request for `kind` besides `node`, with their defaults or their choices.
fn fields_of(kind: &Kind) -> Map<String, Value> {
    let mut fields = Map::new();
    for key in kind.numbers {
        let (name, default) = match Argument::of(kind, key) {
            Argument::Span(name, default) => (name, json!(format!("{default:?}"))),
            Argument::Number(default, _) => (*key, json!(default)),
            Argument::OtherNode => (*key, json!("all")),
            Argument::Fixed(_) => continue,
        };
        fields.insert(name.to_owned(), default);
    }
    for (key, choices) in kind.words {
        fields.insert((*key).to_owned(), json!(default_first(choices)));
    }
    if kind.affects_disk {
        fields.insert(DISK.to_owned(), json!(0));
    }
    fields
}

/// Among the operations of a disk the default is `write`, since a running node rarely does others.
fn default_first(choices: &[&'static str]) -> Vec<&'static str> {
    let mut choices = choices.to_vec();
    choices.sort_by_key(|choice| *choice != "write");
    choices
}

/// The answer to `GET /faults`.
pub(super) fn list() -> Value {
    let mut all = vec![json!({
        "kind": MOVE,
        "family": "another replica becomes the leader of a partition, or the coordinator",
        "fields": { "to": "next" },
    })];
    for (kind, family) in kinds() {
        all.push(json!({ "kind": kind.name, "family": family, "fields": fields_of(kind) }));
    }
    all.extend(client_faults::list());
    Value::Array(all)
}

impl Served {
    /// Causes the fault that `fields` describe, and returns once it has begun.
    pub async fn cause(&self, mut fields: Fields) -> Result<Value, BadRequest> {
        let name = fields.require("kind")?;
        match name.as_str() {
            MOVE => return self.move_leader(fields).await,
            POISON => return client_faults::poison(self, fields).await,
            CUT_CLIENT => return client_faults::cut_client(self, fields),
            _ => {}
        }
        let Some((kind, _)) = kinds().find(|(kind, _)| kind.name == name) else {
            let names = kinds()
                .map(|(kind, _)| kind.name)
                .chain([MOVE, POISON, CUT_CLIENT]);
            return Err(BadRequest::unknown("fault", &name, names));
        };

        let member = if kind.target == Target::Cluster {
            self.cluster.clone()
        } else {
            self.find(&fields.require("node")?)?
        };
        let args = self.read_args(kind, &member, fields)?;
        let fault = Fault::new(0, kind.name, args).on_machine(member.machine());

        let plan = self.cluster.plan();
        if fault.is_between_nodes() && plan.nodes == 1 {
            return Err(BadRequest::new(format!("`{name}` needs 2 nodes")));
        }
        if !fault.is_possible(plan.nodes) {
            return Err(BadRequest::new(format!(
                "`{name}` cannot strike the disk with the metadata log; it needs --disks 2 and disk=1"
            )));
        }
        if kind.target == Target::RunningNode && !member.is_up() {
            let node = member.node.name();
            return Err(BadRequest::new(format!("{node} is down at the moment")));
        }
        if kind.target == Target::StoppedNode && member.node.is_up() {
            let message = format!("`{name}` needs a node that is down; cause `power` first");
            return Err(BadRequest::new(message));
        }

        let has_target = self.watch_fault(&fault, &member, describe(&fault));
        let mut message = self.strike(&fault).await.0;
        if !has_target {
            message.push_str(" struck nothing: no client is connected to the node");
        }
        Ok(json!({ "message": message, "node": member.node_id().get() }))
    }

    /// Begins `fault`. Returns its note, and a signal of its end.
    pub async fn strike(&self, fault: &Fault) -> (String, oneshot::Receiver<()>) {
        let member = self.cluster.at_disk(fault.machine(), fault.disk());
        if fault.needs_restart() {
            self.lock().need_restart.insert(member.node_id());
        }

        let text = describe(fault);
        self.note_of(Some(member.node_id()), text.clone());

        let (begin, begun) = oneshot::channel();
        let (end, ended) = oneshot::channel();
        let acting = fault.act(&self.cluster);
        self.spawn_fault(async move {
            // The caller runs again only after the first step of the fault.
            let _ = begin.send(());
            acting.await;
            let _ = end.send(());
        });

        let _ = begun.await;
        (text, ended)
    }

    fn read_args(
        &self,
        kind: &Kind,
        member: &Cluster,
        mut fields: Fields,
    ) -> Result<Args, BadRequest> {
        let mut args = Args::new();
        for key in kind.numbers {
            let value = match Argument::of(kind, key) {
                Argument::Span(name, default) => {
                    fields.span(name)?.unwrap_or(default).as_micros() as i64
                }
                Argument::Number(default, range) => number_in(&mut fields, key, default, &range)?,
                Argument::OtherNode => match fields.take(key).as_deref() {
                    None | Some("all") => -1,
                    Some(name) => self.other_node(member, name)?,
                },
                Argument::Fixed(value) => value,
            };
            args = args.with(key, value);
        }

        for (key, choices) in kind.words {
            let choices = default_first(choices);
            let word = fields.take(key).unwrap_or_else(|| choices[0].to_owned());
            if !choices.contains(&word.as_str()) {
                let what = format!("value of `{key}`:");
                return Err(BadRequest::unknown(&what, &word, choices));
            }
            args = args.with(key, word);
        }

        if kind.affects_disk {
            let disks = 0..=i64::from(self.cluster.plan().disks) - 1;
            args = args.with(DISK, number_in(&mut fields, DISK, 0, &disks)?);
        }

        let known = fields_of(kind);
        fields.end(&known.keys().map(String::as_str).collect::<Vec<_>>())?;
        Ok(args)
    }

    /// The number of the node `name` in plans.
    fn other_node(&self, member: &Cluster, name: &str) -> Result<i64, BadRequest> {
        let other = self.find(name)?.node_id();
        if other == member.node_id() {
            let message = format!("`node` and `other` are both node {other}");
            return Err(BadRequest::new(message));
        }
        Ok(i64::from(other.get()) - 1)
    }

    /// Makes another replica the preferred one, and elects it.
    async fn move_leader(&self, mut fields: Fields) -> Result<Value, BadRequest> {
        let name = fields.require("node")?;
        let to = fields.take("to").filter(|to| to != "next");
        fields.end(&["to"])?;

        let Some(partition) = self.partition(&name)? else {
            let choices = ["leader:TOPIC-PARTITION", "group:ID", "transaction:ID"];
            return Err(BadRequest::unknown("role to move", &name, choices));
        };
        let from = self.leader(&partition)?;
        let metadata = self.cluster.metadata();
        let state = metadata.partition(partition.topic.as_str(), partition.partition);
        let state = state.expect("a partition with a leader exists");

        // Repeated moves go round, since each takes the next higher id.
        let mut candidates = state.isr;
        candidates.retain(|id| *id != from);
        candidates.sort_by_key(|id| (*id < from, *id));
        let to = match to {
            Some(to) => self.find(&to)?.node_id(),
            None => *candidates.first().ok_or_else(|| {
                BadRequest::new(format!("{partition} has no other replica in sync"))
            })?,
        };
        if !candidates.contains(&to) {
            return Err(BadRequest {
                message: format!("node {to} is no follower of {partition} that is in sync"),
                choices: candidates.iter().map(ToString::to_string).collect(),
            });
        }

        let mut replicas = state.replicas;
        replicas.sort_by_key(|id| *id != to);
        let moves = [Move {
            partition: partition.clone(),
            to: Some(replicas),
        }];
        let failed = |error| BadRequest::new(format!("{partition} cannot be moved now: {error}"));

        let client = self.client();
        if let Some((_, error)) = client.reassign(&moves).await.map_err(failed)?.pop() {
            return Err(failed(error));
        }
        let partitions = std::slice::from_ref(&partition);
        let elected = client.elect_leaders(Some(partitions), false).await;
        elected.map_err(failed)?;

        let world = &self.cluster.world;
        let deadline = world.now() + MOVE_TIMEOUT;
        while self.leader(&partition).ok() != Some(to) {
            if world.now() >= deadline {
                let message = format!("node {to} has not become the leader of {partition}");
                return Err(BadRequest::new(message));
            }
            world.sleep(POLL_INTERVAL).await;
        }

        let message = format!("move {name} from n{from} to n{to}");
        self.note_of(Some(from), message.clone());
        Ok(json!({ "message": message, "node": from.get(), "to": to.get() }))
    }
}

fn number_in(
    fields: &mut Fields,
    key: &str,
    default: i64,
    range: &RangeInclusive<i64>,
) -> Result<i64, BadRequest> {
    let number = fields.number(key)?.unwrap_or(default);
    if !range.contains(&number) {
        let message = format!("`{key}` must be from {} to {}", range.start(), range.end());
        return Err(BadRequest::new(message));
    }
    Ok(number)
}

/// The fault in the words of a request: `kill n2 down=5s`.
fn describe(fault: &Fault) -> String {
    let kind = fault.definition();

    let mut text = kind.name.to_owned();
    if kind.target != Target::Cluster {
        text.push_str(&format!(" {}", fault.machine()));
    }

    for key in kind.numbers {
        let value: i64 = fault.args.get(key).expect("a fault has all its arguments");
        let word = match Argument::of(kind, key) {
            Argument::Span(name, _) if value % 1_000_000 == 0 => {
                format!(" {name}={}s", value / 1_000_000)
            }
            Argument::Span(name, _) => format!(" {name}={}ms", value / 1_000),
            Argument::Number(..) => format!(" {key}={value}"),
            Argument::OtherNode => match u16::try_from(value) {
                Ok(other) if other != fault.node() => format!(" {key}={}", Machine::Node(other)),
                _ => continue,
            },
            Argument::Fixed(_) => continue,
        };
        text.push_str(&word);
    }

    for (key, _) in kind.words {
        let word: String = fault.args.get(key).expect("a fault has all its arguments");
        text.push_str(&format!(" {key}={word}"));
    }
    if fault.disk() > 0 {
        text.push_str(&format!(" {DISK}={}", fault.disk()));
    }
    text
}
