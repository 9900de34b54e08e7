//! Checks changes of broker settings on their way to the controller, which knows neither this
//! node's properties nor its files and ports.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Weak};
use std::time::Duration;

use milena_broker::{Broker, ControllerPort, NoController};
use milena_config::{Dynamic, is_listener_rule, is_listener_setting};
use milena_metadata::{
    BrokerChange, CommittedReply, ConfigResource, Image, Reply, Request, Requester, dynamic,
};
use milena_runtime::BoxFuture;
use milena_types::{ErrorCode, Offset};
use milena_wire::Str;

use super::listening::Listening;
use crate::rules::TopicRules;

/// How long an answer waits until the listeners follow the change.
const APPLY_TIMEOUT: Duration = Duration::from_secs(5);

/// Why changes are refused, by the name of their broker.
type Refusals = BTreeMap<String, String>;

/// `controller`, with the checks in front of it.
pub(crate) fn guard(
    controller: Arc<dyn ControllerPort>,
    listening: &Arc<Listening>,
) -> Arc<dyn ControllerPort> {
    Arc::new(Guard {
        controller,
        listening: Arc::downgrade(listening),
    })
}

struct Guard {
    controller: Arc<dyn ControllerPort>,
    /// Weak, because the listeners own the broker, which owns this.
    listening: Weak<Listening>,
}

impl ControllerPort for Guard {
    fn send(&self, request: Request) -> BoxFuture<'static, Result<CommittedReply, NoController>> {
        self.controller.send(request)
    }

    fn send_for(
        &self,
        request: Request,
        requester: Requester,
    ) -> BoxFuture<'static, Result<CommittedReply, NoController>> {
        if !matches!(
            request,
            Request::AlterConfigs(_) | Request::ReplaceConfigs(_)
        ) {
            return self.controller.send_for(request, requester);
        }

        let controller = self.controller.clone();
        let listening = self.listening.upgrade();
        Box::pin(async move {
            // Only a node that stops has no listeners any more.
            let listening = listening.ok_or(NoController)?;
            let broker = listening.broker().ok_or(NoController)?;
            let alteration = Alteration {
                controller,
                listening,
                broker,
                requester,
            };
            alteration.forward(request).await
        })
    }

    fn pass_on(
        &self,
        request: milena_rpc::Request,
    ) -> BoxFuture<'static, Result<milena_rpc::Reply, NoController>> {
        self.controller.pass_on(request)
    }

    fn until_lost(&self) -> BoxFuture<'static, ()> {
        self.controller.until_lost()
    }
}

/// One request that alters configurations.
struct Alteration {
    controller: Arc<dyn ControllerPort>,
    listening: Arc<Listening>,
    broker: Arc<Broker>,
    requester: Requester,
}

impl Alteration {
    async fn forward(&self, mut request: Request) -> Result<CommittedReply, NoController> {
        let image = self.broker.snapshot_now().image.clone();
        let file = &self.listening.file;
        let changes = request.broker_changes(&image, &TopicRules::new(file));
        if changes.is_empty() {
            return self.send(request).await;
        }

        let mut refusals = Refusals::new();
        for change in &changes {
            if let Err(reason) = self.check_values(&image, change) {
                refusals.insert(change.name.clone(), reason);
            }
        }

        let before = dynamic(&image, file.node_id);
        let named = request.broker_key(is_listener_setting).map(str::to_owned);
        let of_listeners = changes.iter().find_map(|change| {
            let after = self.after(before, change)?;
            let is_named = named.is_some() && !change.name.is_empty();
            let is_changed = after.changed_since(before).any(is_listener_setting);
            (is_named || is_changed).then_some((&change.name, after))
        });

        // The controller authorizes first. Only an administrator may learn something about this
        // node's properties, or make it open a file or a port.
        let mut refused = None;
        if !refusals.is_empty() || of_listeners.is_some() {
            let mut trial = self.send(validate_only(request.clone())).await?.reply;
            let allowed = allowed_brokers(&mut trial);
            refusals.retain(|name, _| allowed.contains(name));

            if let Some((name, after)) = of_listeners
                && allowed.contains(name)
                && !refusals.contains_key(name)
                && let Err(reason) = self.listening.check(after, named.as_deref()).await
            {
                refusals.insert(name.clone(), reason);
            }

            // What failed in the trial was not checked here, so it must not get a second chance.
            let is_withheld = |kind: i8, name: &Str| {
                let name = name.to_string();
                kind == ConfigResource::BROKER
                    && (refusals.contains_key(&name) || !allowed.contains(&name))
            };
            remove_resources(&mut request, &is_withheld);
            keep_refused(&mut trial, &is_withheld, &refusals);
            refused = Some(trial);
        }

        let mut committed = self.send(request).await?;
        if let Some(refused) = refused {
            append_results(&mut committed.reply, refused);
        }

        self.until_applied(committed.visible_at).await;
        Ok(committed)
    }

