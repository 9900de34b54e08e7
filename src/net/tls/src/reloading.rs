//! Keeps a side's configuration in step with its settings and files. The files are compared when a
//! connection is made, so no task or timer is needed. What cannot be used never replaces what
//! works.

use std::sync::Arc;
use std::time::Duration;

use milena_config::TlsSettings;
use milena_runtime::Runtime;
use milena_runtime::sync::Mutex;
use milena_types::Instant;
use rustls::sign::CertifiedKey;

use crate::TlsError;
use crate::configs::{Parts, Peers, Side};
use crate::expiry::Expiry;
use crate::files::Contents;
use crate::own_chain::OwnChain;

/// The shortest time between two looks at the files.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// A configuration, and what it was made from.
struct Loaded<C> {
    settings: Arc<TlsSettings>,
    contents: Contents,
    key: Option<Arc<CertifiedKey>>,
    expiry: Expiry,
    config: Arc<C>,
}

struct State<C> {
    /// The latest settings. Those of `loaded` are older while these cannot be used.
    wanted: Arc<TlsSettings>,
    loaded: Option<Arc<Loaded<C>>>,
    next_check: Instant,
    /// The last problem, so that it is logged once.
    logged: Option<TlsError>,
}

pub(crate) struct Reloading<C> {
    peers: Peers,
    state: Mutex<State<C>>,
}

impl<C: Side> Reloading<C> {
    pub(crate) fn new(settings: TlsSettings, peers: Peers) -> Reloading<C> {
        let state = State {
            wanted: Arc::new(settings),
            loaded: None,
            next_check: Instant(0),
            logged: None,
        };
        Reloading {
            peers,
            state: Mutex::new(state),
        }
    }

    /// The configuration for a new connection. Fails only if none has ever been loaded.
    pub(crate) async fn config(&self, runtime: &Runtime) -> Result<Arc<C>, TlsError> {
        let now = runtime.clock.now();
        let mut state = self.state.lock().await;
        let wanted = state.wanted.clone();

        let Some(old) = state.loaded.clone() else {
            // Anyone can connect to a server, and reading a store is slow.
            if C::IS_SERVER
                && now < state.next_check
                && let Some(error) = &state.logged
            {
                return Err(error.clone());
            }

            let first = self.load(runtime, wanted, None).await;
            state.next_check = now.after(CHECK_INTERVAL);
            state.logged = first.as_ref().err().cloned();
            return Ok(state.loaded.insert(first?).config.clone());
        };
        if now < state.next_check {
            return Ok(old.config.clone());
        }

        state.next_check = now.after(CHECK_INTERVAL);

        // Other connections do not wait for the files.
        drop(state);
        let new = self.load(runtime, wanted.clone(), Some(old.clone())).await;
        let mut state = self.state.lock().await;

        match new {
            // The settings were replaced while the files were read, so the result is out of date.
            _ if !Arc::ptr_eq(&state.wanted, &wanted) => {}
            Ok(new) => {
                if !Arc::ptr_eq(&new, &old) {
                    let keystore = &wanted.keystore_location;
                    let truststore = &wanted.truststore_location;
                    tracing::info!(
                        keystore,
                        truststore,
                        "new connections use the changed TLS stores"
                    );
                }

                state.loaded = Some(new);
                state.logged = None;
            }
            Err(error) if state.logged.as_ref() == Some(&error) => {}
            Err(error) => {
                tracing::error!("the earlier TLS stores stay in use: {error}");
                state.logged = Some(error);
            }
        }

        Ok(state.loaded.as_ref().unwrap_or(&old).config.clone())
    }

    /// When the stores expire that a new connection would get.
    pub(crate) async fn expiry(&self, runtime: &Runtime) -> Expiry {
        // A renewed file counts even if no client has connected since.
        let _ = self.config(runtime).await;

        let state = self.state.lock().await;
        let loaded = state.loaded.as_ref();
        loaded.map(|loaded| loaded.expiry).unwrap_or_default()
    }

    /// Whether `settings` could replace the current ones.
    pub(crate) async fn check(
        &self,
        runtime: &Runtime,
        settings: TlsSettings,
    ) -> Result<(), TlsError> {
        let old = self.state.lock().await.loaded.clone();
        self.load(runtime, Arc::new(settings), old).await.map(drop)
    }

    /// Uses `settings` from now on, or from when their files can be used.
    pub(crate) async fn reconfigure(&self, runtime: &Runtime, settings: TlsSettings) {
        let mut state = self.state.lock().await;
        if *state.wanted == settings {
            return;
        }

        state.wanted = Arc::new(settings);
        state.next_check = Instant(0);
        drop(state);

        // Without an earlier configuration, the next connection reports the error.
        let _ = self.config(runtime).await;
    }

    /// Returns `old` if nothing has changed.
    async fn load(
        &self,
        runtime: &Runtime,
        settings: Arc<TlsSettings>,
        old: Option<Arc<Loaded<C>>>,
    ) -> Result<Arc<Loaded<C>>, TlsError> {
        let peers = self.peers;
        let needs_trust = match peers {
            Peers::Trusted => C::checks_others(&settings)?,
            Peers::Nodes => {
                // A node always checks its own certificate. The call only rejects invalid settings.
                C::checks_others(&settings)?;
                true
            }
            Peers::Itself | Peers::Unchecked => false,
        };
        let contents = Contents::read(runtime, &settings, needs_trust).await?;
        if let Some(old) = &old
            && old.settings == settings
            && old.contents == contents
        {
            return Ok(old.clone());
        }

        let clock = runtime.clock.clone();
        let build = move || {
            let parts = Parts::new(&settings, &contents, peers, clock)?;
            let key = parts.keys.first().cloned();
            let expiry = parts.expiry;
            if let Some(key) = &key {
                let chain = OwnChain::of(key)?;

                // A listener opens with an expired certificate, which its clients refuse until it is
                // renewed. An error would stop replication and all other listeners too. Nor may
                // that certificate block other changes, such as a stricter trust store.
                let old_key = old.as_ref().and_then(|old| old.key.as_ref());
                let is_replacement = old_key.is_some_and(|old_key| old_key.cert != key.cert);
                if !C::IS_SERVER || is_replacement {
                    chain.check_leaf_dates(parts.now())?;
                }

                if let Some(old_key) = old_key {
                    // A client that trusts only its own certificate must keep the same one as the
                    // listener.
                    let is_served = C::IS_SERVER || peers == Peers::Itself;
                    let old_chain = OwnChain::of(old_key)?;
                    chain.check_same_names(&old_chain, &settings)?;
                    chain.check_replaces(&old_chain, is_served, parts.now())?;
                }

                if let Err(error) = chain.check(parts.now()) {
                    let keystore = &settings.keystore_location;
                    tracing::warn!(keystore, "peers may refuse the key store: {error}");
                }
            }

            let config = Arc::new(C::build(&settings, parts)?);
            Ok(Arc::new(Loaded {
                settings,
                contents,
                key,
                expiry,
                config,
            }))
        };
        runtime.blocking(build).await
    }
}
