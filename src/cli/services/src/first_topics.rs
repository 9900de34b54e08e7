//! `--topic` and `KAFKA_CREATE_TOPICS`: the topics that a broker creates at each start, unless they
//! exist.

use std::time::Duration;

use milena_client::{Client, ClientConfig, HostPort, NewTopic, Security};
use milena_config::{ConfigSources, HttpAuthentication, ServerConfig};
use milena_node::Node;
use milena_node::services::ServiceListeners;
use milena_rpc::ClientSecurity;
use milena_runtime::Runtime;
use milena_security::sasl::{Mechanism, SaslClient};
use milena_terminal::input::configuration::CREATE_TOPICS;
use milena_terminal::input::sources::LocalSources;
use milena_terminal::{Problem, output};
use milena_types::{ErrorCode, TopicName};

const LOGGER: &str = "milena::services::first_topics";

/// The audit log shows the topics as created by this service.
const SERVICE: &str = "setup";
const RETRY_DELAY_MAX: Duration = Duration::from_secs(30);

/// The topics that are still to be created.
pub struct FirstTopics {
    /// Each with the option or the variable that names it.
    missing: Vec<(&'static str, NewTopic)>,
    config: ServerConfig,
}

impl FirstTopics {
    /// The `given` topics, and those of the variables. Controllers may share the variables with
    /// brokers, and create nothing.
    pub fn read(config: &ServerConfig, given: Vec<NewTopic>) -> Result<FirstTopics, Problem> {
        if !given.is_empty() && !config.roles.broker {
            return Err("--topic: only a broker can create topics".to_owned());
        }

        let list = LocalSources
            .variable(CREATE_TOPICS)
            .filter(|_| config.roles.broker);
        let separators = LocalSources.variable(&format!("{CREATE_TOPICS}_SEPARATOR"));
        // Compose files write a line end as bash does.
        let separators = separators.as_deref().unwrap_or(",").replace("$'\\n'", "\n");

        let mut missing = Vec::from_iter(given.into_iter().map(|topic| ("--topic", topic)));
        for entry in list
            .unwrap_or_default()
            .split(|letter| separators.contains(letter))
        {
            let entry = entry.trim().trim_matches(['"', '\'']);
            if !entry.is_empty() {
                let topic = parse(entry).ok_or_else(|| {
                    format!("{CREATE_TOPICS}: `{entry}` is not NAME:PARTITIONS:REPLICAS[:POLICY] with any --config=KEY=VALUE behind it")
                })?;
                missing.push((CREATE_TOPICS, topic));
            }
        }

        // No user logs in at the listeners that are opened for this.
        let mut config = config.clone();
        config.http.authentication = HttpAuthentication::None;
        Ok(FirstTopics { missing, config })
    }

    /// Creates the topics that the running brokers suffice for. Fails if one can never be created.
    pub async fn create(&mut self, runtime: &Runtime, node: &Node) -> Result<(), Problem> {
        if self.missing.is_empty() {
            return Ok(());
        }

        // The node's own listeners may demand a login, or advertise an address outside the container.
        let listeners = ServiceListeners::open(runtime, node, &self.config).await?;
        let secret = listeners.secrets[SERVICE].expose();
        let login = SaslClient::with_password(Mechanism::Plain, SERVICE, secret);
        let security = Security::from(ClientSecurity::new(None, Some(login)));
        let address = HostPort {
            host: listeners.address().ip().to_string(),
            port: listeners.address().port(),
        };

        let client =
            Client::with_security(runtime, vec![address], ClientConfig::default(), security);
        let created = self.create_with(&client).await;
        drop(client);
        listeners.stop().await;
        created
    }

    /// Repeats [`FirstTopics::create`] until the other brokers have come.
    pub async fn create_rest(&mut self, runtime: &Runtime, node: &Node) -> Result<(), Problem> {
        let mut delay = Duration::from_millis(250);
        while !self.missing.is_empty() {
            runtime.sleep(delay).await;
            delay = RETRY_DELAY_MAX.min(2 * delay);
            self.create(runtime, node).await?;
        }
        Ok(())
    }

