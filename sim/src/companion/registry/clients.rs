//! Clients that register, read and delete schemas at either instance.

use std::time::Duration;

use milena_http::{HttpClient, Method};
use milena_runtime::{Runtime, Shared};
use milena_world::{Salt, World};
use serde_json::{Value, json};

use super::history::{History, Version};
use super::{HTTP_PORT, INSTANCES};
use crate::companion::TIMEOUT;

/// Users begin their steps at multiples of this time, so that their requests meet.
const BEAT_MS: u64 = 250;

#[derive(Clone)]
pub(super) struct User {
    pub(super) world: World,
    pub(super) runtime: Runtime,
    pub(super) history: Shared<History>,
}

impl User {
    pub(super) async fn work(self, user: u64, until: Duration) {
        let random = self.world.random(Salt::Workload);
        while self.world.now() < until {
            let beat = self.world.now().as_millis() as u64 / BEAT_MS + random.between(1, 2);
            self.world
                .sleep_until(Duration::from_millis(beat * BEAT_MS))
                .await;

            let name = format!("u{user}_{beat}");
            let is_kept = random.below(3) > 0;
            let subject = if is_kept {
                format!("shared{}", random.below(3))
            } else {
                name.clone()
            };
            let Some(id) = self.register(&INSTANCES, &subject, &name, is_kept).await else {
                continue;
            };

            let target = format!("/schemas/ids/{id}");
            if let Some(found) = self.send(&INSTANCES, Method::GET, &target, None).await {
                self.history
                    .with_now(|history| match found["schema"].as_str() {
                        Some(schema) => history.shown(id, schema),
                        // an instance may read from a leader that does not know yet that it was
                        // replaced
                        None => history.count("stale reads"),
                    });
            }

            if !is_kept {
                self.delete(subject).await;
            }
        }
    }

    /// Registers a new schema with the field `name`. All such schemas are compatible.
    async fn register(
        &self,
        instances: &[&str],
        subject: &str,
        name: &str,
        is_kept: bool,
    ) -> Option<i32> {
        let field = json!({ "name": name, "type": "int", "default": 0 });
        let schema = json!({ "type": "record", "name": "R", "fields": [field] });
        let floor = self.history.with_now(|history| history.highest_id());
        let body = json!({ "schema": schema.to_string() }).to_string();

        let target = format!("/subjects/{subject}/versions");
        let attempt = || self.send(instances, Method::POST, &target, Some(body.clone()));
        let answer = match attempt().await {
            // only for kept subjects: the first attempt may arrive late, and would undo a deletion
            None if is_kept => attempt().await?,
            answer => answer?,
        };

        let version = serde_json::from_value(answer.clone());
        let mut version: Version =
            version.unwrap_or_else(|_| panic!("a valid schema was refused: {answer}"));
        version.subject = subject.to_owned();
        self.history
            .with_now(|history| history.registered(&version, floor, is_kept));
        Some(version.id)
    }

    async fn delete(&self, subject: String) {
        let soft = format!("/subjects/{subject}");
        self.send(&INSTANCES, Method::DELETE, &soft, None).await;

        let permanent = format!("/subjects/{subject}?permanent=true");
        let answer = self
            .send(&INSTANCES, Method::DELETE, &permanent, None)
            .await;
        if answer.is_some_and(|versions| versions.is_array()) {
            self.history.with_now(|history| {
                history.deleted.insert(subject);
                history.count("deleted");
            });
        }
    }

    /// The body of a response from one of `instances`; `None` if there is none, or a server error.
    async fn send(
        &self,
        instances: &[&str],
        method: Method,
        target: &str,
        body: Option<String>,
    ) -> Option<Value> {
        let host = self.world.random(Salt::Workload).pick(instances);
        let url = format!("{host}:{HTTP_PORT}").parse().expect("a valid URL");
        let client = HttpClient::new(&self.runtime, url, Duration::from_secs(3));

        let body = body.map(|body| ("application/json", body.into()));
        match client.send(method, target, body).await {
            Ok(response) if !response.status().is_server_error() => {
                Some(serde_json::from_slice(response.body()).expect("every response is JSON"))
            }
            _ => {
                self.history.with_now(|history| history.count("unanswered"));
                None
            }
        }
    }

    /// Without faults, each instance accepts a schema and then lists all that were acknowledged.
    pub(super) async fn check_instances(self) {
        let until = self.world.now() + TIMEOUT;
        for instance in INSTANCES {
            let all = loop {
                let name = format!("{instance}_{}", self.world.now().as_millis());
                let registered = self.register(&[instance], "last", &name, true).await;
                if registered.is_some()
                    && let Some(all) = self.send(&[instance], Method::GET, "/schemas", None).await
                {
                    break serde_json::from_value(all).expect("a list of versions");
                }

                if self.world.now() > until {
                    return self.world.fail(
                        "registry-live",
                        format!("{instance} does not serve without faults"),
                    );
                }

                self.world.sleep(Duration::from_millis(BEAT_MS)).await;
            };
            self.history
                .with_now(|history| history.listed(instance, &all));
        }
    }
}
