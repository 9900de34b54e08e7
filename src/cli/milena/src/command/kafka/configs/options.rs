//! The flags of `kafka-configs`, and the entities and changes that they name.

use std::collections::BTreeMap;

use clap::{ArgGroup, Args, ValueEnum};
use milena_terminal::input::sources;

use crate::command::kafka::failure::Outcome;
use crate::command::kafka::session::Nodes;
use crate::command::resource_settings::Changes;

/// Shows and changes settings, quotas and SCRAM passwords.
#[derive(Args)]
#[command(group(ArgGroup::new("action").required(true)))]
#[command(group(ArgGroup::new("change").multiple(true).conflicts_with("describe")))]
#[command(group(ArgGroup::new("short").multiple(true).conflicts_with_all(["entity_type", "entity_name"])))]
pub struct Configs {
    #[command(flatten)]
    pub nodes: Nodes,
    /// Show what is set
    #[arg(long, group = "action")]
    pub describe: bool,
    /// Change it
    #[arg(long, group = "action", requires = "change")]
    alter: bool,
    /// Also show defaults, and what a broker was started with
    #[arg(long)]
    pub all: bool,
    /// The kind of entity; users and clients can be combined
    #[arg(long, value_name = "TYPE")]
    entity_type: Vec<Kind>,
    /// The entity; --entity-default, without a name, is the default of its kind
    #[arg(long, value_name = "NAME")]
    entity_name: Vec<String>,
    /// Settings, such as a=1,b=[2,3]
    #[arg(long, group = "change", value_name = "SETTINGS")]
    add_config: Option<String>,
    /// A properties file with settings
    #[arg(
        long,
        group = "change",
        value_name = "FILE",
        conflicts_with = "add_config"
    )]
    add_config_file: Option<String>,
    /// The keys to remove, separated by commas
    #[arg(long, group = "change", value_name = "KEYS", value_delimiter = ',')]
    delete_config: Vec<String>,
    /// This topic
    #[arg(long, group = "short")]
    topic: Option<String>,
    /// This client id
    #[arg(long, group = "short")]
    client: Option<String>,
    /// This user
    #[arg(long, group = "short")]
    user: Option<String>,
    /// This broker
    #[arg(long, group = "short")]
    broker: Option<String>,
    /// The loggers of this broker
    #[arg(long, group = "short")]
    broker_logger: Option<String>,
    /// This address
    #[arg(long, group = "short")]
    ip: Option<String>,
    /// This subscription to client metrics
    #[arg(long, group = "short")]
    client_metrics: Option<String>,
    /// This group
    #[arg(long, group = "short")]
    group: Option<String>,
    /// The default of client ids
    #[arg(long, group = "short")]
    client_defaults: bool,
    /// The default of users
    #[arg(long, group = "short")]
    user_defaults: bool,
    /// The default of brokers
    #[arg(long, group = "short")]
    broker_defaults: bool,
    /// The default of addresses
    #[arg(long, group = "short")]
    ip_defaults: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Kind {
    Topics,
    Clients,
    Users,
    Brokers,
    BrokerLoggers,
    Ips,
    ClientMetrics,
    Groups,
}

impl Kind {
    /// Such as `topic`.
    pub fn singular(self) -> String {
        let value = self.to_possible_value().expect("no kind is hidden");
        value.get_name().trim_end_matches('s').to_owned()
    }

    pub fn has_quotas(self) -> bool {
        matches!(self, Kind::Users | Kind::Clients | Kind::Ips)
    }
}

/// The entities of one kind that are meant.
#[derive(Clone, Copy)]
pub struct Selector<'a> {
    pub kind: Kind,
    /// `None` means all, and the empty name the default.
    pub name: Option<&'a str>,
}

impl Configs {
    /// One selector, or one for users and one for clients.
    pub fn selectors(&self) -> Outcome<Vec<Selector<'_>>> {
        let mut names = self.entity_name.iter().map(String::as_str);
        let mut selectors = Vec::new();
        for &kind in &self.entity_type {
            let name = names.next();
            selectors.push(Selector { kind, name });
        }
        if names.next().is_some() {
            return Err("each --entity-name needs an --entity-type".into());
        }

        for (kind, name) in [
            (Kind::Topics, self.topic.as_deref()),
            (Kind::Clients, self.client.as_deref()),
            (Kind::Users, self.user.as_deref()),
            (Kind::Brokers, self.broker.as_deref()),
            (Kind::BrokerLoggers, self.broker_logger.as_deref()),
            (Kind::Ips, self.ip.as_deref()),
            (Kind::ClientMetrics, self.client_metrics.as_deref()),
            (Kind::Groups, self.group.as_deref()),
            (Kind::Clients, self.client_defaults.then_some("")),
            (Kind::Users, self.user_defaults.then_some("")),
            (Kind::Brokers, self.broker_defaults.then_some("")),
            (Kind::Ips, self.ip_defaults.then_some("")),
        ] {
            if name.is_some() {
                selectors.push(Selector { kind, name });
            }
        }

        for selector in &selectors {
            self.check(*selector)?;
        }
        match Vec::from_iter(selectors.iter().map(|selector| selector.kind))[..] {
            [_] | [Kind::Users, Kind::Clients] | [Kind::Clients, Kind::Users] => Ok(selectors),
            _ => Err("give one --entity-type, or users and clients together".into()),
        }
    }

    fn check(&self, Selector { kind, name }: Selector<'_>) -> Outcome {
        let is_node = matches!(kind, Kind::Brokers | Kind::BrokerLoggers);
        let problem = match name {
            None if self.alter || kind == Kind::BrokerLoggers => "needs --entity-name",
            Some("") if kind.has_quotas() || kind == Kind::Brokers => return Ok(()),
            Some("") => "has no --entity-default",
            Some(id) if is_node && id.parse::<i32>().is_err() => "is named by a number",
            _ => return Ok(()),
        };
        Err(format!("a {} {problem}", kind.singular()).into())
    }

    /// No error repeats a value, which may be a password.
    pub fn changes(&self) -> Outcome<Changes> {
        let mut added = BTreeMap::new();
        for setting in sources::read_settings(self.add_config_file.as_deref())? {
            added.insert(setting.key, Some(setting.value));
        }

        let mut is_in_brackets = false;
        let ends_setting = |character| {
            is_in_brackets = character == '[' || (is_in_brackets && character != ']');
            character == ',' && !is_in_brackets
        };
        let list = self.add_config.as_deref().unwrap_or_default();
        for setting in list.split_terminator(ends_setting) {
            let pair = setting.split_once('=');
            let (key, value) = pair.ok_or("--add-config takes KEY=VALUE or KEY=[ONE,TWO]")?;
            let value = value.replace(['[', ']'], "");
            added.insert(key.trim().to_owned(), Some(value.trim().to_owned()));
        }

        let deleted = self
            .delete_config
            .iter()
            .map(|key| (key.trim().to_owned(), None));
        Ok(deleted.chain(added).collect())
    }
}
