//! Keeps the key set of a listener current. One task does all the loading, so no login can cause
//! more than one request at a time, and a provider that is down leaves the last keys in place.

use std::sync::Arc;
use std::time::Duration;

use milena_machine::exponential_backoff;
use milena_runtime::{BoxFuture, Lane, Runtime, Shared, Signal, Task};
use milena_security::sasl::{ClientError, KeySet, KeySetSettings, KeySource, SettingsError};
use milena_types::Instant;

use crate::location::Location;
use crate::provider::Resource;

/// The least time between two loads that tokens with unknown keys cause.
const UNKNOWN_KEY_PAUSE: Duration = Duration::from_secs(10);
/// How long a login waits for such a load.
const UNKNOWN_KEY_WAIT: Duration = Duration::from_secs(3);

/// Loads a key set, and loads it again from time to time until the result is dropped. A provider
/// that does not answer is tried for `settings.max_backoff`.
pub async fn load_key_set(
    runtime: &Runtime,
    settings: KeySetSettings,
) -> Result<Arc<dyn KeySource>, SettingsError> {
    let location = Location::new(runtime, &settings.endpoint, None)?;
    let invalid = |reason| SettingsError(format!("{}: {reason}", settings.endpoint.key));

    let deadline = runtime.clock.now().after(settings.max_backoff);
    let is_web = matches!(location, Location::Web(_));
    let mut failures = 0;
    let keys = loop {
        let error = match load(&location).await {
            Ok(keys) => break keys,
            Err(error) => error,
        };

        // The backoff has no maximum: a pause that would pass the deadline ends the attempts.
        let pause = exponential_backoff(settings.backoff, Duration::MAX, failures);
        let can_retry = is_web && error.is_retriable();
        if !can_retry || runtime.clock.now().after(pause) >= deadline {
            return Err(invalid(error.to_string()));
        }
        runtime.sleep(pause).await;
        failures = failures.saturating_add(1);
    };
    if keys.is_empty() {
        return Err(invalid(format!(
            "{location} has no signing key of RSA with 2048 bits or more, P-256, P-384 or Ed25519"
        )));
    }

    let state = runtime.shared(State {
        keys: Arc::new(keys),
        requested: 0,
        served: 0,
        last_request: None,
    });
    let loader = Arc::new(Loader {
        runtime: runtime.clone(),
        location,
        settings,
        state,
        changed: Signal::new(),
    });
    let task = runtime.spawn(Lane::Data, "key set", loader.clone().run());
    Ok(Arc::new(Current { loader, task }))
}

async fn load(location: &Location) -> Result<KeySet, ClientError> {
    let text = location.read(Resource::KeySet).await?;
    KeySet::parse(text.as_bytes())
        .map_err(|reason| ClientError::Refused(format!("{location} {reason}")))
}

struct Loader {
    runtime: Runtime,
    location: Location,
    settings: KeySetSettings,
    state: Shared<State>,
    changed: Signal,
}

struct State {
    keys: Arc<KeySet>,
    /// How many loads logins have asked for, and how many of them have ended.
    requested: u64,
    served: u64,
    last_request: Option<Instant>,
}

impl Loader {
    async fn run(self: Arc<Loader>) {
        let KeySetSettings {
            refresh,
            backoff,
            max_backoff,
            ..
        } = self.settings;

        let mut failures: u32 = 0;
        loop {
            let pause = match failures {
                0 => refresh,
                _ => exponential_backoff(backoff, max_backoff, failures - 1),
            };
            let wanted = self
                .changed
                .until(|| self.state.with_now(|state| state.served < state.requested));
            // Load when the time is up, or as soon as a login waits.
            let _ = self.runtime.timeout(pause, wanted).await;

            let requested = self.state.with(|state| state.requested).await;
            match load(&self.location).await {
                Ok(keys) => {
                    failures = 0;
                    self.replace(keys);
                }
                Err(error) => {
                    if failures == 0 {
                        tracing::warn!(
                        %error,
                        "the key set cannot be loaded; its last keys stay in use"
                                            );
                    }
                    failures = failures.saturating_add(1);
                }
            }

            self.state.with(|state| state.served = requested).await;
            self.changed.raise();
        }
    }

    fn replace(&self, keys: KeySet) {
        let keys = Arc::new(keys);
        let previous = self
            .state
            .with_now(|state| std::mem::replace(&mut state.keys, keys.clone()));
        if previous == keys {
            return;
        }

        if keys.is_empty() {
            tracing::warn!(
            location = %self.location,
            "the key set has no usable key, so every token is refused"
                    )
        } else {
            tracing::info!(location = %self.location, "the key set has changed")
        }
    }
}

/// The keys of a listener. Dropping it stops the task that loads them.
struct Current {
    loader: Arc<Loader>,
    task: Task,
}

impl KeySource for Current {
    fn keys(&self) -> Arc<KeySet> {
        self.loader.state.with_now(|state| state.keys.clone())
    }

    fn refresh(&self) -> BoxFuture<'_, ()> {
        Box::pin(async {
            let Loader {
                runtime,
                state,
                changed,
                ..
            } = &*self.loader;

            let now = runtime.clock.now();
            let (wanted, requested_at) = state
                .with(|state| match state.last_request {
                    // Logins share a recent request, so that made-up key ids cannot flood the provider.
                    Some(last) if now.since(last) < UNKNOWN_KEY_PAUSE => (state.requested, last),
                    _ => {
                        state.requested += 1;
                        state.last_request = Some(now);
                        (state.requested, now)
                    }
                })
                .await;
            changed.raise();

            // After the wait, the token is checked with the keys that there are.
            let loaded = changed.until(|| state.with_now(|state| state.served >= wanted));
            let wait = requested_at.after(UNKNOWN_KEY_WAIT).since(now);
            let _ = runtime.timeout(wait, loaded).await;
        })
    }
}

impl Drop for Current {
    fn drop(&mut self) {
        self.task.abort();
    }
}
