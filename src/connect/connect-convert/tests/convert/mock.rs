//! A registry in memory that accepts every schema.

use std::sync::Arc;

use milena_client::registry::{Format, Reference, SchemaSource};
use milena_config::{Endpoint, HttpConfig, Settings, parse_properties};
use milena_connect_convert::Converter;
use milena_http::{Request, Response, Server, Service, StatusCode, Target, response};
use milena_runtime::{BoxFuture, Shared};
use serde_json::{Value, json};

use crate::{config, host};

#[derive(Default)]
pub struct State {
    /// The id of each is its position.
    pub schemas: Vec<(String, SchemaSource)>,
    pub requests: usize,
    /// The status of all answers.
    pub refusal: Option<StatusCode>,
}

impl State {
    fn answer(&mut self, request: &Request) -> Option<Value> {
        let target = Target::parse(&request.uri().to_string())?;
        let posted: Option<SchemaSource> = serde_json::from_slice(request.body()).ok();
        let id = match (&target.segments()[..], posted) {
            (["schemas", "ids", id], _) => id.parse().ok()?,
            (["subjects", subject, "versions", _], _) => {
                self.schemas.iter().rposition(|(own, _)| own == subject)?
            }
            (["subjects", subject, rest @ ..], Some(source)) => {
                let entry = ((*subject).to_owned(), source);
                if !rest.is_empty() && !self.schemas.contains(&entry) {
                    self.schemas.push(entry.clone());
                }
                self.schemas.iter().position(|known| *known == entry)?
            }
            _ => return None,
        };
        let (subject, source) = self.schemas.get(id)?;
        let mut answer = json!(source);
        let version = self.schemas[..=id]
            .iter()
            .filter(|(own, _)| own == subject)
            .count();
        answer["id"] = json!(id);
        answer["subject"] = json!(subject);
        answer["version"] = json!(version);
        Some(answer)
    }
}

struct Answers(Shared<State>);

impl Service for Answers {
    fn call(&self, request: Request) -> BoxFuture<'_, Response> {
        let answer = self.0.with_now(|state| {
            state.requests += 1;
            state
                .refusal
                .map_or_else(|| state.answer(&request).ok_or(StatusCode::NOT_FOUND), Err)
        });
        Box::pin(async move {
            match answer {
                Ok(answer) => response(StatusCode::OK, "application/json", answer.to_string()),
                Err(status) => self.refusal(status, ""),
            }
        })
    }

    fn refusal(&self, status: StatusCode, _: &str) -> Response {
        response(status, "text/plain", "")
    }
}

pub struct Mock {
    server: Server,
    pub state: Shared<State>,
}

impl Mock {
    pub async fn start(properties: &str) -> Mock {
        let (settings, _) = Settings::from(parse_properties(properties, "test").unwrap()).unwrap();
        let runtime = host().runtime();
        let at = Endpoint::parse("127.0.0.1:0").unwrap();
        let state = runtime.shared(State::default());
        let config = HttpConfig::new(&settings).unwrap();
        let server = Server::start(&runtime, &at, &config, Arc::new(Answers(state.clone())))
            .await
            .unwrap();
        Mock { server, state }
    }

    pub fn url(&self) -> String {
        format!("http://{}", self.server.address())
    }

    pub fn converter(&self, class: &str, keys: &str) -> Converter {
        let keys = config(&format!("schema.registry.url={}; {keys}", self.url()));
        Converter::new(&host().runtime(), class, &keys, false).unwrap()
    }

    /// Registers a schema, and returns how its records start. `references` are subjects and names
    /// at once.
    pub fn add(&self, subject: &str, format: Format, text: &str, references: &[&str]) -> Vec<u8> {
        let mut source = SchemaSource::new(format, text);
        let reference = |name: &&str| Reference {
            name: name.to_string(),
            subject: name.to_string(),
            version: 1,
        };
        source.references = references.iter().map(reference).collect();
        self.state.with_now(|state| {
            state.schemas.push((subject.to_owned(), source));
            vec![0, 0, 0, 0, state.schemas.len() as u8 - 1]
        })
    }
}

pub fn format_of(class: &str) -> Format {
    match class {
        "AvroConverter" => Format::Avro,
        "ProtobufConverter" => Format::Protobuf,
        _ => Format::Json,
    }
}
