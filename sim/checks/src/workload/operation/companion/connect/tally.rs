//! The system that the sink connector writes to: an HTTP service on the first client machine. A
//! `POST` flushes numbers, and sometimes fails. A `GET` returns the highest number of each counter.

use std::collections::BTreeMap;
use std::sync::Arc;

use milena_http::{Method, Request, Response, Service, StatusCode, response};
use milena_runtime::{BoxFuture, Runtime, Shared};
use serde_json::json;

use crate::observation::{Observation, OfCompanion};
use crate::plan::Plan;
use crate::workload::RunContext;
use crate::workload::operation::companion::process::serve;

/// One of this many flushes fails.
const FAILS_ONE_IN: u64 = 100;

pub(super) fn host() -> String {
    Plan::client_name(0)
}

/// Starts the service, unless it runs already.
pub(super) fn start(context: &RunContext) {
    let context = context.on(0);
    let machine = context.cluster.client(0);
    let runtime = machine.runtime().expect("the first client never goes down");
    let tally = Arc::new(Tally {
        context,
        runtime: runtime.clone(),
        highest: runtime.shared(BTreeMap::new()),
    });

    drop(machine.spawn("tally", async move {
        if let Ok(_server) = serve(&runtime, tally).await {
            std::future::pending::<()>().await;
        }
    }));
}

struct Tally {
    context: RunContext,
    runtime: Runtime,
    highest: Shared<BTreeMap<String, i64>>,
}

impl Tally {
    fn flush(&self, body: &[u8]) {
        let numbers: Vec<(String, i64)> =
            serde_json::from_slice(body).expect("the sink sends pairs");

        self.highest.with_now(|all| {
            for (counter, number) in &numbers {
                let highest = all.entry(counter.clone()).or_default();
                *highest = (*highest).max(*number);
            }
        });

        if !numbers.is_empty() {
            let flushed = OfCompanion::Flushed(numbers);
            self.context.observe(&Observation::Companion(flushed));
        }
    }
}

impl Service for Tally {
    fn call(&self, request: Request) -> BoxFuture<'_, Response> {
        Box::pin(async move {
            if request.method() == Method::GET {
                let highest = self.highest.with_now(|all| json!(all).to_string());
                return response(StatusCode::OK, "application/json", highest);
            }

            if self.runtime.random_below(FAILS_ONE_IN) == 0 {
                return self.refusal(StatusCode::SERVICE_UNAVAILABLE, "");
            }
            self.flush(request.body());
            response(StatusCode::OK, "text/plain", "")
        })
    }

    fn refusal(&self, status: StatusCode, _: &str) -> Response {
        response(status, "text/plain", "")
    }
}
