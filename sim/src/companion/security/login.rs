//! Opens connections with a password.

use std::collections::BTreeMap;
use std::time::Duration;

use milena_rpc::{ClientSecurity, RpcClient, RpcConfig, RpcError};
use milena_runtime::Runtime;
use milena_security::sasl::ScramMechanism;

use crate::control_plane::nodes::PORT;

pub(super) const PLAIN_MODULE: &str = "org.apache.kafka.common.security.plain.PlainLoginModule";
pub(super) const SCRAM_MODULE: &str = "org.apache.kafka.common.security.scram.ScramLoginModule";
/// The time limit of a login and of a request.
const TIMEOUT: Duration = Duration::from_secs(6);

/// The password of a user of PLAIN.
pub(super) fn fixed_password(user: &str) -> String {
    format!("{user}secret")
}

/// The logins of one user. Each is kept, so that a password is hashed as seldom as by a real
/// client.
pub(super) struct Logins {
    runtime: Runtime,
    user: &'static str,
    known: BTreeMap<(Option<i8>, String), ClientSecurity>,
}

impl Logins {
    pub(super) fn new(runtime: &Runtime, user: &'static str) -> Logins {
        Logins {
            runtime: runtime.clone(),
            user,
            known: BTreeMap::new(),
        }
    }

    /// Logs in at `broker` with the SCRAM mechanism of this code, or with PLAIN.
    pub(super) async fn connect(
        &mut self,
        broker: &str,
        client_id: &str,
        scram: Option<i8>,
        password: &str,
    ) -> Result<RpcClient, RpcError> {
        let key = (scram, password.to_owned());
        if !self.known.contains_key(&key) {
            let (mechanism, module) = match scram.and_then(ScramMechanism::from_code) {
                Some(scram) => (scram.name(), SCRAM_MODULE),
                None => ("PLAIN", PLAIN_MODULE),
            };
            let jaas = format!(
                "{module} required username={} password={password};",
                self.user
            );
            let properties = [
                ("security.protocol", "SASL_PLAINTEXT"),
                ("sasl.mechanism", mechanism),
                ("sasl.jaas.config", &jaas),
            ];
            let properties = properties
                .map(|(key, value)| (key.to_owned(), value.to_owned()))
                .into();
            let security = ClientSecurity::from_properties(&self.runtime, &properties)
                .await
                .expect("valid settings");
            self.known.insert(key.clone(), security);
        }

        let config = RpcConfig {
            connect_timeout: TIMEOUT,
            request_timeout: TIMEOUT,
            security: self.known[&key].clone(),
            ..RpcConfig::new(client_id)
        };
        RpcClient::connect_with(&self.runtime, broker, PORT, &config).await
    }
}
