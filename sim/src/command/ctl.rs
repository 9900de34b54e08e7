//! `ctl`: the HTTP API of a served cluster as commands.

use std::time::Duration;

use clap::{Args, Subcommand};
use milena_host::{Host, HostOptions};
use milena_http::{HttpClient, Method, Response, Url, encode};
use serde_json::{Map, Value};

use super::Problem;

/// A scenario answers when it is over.
const TIMEOUT: Duration = Duration::from_secs(610);

const EXAMPLES: &str = "\
Examples:
  milena-sim ctl fault kill leader:orders-3 down=10s
  milena-sim ctl fault move group:billing
  milena-sim ctl fault node-cut 1 other=2 for=30s
  milena-sim ctl fault full-disk 3
  milena-sim ctl draw seed=7
  milena-sim ctl heal";

/// Cause faults in a served cluster, and ask what happened
#[derive(Args)]
#[command(after_help = EXAMPLES)]
pub(super) struct Ctl {
    /// The address of the cluster's API, as `serve` prints it.
    #[arg(long, global = true, value_name = "URL")]
    #[arg(default_value = "http://127.0.0.1:9091")]
    api: Url,
    /// Print the answer of the API as it is.
    #[arg(long, global = true)]
    json: bool,
    #[command(subcommand)]
    action: Action,
}

#[derive(Subcommand)]
enum Action {
    /// Show the nodes, and the leader of each partition
    Cluster,
    /// List the kinds of faults, with the defaults of their fields
    Faults,
    /// Cause a fault
    Fault {
        /// The kind, such as kill, pause or move.
        kind: String,
        /// The node (2, controller, leader:orders-3, group:ID, transaction:ID), then KEY=VALUE.
        #[arg(value_name = "NODE KEY=VALUE")]
        words: Vec<String>,
    },
    /// Draw one fault after the other from a seed, until `heal`
    Draw(Words),
    /// End all faults, rules and scenarios, and wait until the cluster has recovered
    Heal,
    /// Add a rule for requests: fail them, drop their replies, or delay them
    Rule(Words),
    /// List the rules
    Rules {
        /// Remove them all.
        #[arg(long)]
        clear: bool,
    },
    /// Run a scenario to its end, or list them
    Scenario {
        /// The scenario.
        name: Option<String>,
        #[command(flatten)]
        words: Words,
    },
    /// List the faults so far, and when nodes went down and came back
    History,
    /// Show the records that were lost, duplicated or reordered, with causes and fixes
    Report {
        /// Only for this topic.
        #[arg(long)]
        topic: Option<String>,
        /// Exit with status 1 if there are findings, or if the report is incomplete.
        #[arg(long)]
        fail: bool,
    },
    /// Print the timeline as an HTML page
    Timeline,
}

#[derive(Args)]
struct Words {
    /// The fields of the request.
    #[arg(value_name = "KEY=VALUE")]
    fields: Vec<String>,
}

pub(super) fn ctl(ctl: Ctl) -> Result<bool, Problem> {
    let (method, path, words) = request(&ctl.action);
    let body = (method == Method::POST).then_some(object(&words)?.to_string());
    let body = body.map(|body| ("application/json", body.into()));

    let host = Host::new(HostOptions {
        data_threads: Some(1),
    })?;
    let client = HttpClient::new(&host.runtime(), ctl.api, TIMEOUT);
    let response = host.block_on(client.send(method, &path, body))?;
    if !response.status().is_success() {
        return Err(refusal(&response).into());
    }

    let answer: Value = serde_json::from_slice(response.body()).unwrap_or_default();
    match (&ctl.action, &answer) {
        (Action::Faults, Value::Array(kinds)) if !ctl.json => print_kinds(kinds),
        (Action::History, Value::Array(notes)) if !ctl.json => print_history(notes),
        _ if answer["message"].is_string() && !ctl.json => say!("{}", text(&answer["message"])),
        _ => say!("{}", String::from_utf8_lossy(response.body()).trim_end()),
    }

    let may_fail = matches!(ctl.action, Action::Report { fail: true, .. });
    Ok(!may_fail || is_clean(&answer))
}

