//! Whether nodes with two versions of the properties can be one cluster, as they must be while the
//! pods are replaced. Pure.

use std::collections::BTreeMap;

use milena_config::read_properties;

use super::error::{Error, Refusal};

const FIXED_VOTERS: &str = "controller.quorum.voters";

/// The properties that all nodes of one revision share.
pub struct Shared(BTreeMap<String, String>);

impl Shared {
    pub fn parse(text: &str) -> Result<Shared, Error> {
        let settings = read_properties(text.as_bytes(), "settings")?;
        let pairs = settings
            .into_iter()
            .map(|setting| (setting.key, setting.value));
        Ok(Shared(pairs.collect()))
    }

    pub fn has_fixed_voters(&self) -> bool {
        self.0.contains_key(FIXED_VOTERS)
    }

    pub fn has_authorizer(&self) -> bool {
        self.list("authorizer.class.name")
            .any(|name| !name.is_empty())
    }

    /// The hosts of the controllers.
    pub fn controllers(&self) -> Vec<&str> {
        let addresses = self
            .list(FIXED_VOTERS)
            .chain(self.list("controller.quorum.bootstrap.servers"));
        addresses
            .filter_map(|address| address.rsplit([':', '@']).nth(1))
            .collect()
    }

    /// The first directory for records, and that of the metadata log.
    pub fn main_directories(&self) -> [Option<&str>; 2] {
        let first = self.list("log.dirs").next();
        [first, self.list("metadata.log.dir").next().or(first)]
    }

    /// Fails unless each side has the listeners at which the other connects to it.
    pub fn check_reaches(&self, next: &Shared) -> Result<(), Refusal> {
        for side in [self, next] {
            for key in ["controller.listener.names", "inter.broker.listener.name"] {
                let listener = side.list(key).next().unwrap_or_default();
                let before = self.protocol(listener);
                let after = next.protocol(listener);
                if before != after {
                    return Err(Refusal::OtherProtocol {
                        listener: listener.to_owned(),
                        before: before.to_owned(),
                        after: after.to_owned(),
                    });
                }
            }
        }
        Ok(())
    }

    fn protocol(&self, listener: &str) -> &str {
        self.list("listener.security.protocol.map")
            .filter_map(|entry| entry.split_once(':'))
            .find(|(name, _)| name.eq_ignore_ascii_case(listener))
            .map_or("absent", |(_, protocol)| protocol)
    }

    fn list(&self, key: &str) -> impl Iterator<Item = &str> + use<'_> {
        self.0
            .get(key)
            .into_iter()
            .flat_map(|value| value.split(','))
    }
}

#[cfg(test)]
mod tests {
    use super::Shared;

    #[test]
    fn only_neighbouring_stages_of_logins_reach_each_other() {
        let open = "CLIENTS:PLAINTEXT,CONTROLLER:PLAINTEXT";
        let closed = "LOGINS:SASL_PLAINTEXT,QUORUM:SASL_PLAINTEXT";
        let stages = [
            ("CLIENTS", "CONTROLLER", open.to_owned()),
            ("CLIENTS", "CONTROLLER,QUORUM", format!("{open},{closed}")),
            ("LOGINS", "QUORUM,CONTROLLER", format!("{open},{closed}")),
            (
                "LOGINS",
                "QUORUM",
                format!("CLIENTS:SASL_PLAINTEXT,{closed}"),
            ),
        ];
        let stages = stages.map(|(brokers, controllers, map)| {
            let text = format!(
                "inter.broker.listener.name={brokers}\ncontroller.listener.names={controllers}\n\
                 listener.security.protocol.map={map}"
            );
            Shared::parse(&text).unwrap()
        });

        for (from, running) in stages.iter().enumerate() {
            for (to, next) in stages.iter().enumerate() {
                let is_allowed = running.check_reaches(next).is_ok();
                assert_eq!(is_allowed, from.abs_diff(to) <= 1, "from {from} to {to}");
            }
        }
    }
}