    async fn create_with(&mut self, client: &Client) -> Result<(), Problem> {
        for (origin, topic) in std::mem::take(&mut self.missing) {
            let results = client.create_topics(std::slice::from_ref(&topic)).await;
            let created =
                results.and_then(|all| all.into_iter().try_for_each(|one| one.result.map(drop)));
            let Err(error) = created else {
                output::line(format_args!("milena: created topic {}", topic.name));
                continue;
            };

            match error.code() {
                Some(ErrorCode::TopicAlreadyExists) => {}
                Some(ErrorCode::InvalidReplicationFactor) | None => {
                    tracing::warn!(target: LOGGER, "{origin} tries again: {error}");
                    self.missing.push((origin, topic));
                }
                Some(_) => return Err(format!("{origin}: {error}")),
            }
        }
        Ok(())
    }
}

/// Parses the value of `--topic`.
pub fn parse_option(text: &str) -> Result<NewTopic, &'static str> {
    parse(text).ok_or("expected a name and a number of partitions, such as orders:6")
}

/// A missing number is the brokers' default.
fn parse(entry: &str) -> Option<NewTopic> {
    let mut parts = entry.splitn(4, ':').map(str::trim);
    let name = TopicName::new(parts.next()?).ok()?;
    let mut number = || match parts.next() {
        None | Some("") => Some(-1),
        Some(text) => text.parse::<i32>().ok().filter(|count| *count > 0),
    };

    let mut topic = NewTopic::new(name.as_str(), number()?, number()?.try_into().ok()?);
    topic.configs = settings_in(parts.next().unwrap_or_default())?;
    Some(topic)
}

/// The fourth field: a cleanup policy, and further settings as `kafka-topics` takes them. Other images
/// pass the field on to that tool, so people put them there.
fn settings_in(field: &str) -> Option<Vec<(String, String)>> {
    let mut settings = Vec::new();
    let (policy, options) = field.split_at(field.find("--").unwrap_or(field.len()));
    if !policy.trim().is_empty() {
        settings.push(("cleanup.policy".to_owned(), policy.trim().to_owned()));
    }

    let mut words = options.split_whitespace();
    while let Some(word) = words.next() {
        let setting = match word {
            "--config" => words.next()?,
            _ => word.strip_prefix("--config=")?,
        };
        let (key, value) = setting.split_once('=')?;
        settings.push((key.to_owned(), value.to_owned()));
    }
    Some(settings)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn settings(entry: &str) -> Option<Vec<String>> {
        let settings = parse(entry)?.configs.into_iter();
        Some(
            settings
                .map(|(key, value)| format!("{key}={value}"))
                .collect(),
        )
    }

    #[test]
    fn the_fourth_field_may_have_settings_behind_the_policy() {
        let entry =
            "parcels:2:1:delete --config=retention.ms=90000 --config segment.bytes=20000000";
        let expected = [
            "cleanup.policy=delete",
            "retention.ms=90000",
            "segment.bytes=20000000",
        ];
        assert_eq!(settings(entry).unwrap(), expected);
        assert_eq!(settings("a:1:1:--config=x=1").unwrap(), ["x=1"]);
        assert_eq!(
            settings("a:1:1:compact,delete").unwrap(),
            ["cleanup.policy=compact,delete"]
        );
        assert_eq!(
            settings("a:1:1:compact, delete").unwrap(),
            ["cleanup.policy=compact, delete"]
        );
        assert_eq!(settings("a:1:1:"), Some(Vec::new()));
    }

    #[test]
    fn any_other_option_is_refused() {
        for entry in [
            "a:1:1:delete --force",
            "a:1:1:delete --config",
            "a:1:1:delete --config=x",
        ] {
            assert_eq!(settings(entry), None, "{entry}");
        }
    }
}
