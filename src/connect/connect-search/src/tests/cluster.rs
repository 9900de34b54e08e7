//! A stand-in for the service on loopback, with its rules for versions, and a task that writes to
//! it.

#![allow(clippy::disallowed_types, reason = "the stand-in runs on real threads")]

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock};

use milena_config::{Endpoint, HttpConfig, Settings, parse_properties};
use milena_connect_api::{BoxFuture, Config, Context, Json, Sink};
use milena_host::{Host, HostOptions};
use milena_http::{Request, Response, Server, Service, StatusCode, response};
use serde_json::json;

use crate::keys::Flavor;

pub enum Fault {
    /// The next bulk request gets this status, and has no effect.
    Status(u16),
    /// The same with 504, but the request is kept in [`State::delayed`].
    Delay,
    /// Its first item gets 429.
    Busy,
    /// It is applied, but gets 504.
    LostReply,
}

#[derive(Default)]
pub struct State {
    pub documents: BTreeMap<String, Json>,
    versions: BTreeMap<String, i64>,
    sequence_numbers: BTreeMap<String, usize>,
    pub writes: usize,
    pub bulk_requests: usize,
    pub faults: VecDeque<Fault>,
    pub delayed: Vec<String>,
    pub reverses_items: bool,
    pub mapping: Option<Json>,
    pub refuses_mappings: bool,
    pub refuses_reads: bool,
    /// Whether `orders` is an alias of two indices.
    pub has_alias: bool,
    pub last_bulk_path: String,
}

impl State {
    /// Rejects documents that have the field `bad`.
    pub fn bulk(&mut self, body: &str, mut is_busy: bool) -> Json {
        let mut lines = body.lines().map(|line| line.parse::<Json>().unwrap());
        let mut items = Vec::new();
        while let Some(line) = lines.next() {
            let (operation, meta) = line.as_object().unwrap().iter().next().unwrap();
            let source = (operation != "delete").then(|| lines.next().unwrap());

            let applied = match std::mem::take(&mut is_busy) {
                true => Err((429, "rejected_execution_exception")),
                false => self.apply(operation, meta, source),
            };
            let item = match applied {
                Ok(()) => json!({ "_id": meta["_id"], "status": 200 }),
                Err((status, kind)) => json!({
                    "_id": meta["_id"],
                    "status": status,
                    "error": { "type": kind, "reason": "no. Preview of field's value: 'private'" },
                }),
            };
            items.push(json!({ operation: item }));
        }

        if self.reverses_items {
            items.reverse();
        }
        json!({ "items": items })
    }

    fn apply(
        &mut self,
        operation: &str,
        meta: &Json,
        mut source: Option<Json>,
    ) -> Result<(), (u16, &'static str)> {
        let id = meta["_id"]
            .as_str()
            .map_or(format!("made-{}", self.writes), str::to_owned);
        if operation == "update" {
            let mut merged = self.documents.get(&id).cloned().unwrap_or_default();
            merge(&mut merged, &source.unwrap()["doc"]);
            source = Some(merged);
        }
        if source.as_ref().is_some_and(|doc| doc.get("bad").is_some()) {
            return Err((400, "mapper_parsing_exception"));
        }

        let version = meta["version"].as_i64();
        let expected = meta["if_seq_no"].as_u64().map(|number| number as usize);
        if (version.is_some() && version <= self.versions.get(&id).copied())
            || (expected.is_some() && expected != self.sequence_numbers.get(&id).copied())
            || (operation == "create" && self.documents.contains_key(&id))
        {
            return Err((409, "version_conflict_engine_exception"));
        }

        self.writes += 1;
        self.sequence_numbers.insert(id.clone(), self.writes);
        self.versions.extend(version.map(|new| (id.clone(), new)));
        match source {
            Some(document) => self.documents.insert(id, document),
            None => self.documents.remove(&id),
        };
        Ok(())
    }

