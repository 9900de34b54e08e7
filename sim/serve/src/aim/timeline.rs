//! The latest requests of clients, and the page that shows them beside the history of the cluster.
//! A served world records no events, since it has no end.

use std::collections::VecDeque;
use std::io;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use milena_types::NodeId;

use super::rules::Entry;
use super::traffic::Call;
use crate::Note;
use crate::judge::{Finding, Sender};
use crate::view::{self, About, Explanation, FrameNames, Layer, Moment, View};

/// How many requests are kept.
const REQUESTS_MAX: usize = 10_000;
/// How many characters are kept of a description or a name.
const TEXT_CHARS_MAX: usize = 400;

/// The kind of the events of a finding.
const EVIDENCE: &str = "evidence";

/// A request, and what became of it.
pub(super) struct Exchange<'e> {
    pub call: &'e Call,
    pub sender: &'e Sender,
    pub broker: NodeId,
    pub request: &'e Bytes,
    pub result: &'e io::Result<Option<Bytes>>,
    /// The rule that has hit it.
    pub hit: Option<&'e Entry>,
    pub span: Range<Duration>,
}

/// The latest requests, in the order in which they ended.
#[derive(Default)]
pub(super) struct Timeline {
    requests: VecDeque<Described>,
    names: FrameNames,
}

/// An [`Exchange`] in words.
struct Described {
    client: String,
    broker: NodeId,
    partition: String,
    request: String,
    /// The reply, or why the connection was reset; `None` if there was neither.
    result: Option<Result<String, String>>,
    hit: Option<String>,
    span: Range<Duration>,
}

impl Timeline {
    pub(super) fn add(&mut self, exchange: &Exchange) {
        let api = exchange.call.api;
        let version = exchange.call.header.api_version;

        let (request, mut partition) = self.names.request(exchange.request.clone());
        let result = match exchange.result {
            Ok(None) => None,
            Ok(Some(reply)) => {
                self.names.learn(api, version, reply.clone());
                let (text, subject) = self.names.reply(reply.clone(), |_| Some((api, version)));
                if partition.is_empty() {
                    partition = subject;
                }
                Some(Ok(shortened(&text)))
            }
            Err(error) => Some(Err(error.to_string())),
        };

        if self.requests.len() == REQUESTS_MAX {
            self.requests.pop_front();
        }
        self.requests.push_back(Described {
            client: shortened(&exchange.sender.to_string()),
            broker: exchange.broker,
            partition: shortened(&partition),
            request: shortened(&request),
            result,
            hit: exchange.hit.map(|hit| shortened(&hit.to_string())),
            span: exchange.span.clone(),
        });
    }

    /// The page of a cluster that has been served during `span`.
    pub(super) fn page(
        &self,
        history: &[Note],
        span: Range<Duration>,
        finding: Option<&Finding>,
    ) -> String {
        let mut moments = Vec::new();
        for note in history {
            moments.push(moment_of(note));
        }
        for request in &self.requests {
            request.add_moments(&mut moments);
        }

        if let Some(finding) = finding {
            add_finding(finding, span.start, &mut moments);
        }

        let view = View {
            moments: in_order(moments, span.start),
        };
        let is_evidence = |index: &usize| view.moments[*index].kind == EVIDENCE;
        let broken = finding.map(|finding| Explanation {
            promise: "The results under faults are those of the quiet run",
            message: format!(
                "{}\nwhy:      {}\nfix:      {}",
                finding.what,
                finding.cause.why(),
                finding.cure
            ),
            events: (0..view.moments.len()).filter(is_evidence).collect(),
        });
        let about = About {
            title: "served cluster".to_owned(),
            plan: String::new(),
            commit: String::new(),
            broken,
            hash: None,
            events: view.moments.len() as u64,
            simulated_ns: nanos(span.end - span.start),
            stall: None,
        };
        view::page(&view, &about)
    }
}

impl Described {
    /// Adds the way of the request and of its reply. Each moment is the cause of the next.
    fn add_moments(&self, moments: &mut Vec<Moment>) {
        let client: Arc<str> = self.client.as_str().into();
        let broker: Arc<str> = format!("n{}", self.broker).into();
        let Range { start, end } = self.span;

        let mut way = vec![(start, &client, Layer::Wire, "request", &self.request)];
        way.push((start, &broker, Layer::Wire, "request-in", &self.request));
        if let Some(hit) = &self.hit {
            way.push((start, &client, Layer::Story, "failed", hit));
        }
        match &self.result {
            None => {}
            Some(Ok(reply)) => {
                way.push((end, &broker, Layer::Wire, "reply", reply));
                way.push((end, &client, Layer::Wire, "reply-in", reply));
            }
            Some(Err(why)) => way.push((end, &client, Layer::Wire, "recv-error", why)),
        }

        let mut cause = None;
        for (at, node, layer, kind, detail) in way {
            moments.push(Moment {
                subject: self.partition.clone(),
                layer,
                causes: Vec::from_iter(cause),
                ..moment(at, node.clone(), kind, detail)
            });
            cause = Some(moments.len() - 1);
        }
    }
}

/// Adds the events of a finding, and after the last of them the failure.
fn add_finding(finding: &Finding, start: Duration, moments: &mut Vec<Moment>) {
    let mut at = start;
    for step in &finding.steps {
        at = start + step.at;
        moments.push(moment(at, step.actor.as_str().into(), EVIDENCE, &step.text));
    }

    let text = format!("{}: {}", finding.cause.word(), finding.what);
    moments.push(moment(at, "world".into(), "failure", &text));
}

fn moment_of(note: &Note) -> Moment {
    if let Some(partition) = &note.partition {
        let lane = note
            .node
            .map_or("world".to_owned(), |node| format!("n{node}"));
        return Moment {
            subject: partition.clone(),
            ..moment(note.at, lane.into(), "replicas", &note.text)
        };
    }

    let Some(node) = note.node else {
        return moment(note.at, "world".into(), "fault", &note.text);
    };

    let kind = if note.text.ends_with("serves") {
        "serves"
    } else if note.text.ends_with("is down") {
        "exit"
    } else {
        "fault"
    };
    moment(note.at, format!("n{node}").into(), kind, &note.text)
}

fn moment(at: Duration, node: Arc<str>, kind: &str, detail: &str) -> Moment {
    Moment {
        step: 0,
        at_ns: nanos(at),
        node,
        kind: kind.to_owned(),
        subject: String::new(),
        detail: detail.to_owned(),
        layer: Layer::Story,
        causes: Vec::new(),
        offsets: None,
        origin: None,
    }
}

/// Sorts moments by their time, which is counted from `start`. Their causes move with them.
fn in_order(moments: Vec<Moment>, start: Duration) -> Vec<Moment> {
    let mut numbered: Vec<(usize, Moment)> = moments.into_iter().enumerate().collect();
    numbered.sort_by_key(|(_, moment)| moment.at_ns);

    let mut places = vec![0; numbered.len()];
    let mut sorted = Vec::with_capacity(numbered.len());
    for (before, mut moment) in numbered {
        places[before] = sorted.len();
        moment.step = sorted.len() as u64;
        moment.at_ns = moment.at_ns.saturating_sub(nanos(start));
        for cause in &mut moment.causes {
            *cause = places[*cause];
        }
        sorted.push(moment);
    }
    sorted
}

fn nanos(span: Duration) -> u64 {
    u64::try_from(span.as_nanos()).unwrap_or(u64::MAX)
}

fn shortened(text: &str) -> String {
    text.chars().take(TEXT_CHARS_MAX).collect()
}
