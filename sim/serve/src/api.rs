//! The routes of the HTTP API.

use milena_http::{Request, Response, StatusCode, Target, response};
use milena_runtime::sync::oneshot;
use serde_json::{Value, json};

use super::{BadRequest, Fields, Served, aim, drawn, faults};

const JSON: &str = "application/json";

/// The routes of this file.
const ROUTES: [&str; 7] = [
    "GET /cluster",
    "GET /history",
    "GET /faults",
    "POST /faults",
    "POST /faults/drawn",
    "DELETE /faults/drawn",
    "POST /heal",
];

/// Answers `request` in a task of its own.
pub(super) fn start(served: &Served, request: Box<Request>, reply: oneshot::Sender<Response>) {
    let for_task = served.clone();
    served.cluster.spawn("api", async move {
        let response = route(&for_task, &request).await.unwrap_or_else(|bad| {
            let body = json!({ "error": bad.message, "choices": bad.choices });
            with_status(StatusCode::BAD_REQUEST, &body)
        });

        // Sending fails if the request has timed out.
        let _ = reply.send(response);
    });
}

/// A response with status 200.
pub(super) fn json(body: &Value) -> Response {
    with_status(StatusCode::OK, body)
}

/// The response to a request that is not handled.
pub(super) fn refusal(status: StatusCode, message: &str) -> Response {
    with_status(status, &json!({ "error": message }))
}

pub(super) fn with_status(status: StatusCode, body: &Value) -> Response {
    response(status, JSON, format!("{body:#}\n"))
}

async fn route(served: &Served, request: &Request) -> Result<Response, BadRequest> {
    let method = request.method().as_str();
    let path = request.uri().path();
    let target = Target::parse(path).ok_or_else(|| BadRequest::new("the path is not UTF-8"))?;
    let segments = target.segments();
    let mut fields = Fields::from_json(request.body())?;
    fields.add_query(request.uri().query().unwrap_or_default())?;

    let body = match (method, segments.as_slice()) {
        ("GET", ["cluster"]) => fields.end(&[]).map(|()| describe(served))?,
        ("GET", ["history"]) => fields.end(&[]).map(|()| history(served))?,
        ("GET", ["faults"]) => fields.end(&[]).map(|()| faults::list())?,
        ("POST", ["faults"]) => served.cause(fields).await?,
        ("POST", ["faults", "drawn"]) => {
            let seed = fields.number("seed")?;
            let seed = seed.unwrap_or(served.cluster.plan().seed);
            let pause = fields.span("pause")?.unwrap_or(drawn::PAUSE);
            fields.end(&["seed", "pause"])?;

            drawn::begin(served, seed, pause);
            json!({ "message": format!("faults are drawn from seed {seed}") })
        }
        ("DELETE", ["faults", "drawn"]) => {
            fields.end(&[])?;
            drawn::end(served);
            json!({ "message": "no more faults are drawn" })
        }
        ("POST", ["heal"]) => {
            fields.end(&[])?;
            drawn::end(served);
            aim::heal(served);
            if let Err(problem) = served.heal().await {
                return Ok(refusal(StatusCode::SERVICE_UNAVAILABLE, &problem));
            }
            json!({ "message": "all nodes serve, and all replicas are in sync" })
        }
        _ => {
            let routed = aim::route(served, method, &segments, fields).await;
            return routed.unwrap_or_else(|| Ok(not_found(method, path)));
        }
    };
    Ok(json(&body))
}

fn not_found(method: &str, path: &str) -> Response {
    let choices = [&ROUTES[..], aim::ROUTES].concat();
    let body = json!({ "error": format!("unknown route `{method} {path}`"), "choices": choices });
    with_status(StatusCode::NOT_FOUND, &body)
}

/// The nodes, and the partitions as the controller has last decided them.
fn describe(served: &Served) -> Value {
    let mut nodes = Vec::new();
    for (member, address) in served.cluster.members().zip(&served.addresses.entrances[0]) {
        nodes.push(json!({
            "id": member.node_id().get(),
            "address": address,
            "up": member.is_up(),
        }));
    }

    let numbers = |ids: &[milena_types::NodeId]| ids.iter().map(|id| id.get()).collect::<Vec<_>>();
    let mut partitions = serde_json::Map::new();
    served.cluster.metadata().with_image(|image| {
        for topic in image.topics() {
            for (index, partition) in &topic.partitions {
                let state = json!({
                    "leader": partition.leader.map(|id| id.get()),
                    "replicas": numbers(&partition.replicas),
                    "isr": numbers(&partition.isr),
                });
                partitions.insert(format!("{}-{index}", topic.name), state);
            }
        }
    });

    json!({
        "bootstrap": served.addresses.entrances[0].join(","),
        "seed": served.cluster.plan().seed,
        "controller": served.controller().map(|member| member.node_id().get()),
        "nodes": nodes,
        "partitions": partitions,
    })
}

fn history(served: &Served) -> Value {
    let mut notes = Vec::new();
    for note in served.history() {
        notes.push(json!({
            "at_ms": note.at.saturating_sub(served.started_at()).as_millis() as u64,
            "node": note.node.map(|id| id.get()),
            "text": note.text,
        }));
    }
    Value::Array(notes)
}