    fn answer(&mut self, method: &str, path: &str, body: &str) -> (u16, Json) {
        match (method, path.rsplit('/').next().unwrap()) {
            ("POST", "_bulk") => {
                self.bulk_requests += 1;
                self.last_bulk_path = path.to_owned();
                match self.faults.pop_front() {
                    Some(Fault::Status(status)) => (status, json!({ "error": "not now" })),
                    Some(Fault::LostReply) => {
                        self.bulk(body, false);
                        // By the time of the retry, the service has forgotten its deletions.
                        self.versions
                            .retain(|id, _| self.documents.contains_key(id));
                        (504, Json::Null)
                    }
                    Some(Fault::Delay) => {
                        self.delayed.push(body.to_owned());
                        (504, Json::Null)
                    }
                    // The service parses the documents of updates with the request.
                    None if body.contains(r#""doc":{"unparsable""#) => {
                        let error = json!({ "type": "x_content_parse_exception", "reason": "no" });
                        (400, json!({ "error": error }))
                    }
                    fault => (200, self.bulk(body, fault.is_some())),
                }
            }
            ("POST", "_mget") if self.refuses_reads => (403, json!({ "error": "no" })),
            ("POST", "_mget") if self.has_alias && path != "/new/_mget" => {
                let error = json!({ "type": "illegal_argument_exception" });
                (200, json!({ "docs": [{ "error": error }] }))
            }
            ("GET", "orders") => {
                let index =
                    |writes| json!({ "aliases": { "orders": { "is_write_index": writes } } });
                (200, json!({ "former": index(false), "new": index(true) }))
            }
            ("POST", "_mget") => {
                let request: Json = body.parse().unwrap();
                let ids = request["ids"].as_array().unwrap().iter();
                let docs: Vec<Json> = ids.map(|id| self.get(id.as_str().unwrap())).collect();
                (200, json!({ "docs": docs }))
            }
            ("PUT", "_mapping") if self.refuses_mappings => (400, json!({ "error": "no" })),
            ("PUT", "_mapping") => {
                self.mapping = body.parse().ok();
                (200, json!({}))
            }
            _ => (200, json!({ "index": { "mappings": self.mapping } })),
        }
    }

    fn get(&self, id: &str) -> Json {
        json!({
            "_id": id,
            "found": self.documents.contains_key(id),
            "_seq_no": self.sequence_numbers.get(id),
            "_primary_term": 1,
        })
    }
}

/// What an update does to a document.
pub fn merge(stored: &mut Json, update: &Json) {
    match (stored, update) {
        (Json::Object(stored), Json::Object(update)) => {
            for (name, value) in update {
                merge(stored.entry(name).or_insert(Json::Null), value);
            }
        }
        (stored, _) => *stored = update.clone(),
    }
}

struct Node(Mutex<State>);

impl Service for Node {
    fn call(&self, request: Request) -> BoxFuture<'_, Response> {
        let body = String::from_utf8_lossy(request.body());
        let mut state = self.0.lock().unwrap();
        let (status, reply) = state.answer(request.method().as_str(), request.uri().path(), &body);

        let status = StatusCode::from_u16(status).unwrap();
        Box::pin(async move { response(status, "application/json", reply.to_string()) })
    }

    fn refusal(&self, status: StatusCode, message: &str) -> Response {
        response(status, "text/plain", message.to_owned())
    }
}

pub struct Cluster {
    node: Arc<Node>,
    server: Server,
}

impl Cluster {
    pub fn run(test: impl AsyncFnOnce(Cluster)) {
        let (settings, _) = Settings::from(parse_properties("", "test").unwrap()).unwrap();
        let config = HttpConfig::new(&settings).unwrap();
        let at = Endpoint::parse("127.0.0.1:0").unwrap();
        let node = Arc::new(Node(Mutex::default()));

        host().block_on(async {
            let runtime = host().runtime();
            let server = Server::start(&runtime, &at, &config, node.clone()).await;
            let server = server.unwrap();
            test(Cluster { node, server }).await;
        });
    }

    pub fn state(&self) -> MutexGuard<'_, State> {
        self.node.0.lock().unwrap()
    }

    pub fn documents(&self) -> Json {
        json!(self.state().documents)
    }

    pub async fn task(&self, pairs: &[(&str, &str)]) -> Box<dyn Sink> {
        self.task_of(Flavor::Confluent, pairs).await
    }

    pub async fn task_of(&self, flavor: Flavor, pairs: &[(&str, &str)]) -> Box<dyn Sink> {
        let url = format!("http://{}", self.server.address());
        let usual = [
            ("connection.url", url.as_str()),
            ("schema.ignore", "true"),
            ("behavior.on.null.values", "delete"),
            ("retry.backoff.ms", "0"),
        ];
        let config: Config = usual.iter().chain(pairs).copied().collect();

        let context = Context {
            runtime: host().runtime(),
            connector: "search".to_owned(),
            task: 0,
            tasks: 1,
            config: config.with_defaults(&flavor.keys()),
            offsets: Vec::new(),
        };
        crate::sink::open(flavor, context).await.unwrap()
    }
}

fn host() -> &'static Host {
    static HOST: OnceLock<Host> = OnceLock::new();

    // The host makes every panic end the process, which would hide the message of a failed test.
    HOST.get_or_init(|| {
        let hook = std::panic::take_hook();
        let host = Host::new(HostOptions::default()).unwrap();
        std::panic::set_hook(hook);
        host
    })
}