/// Whether a report has judged everything and found nothing. If not, it prints why.
fn is_clean(report: &Value) -> bool {
    let (Some(findings), Some(gaps)) = (
        report["findings"].as_array(),
        report["incomplete"].as_array(),
    ) else {
        eprintln!("not judged: the answer has no list of findings");
        return false;
    };

    for finding in findings {
        let [cause, what, why, cure] =
            ["cause", "what", "why", "cure"].map(|key| text(&finding[key]));
        eprintln!("{cause}: {what}\n  why:  {why}\n  fix:  {cure}");
    }
    for gap in gaps {
        eprintln!("not judged: {}", text(gap));
    }
    findings.is_empty() && gaps.is_empty()
}

/// The method, the path, and the `KEY=VALUE` words of the body.
fn request(action: &Action) -> (Method, String, Vec<String>) {
    let get = |path: &str| (Method::GET, path.to_owned(), Vec::new());
    let post = |path: &str, words: &[String]| (Method::POST, path.to_owned(), words.to_vec());

    match action {
        Action::Cluster => get("/cluster"),
        Action::Faults => get("/faults"),
        Action::Fault { kind, words } => {
            let mut words = words.clone();
            if let Some(node) = words.first_mut().filter(|word| !word.contains('=')) {
                node.insert_str(0, "node=");
            }
            words.push(format!("kind={kind}"));
            post("/faults", &words)
        }
        Action::Draw(words) => post("/faults/drawn", &words.fields),
        Action::Heal => post("/heal", &[]),
        Action::Rule(words) => post("/rules", &words.fields),
        Action::Rules { clear: true } => (Method::DELETE, "/rules".to_owned(), Vec::new()),
        Action::Rules { clear: false } => get("/rules"),
        Action::Scenario { name, words } => match name {
            Some(name) => post(&format!("/scenarios/{}", encode(name)), &words.fields),
            None => get("/scenarios"),
        },
        Action::History => get("/history"),
        Action::Report { topic, .. } => match topic {
            Some(topic) => get(&format!("/report?topic={}", encode(topic))),
            None => get("/report"),
        },
        Action::Timeline => get("/timeline"),
    }
}

fn object(words: &[String]) -> Result<Value, String> {
    let mut object = Map::new();
    for word in words {
        let Some((key, value)) = word.split_once('=') else {
            return Err(format!("`{word}` has no value; expected KEY=VALUE"));
        };
        if object.insert(key.to_owned(), value.into()).is_some() {
            return Err(format!("`{key}` is given twice"));
        }
    }
    Ok(Value::Object(object))
}

/// What the API has to say against a request.
fn refusal(response: &Response) -> String {
    let answer: Value = serde_json::from_slice(response.body()).unwrap_or_default();
    let Some(error) = answer["error"].as_str() else {
        let status = response.status();
        return format!("the answer is {status}; is --api the address of `milena-sim serve`?");
    };

    match answer["choices"].as_array() {
        Some(choices) if !choices.is_empty() => {
            let choices: Vec<String> = choices.iter().map(text).collect();
            format!("{error}\nchoices: {}", choices.join(", "))
        }
        _ => error.to_owned(),
    }
}

fn print_kinds(kinds: &[Value]) {
    let mut last_family = &Value::Null;
    for kind in kinds {
        if kind["family"] != *last_family {
            last_family = &kind["family"];
            say!("# {}", text(last_family));
        }

        let mut line = text(&kind["kind"]);
        for (key, default) in kind["fields"].as_object().into_iter().flatten() {
            line.push_str(&format!(" {key}={}", text(default)));
        }
        say!("{line}");
    }
}

fn print_history(notes: &[Value]) {
    for note in notes {
        let seconds = note["at_ms"].as_f64().unwrap_or_default() / 1_000.0;
        say!("{seconds:9.3}s  {}", text(&note["text"]));
    }
}

/// A value without quotes; a list as alternatives.
fn text(value: &Value) -> String {
    match value {
        Value::String(text) => text.clone(),
        Value::Array(values) => values.iter().map(text).collect::<Vec<_>>().join("|"),
        other => other.to_string(),
    }
}