    async fn send(&self, request: Request) -> Result<CommittedReply, NoController> {
        self.controller
            .send_for(request, self.requester.clone())
            .await
    }

    /// The dynamic settings of this node after `change`; `None` if it concerns another broker.
    fn after<'a>(&self, before: Dynamic<'a>, change: &'a BrokerChange) -> Option<Dynamic<'a>> {
        if change.name.is_empty() {
            let cluster = &change.after;
            Some(Dynamic { cluster, ..before })
        } else if change.name == self.listening.file.node_id.to_string() {
            let own = &change.after;
            Some(Dynamic { own, ..before })
        } else {
            None
        }
    }

    fn check_values(&self, image: &Image, change: &BrokerChange) -> Result<(), String> {
        let file = &self.listening.file;
        let before = dynamic(image, file.node_id);
        if let Some(after) = self.after(before, change) {
            return file
                .check_change(before, after)
                .map_err(|error| error.to_string());
        }

        // Kafka refuses every change of another broker. Here a broker that is down can be cordoned,
        // or freed of a bad setting. But only a broker itself can check its listeners and its paths.
        let stored = image.overrides(&ConfigResource {
            kind: ConfigResource::BROKER,
            name: change.name.clone(),
        });
        let mut new = change
            .after
            .iter()
            .filter(|(key, value)| stored.get(*key) != Some(*value));
        if new.any(|(key, _)| is_listener_rule(key)) {
            return Err(format!(
                "Unexpected broker id, expected {}, but received {}",
                file.node_id, change.name
            ));
        }

        change
            .check_foreign_cordon(stored)
            .map_err(|error| error.message)
    }

    /// Waits until the listeners follow the metadata below `offset`, so that the change is in effect
    /// when the administrator gets the answer.
    async fn until_applied(&self, offset: Offset) {
        let shown = self
            .broker
            .until(|snapshot| snapshot.image.next_offset() >= offset);
        let runtime = &self.listening.runtime;
        if runtime.timeout(APPLY_TIMEOUT, shown).await.is_ok() {
            self.listening.update().await;
        }
    }
}

fn validate_only(mut request: Request) -> Request {
    match &mut request {
        Request::AlterConfigs(request) => request.validate_only = true,
        Request::ReplaceConfigs(request) => request.validate_only = true,
        _ => {}
    }
    request
}

fn remove_resources(request: &mut Request, is_removed: &dyn Fn(i8, &Str) -> bool) {
    match request {
        Request::AlterConfigs(request) => request
            .resources
            .retain(|resource| !is_removed(resource.resource_type, &resource.resource_name)),
        Request::ReplaceConfigs(request) => request
            .resources
            .retain(|resource| !is_removed(resource.resource_type, &resource.resource_name)),
        _ => {}
    }
}

/// Evaluates `$body` with the results of `$reply`, whose type differs between the two APIs.
macro_rules! with_results {
    ($reply:expr, |$results:ident| $body:expr) => {
        match $reply {
            Reply::AlterConfigs(response) => {
                let $results = &mut response.responses;
                $body
            }
            Reply::ReplaceConfigs(response) => {
                let $results = &mut response.responses;
                $body
            }
            _ => {}
        }
    };
}

/// The names of the brokers whose change the controller would store.
fn allowed_brokers(trial: &mut Reply) -> BTreeSet<String> {
    let mut names = BTreeSet::new();
    with_results!(trial, |results| for result in results.iter() {
        let is_allowed = result.error_code == ErrorCode::None.code();
        if is_allowed && result.resource_type == ConfigResource::BROKER {
            names.insert(result.resource_name.to_string());
        }
    });
    names
}

/// Keeps only the results of withheld resources, and gives those in `refusals` their error.
fn keep_refused(trial: &mut Reply, is_withheld: &dyn Fn(i8, &Str) -> bool, refusals: &Refusals) {
    with_results!(trial, |results| {
        results.retain(|result| is_withheld(result.resource_type, &result.resource_name));
        for result in results.iter_mut() {
            if let Some(reason) = refusals.get(result.resource_name.as_str()) {
                result.error_code = ErrorCode::InvalidRequest.code();
                result.error_message = Some(Str::copy_from(reason));
            }
        }
    });
}

fn append_results(reply: &mut Reply, more: Reply) {
    match (reply, more) {
        (Reply::AlterConfigs(reply), Reply::AlterConfigs(more)) => {
            reply.responses.extend(more.responses);
        }
        (Reply::ReplaceConfigs(reply), Reply::ReplaceConfigs(more)) => {
            reply.responses.extend(more.responses);
        }
        _ => {}
    }
}
