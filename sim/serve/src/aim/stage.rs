//! What scenarios have in common: one runs at a time, each wait has a limit and ends when the
//! cluster is healed, and nothing stays behind, however the scenario ends.

use std::time::Duration;

use milena_client::Client;
use milena_metadata::Image;
use milena_wire::ApiKey;
use milena_world::Node;

use super::rule_routes;
use super::rules::{Effect, Rule};
use crate::{BadRequest, Served};

/// How often a scenario looks whether what it waits for has happened.
pub(super) const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// The longest time for which a scenario holds a request.
pub(super) const HOLD_MAX: Duration = Duration::from_secs(300);

/// The cluster, for the scenario that runs.
pub(super) struct Stage {
    pub served: Served,
    pub client: Client,
    name: &'static str,
    /// How often the cluster had been healed at the start.
    heals: u64,
    /// What the scenario has done.
    steps: Vec<String>,
    /// Its rules.
    rules: Vec<u64>,
    /// The node that it has paused.
    frozen: Option<Node>,
}

impl Stage {
    /// Begins the scenario `name`.
    pub(super) fn enter(served: &Served, name: &'static str) -> Result<Stage, BadRequest> {
        let mut state = served.aim.lock();
        if let Some(other) = state.scenario {
            return Err(BadRequest::new(format!(
                "the scenario {other} still runs; POST /heal ends it"
            )));
        }
        state.scenario = Some(name);

        Ok(Stage {
            served: served.clone(),
            client: served.client(),
            name,
            heals: state.heals,
            steps: Vec::new(),
            rules: Vec::new(),
            frozen: None,
        })
    }

    /// Adds a step to the history and to the answer.
    pub(super) fn did(&mut self, step: String) {
        self.served.note(format!("{}: {step}", self.name));
        self.steps.push(step);
    }

    pub(super) fn steps(&self) -> &[String] {
        &self.steps
    }

    pub(super) fn now(&self) -> Duration {
        self.served.cluster.world.now()
    }

    /// Looks at the committed metadata.
    pub(super) fn metadata<T>(&self, look: impl FnOnce(&Image) -> T) -> T {
        self.served.cluster.metadata().with_image(look)
    }

    pub(super) async fn sleep(&self, span: Duration) -> Result<(), BadRequest> {
        let end = self.now() + span;
        while self.now() < end {
            self.served.cluster.world.sleep(POLL_INTERVAL).await;
            if self.served.aim.lock().heals != self.heals {
                return Err(self.ended("the cluster was healed"));
            }
        }
        Ok(())
    }

    /// Waits until it is true that `what`.
    pub(super) async fn until(
        &self,
        what: &str,
        patience: Duration,
        is_true: impl Fn() -> bool,
    ) -> Result<(), BadRequest> {
        let deadline = self.now() + patience;
        while !is_true() {
            if self.now() >= deadline {
                return Err(self.ended(format!("it has waited {patience:?} in vain until {what}")));
            }
            self.sleep(POLL_INTERVAL).await?;
        }
        Ok(())
    }

    /// The error with which the scenario ends early.
    pub(super) fn ended(&self, why: impl std::fmt::Display) -> BadRequest {
        BadRequest::new(format!("{} has ended early: {why}", self.name))
    }

    /// Keeps all requests of `api` from their brokers, until the scenario ends.
    pub(super) fn hold(&mut self, api: ApiKey) -> Result<(), BadRequest> {
        let rule = Rule::always(Effect::Delay(HOLD_MAX), Some(api));
        self.rules.push(rule_routes::add(&self.served, rule)?.id);
        Ok(())
    }

    /// How many requests were held.
    pub(super) fn held(&self) -> u64 {
        let state = self.served.aim.lock();
        let entries = self.rules.iter().filter_map(|id| state.rules.get(*id));
        entries.map(|entry| entry.hits).sum()
    }

    /// Pauses a node until [`Stage::thaw`], or until the scenario ends.
    pub(super) fn freeze(&mut self, node: &Node) {
        node.pause();
        self.frozen = Some(node.clone());
    }

    pub(super) fn thaw(&mut self) {
        if let Some(node) = self.frozen.take() {
            node.resume();
        }
    }
}

impl Drop for Stage {
    fn drop(&mut self) {
        self.thaw();
        let has_begun = !self.steps.is_empty() || !self.rules.is_empty();
        if has_begun {
            self.served.note(format!("{} is over", self.name));
        }

        let mut state = self.served.aim.lock();
        state.scenario = None;
        for id in &self.rules {
            state.rules.remove(*id);
        }
    }
}
