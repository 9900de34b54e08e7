//! What a served cluster does about the requests of applications.
//!
//! Each request passes `exchange.rs`, where a rule may hit it (`rules.rs`, `failure.rs`) or a trap
//! may stop it (`trap.rs`). What the client gets is entered in the transcript (`traffic.rs`,
//! `listen.rs`) and on a timeline (`timeline.rs`). The report gives the judge's view of it
//! (`report.rs`, `lists.rs`).
//! Scenarios combine rules and faults (`scenarios.rs`, `stage.rs`).

pub(super) mod client_faults;
mod exchange;
mod failure;
mod listen;
mod lists;
mod report;
mod rule_routes;
mod rules;
mod scenarios;
mod stage;
mod timeline;
mod traffic;
mod trap;

use std::sync::{Mutex, MutexGuard, PoisonError};

use milena_http::{Response, StatusCode};

pub(super) use exchange::exchange;
pub(super) use rules::Effect;
pub(super) use trap::{Caught, Point, Trap};

use crate::judge::{Finding, Transcript};
use crate::{BadRequest, Fields, Note, Served, json};

const HTML: &str = "text/html; charset=utf-8";

/// The routes of this module.
pub(super) const ROUTES: &[&str] = &[
    "GET /rules",
    "POST /rules",
    "DELETE /rules",
    "DELETE /rules/ID",
    "GET /scenarios",
    "POST /scenarios/NAME",
    "GET /report",
    "GET /timeline",
];

/// The rules, and what has been seen of clients.
#[derive(Default)]
pub(super) struct State(Mutex<Inner>);

#[derive(Default)]
pub(super) struct Inner {
    pub transcript: Transcript,
    pub trap: Option<Trap>,
    rules: rules::Rules,
    timeline: timeline::Timeline,
    /// The name of the scenario that runs.
    scenario: Option<&'static str>,
    /// How often the cluster was healed. A scenario ends when this changes.
    heals: u64,
}

impl State {
    pub fn lock(&self) -> MutexGuard<'_, Inner> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Answers a request to one of the [`ROUTES`]; `None` for any other.
pub(super) async fn route(
    served: &Served,
    method: &str,
    path: &[&str],
    fields: Fields,
) -> Option<Result<Response, BadRequest>> {
    let answer = match (method, path) {
        ("GET", ["rules"]) => fields.end(&[]).map(|()| rule_routes::list(served)),
        ("POST", ["rules"]) => rule_routes::post(served, fields),
        ("DELETE", ["rules"]) => fields.end(&[]).map(|()| rule_routes::clear(served)),
        ("DELETE", ["rules", id]) => fields
            .end(&[])
            .and_then(|()| rule_routes::remove(served, id)),
        ("GET", ["scenarios"]) => fields.end(&[]).map(|()| scenarios::list()),
        ("POST", ["scenarios", name]) => scenarios::play(served, name, fields).await,
        ("GET", ["report"]) => report::report(served, fields).await,
        ("GET", ["timeline"]) => {
            let respond = |()| milena_http::response(StatusCode::OK, HTML, page(served, None));
            return Some(fields.end(&[]).map(respond));
        }
        _ => return None,
    };
    Some(answer.map(|value| json(&value)))
}

/// Removes all rules, and ends the scenario that runs.
pub(super) fn heal(served: &Served) {
    rule_routes::remove_all(served);
    served.aim.lock().heals += 1;
}

/// The timeline as HTML. It opens at `finding`.
pub(super) fn page(served: &Served, finding: Option<&Finding>) -> String {
    let mut history = Vec::new();
    for member in served.cluster.members() {
        history.push(Note {
            at: served.started_at(),
            node: Some(member.node_id()),
            partition: None,
            text: format!("{} serves", member.node.name()),
        });
    }
    history.extend(served.history());

    let span = served.started_at()..served.cluster.world.now();
    served.aim.lock().timeline.page(&history, span, finding)
}
