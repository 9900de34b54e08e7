//! The options that say what a mirror copies, and how it reaches its source.

use std::num::NonZeroU64;

use clap::Args;
use milena_client::{Client, HostPort};
use milena_mirror_admin::Kind;
use milena_mirror_requests::source;
use milena_mirror_rules::{Login, Options};
use milena_runtime::Runtime;
use milena_terminal::Problem;
use milena_terminal::input::client_file::ClientFile;
use milena_terminal::input::sources;

/// Each store, and the keys that take its content.
const STORES: [(&str, &[&str]); 2] = [
    ("ssl.truststore", &["ssl.truststore.certificates"]),
    (
        "ssl.keystore",
        &["ssl.keystore.key", "ssl.keystore.certificate.chain"],
    ),
];

#[derive(Args)]
pub struct OptionFlags {
    /// Copy the topics that this regular expression matches as a whole, also future ones
    #[arg(long, value_name = "PATTERN")]
    topics: Option<String>,
    /// Leave out these topics
    #[arg(long, value_name = "PATTERN")]
    exclude: Option<String>,
    /// Copy the offsets of only these groups
    #[arg(long, value_name = "PATTERN")]
    groups: Option<String>,
    /// Copy the ACLs of the topics, of groups and of transactional ids
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    acls: Option<bool>,
    /// Delete records when the source has deleted them
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    follow_deletions: Option<bool>,
    /// Each broker fetches at most this many bytes per second; 0 means no limit
    #[arg(long, value_name = "BYTES")]
    throttle: Option<u64>,
    /// The number of replicas of new copies; by default the broker's default.replication.factor
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(i16).range(1..))]
    replication_factor: Option<i16>,
    /// A setting of the copies, whatever the source has; KEY= takes it back; may be given several
    /// times
    #[arg(long = "set", value_name = "KEY=VALUE")]
    settings: Vec<String>,
}

impl OptionFlags {
    /// `before`, with what the flags change.
    pub fn applied_to(&self, before: Options) -> Result<Options, Problem> {
        let mut settings = before.settings;
        for setting in &self.settings {
            match setting.split_once('=').ok_or("--set needs KEY=VALUE")? {
                (key, "") => settings.remove(key),
                (key, value) => settings.insert(key.to_owned(), value.to_owned()),
            };
        }

        Ok(Options {
            topics: self.topics.clone().unwrap_or(before.topics),
            exclude: self.exclude.clone().unwrap_or(before.exclude),
            groups: self.groups.clone().unwrap_or(before.groups),
            acls: self.acls.unwrap_or(before.acls),
            follow_deletions: self.follow_deletions.unwrap_or(before.follow_deletions),
            throttle: self.throttle.map_or(before.throttle, NonZeroU64::new),
            replication_factor: self.replication_factor.or(before.replication_factor),
            settings,
        })
    }
}

#[derive(Args)]
pub struct SourceFlags {
    /// Brokers of the source, separated by commas
    #[arg(long, value_name = "HOST:PORT", value_delimiter = ',')]
    from: Vec<HostPort>,
    /// A file with Kafka's client properties for TLS and SASL at the source
    #[arg(long, value_name = "FILE")]
    source_config: Option<String>,
}

/// For the commands that tell the brokers how to reach the source.
#[derive(Args)]
pub struct LoginFlags {
    #[command(flatten)]
    pub source: SourceFlags,
    /// Store no secret: brokers log in with NAME.properties in their milena.mirror.logins.dir
    #[arg(long, value_name = "NAME")]
    pub node_login: Option<String>,
}

#[derive(Args)]
pub struct AcceptFlags {
    /// Go on although groups have members at the source, or keep offsets of their own here
    #[arg(long)]
    allow_active_groups: bool,
    /// Go on although the source has records or groups that this cluster will not get
    #[arg(long)]
    accept_loss: bool,
    /// Go on although somebody may do more here than at the source
    #[arg(long)]
    accept_wider_rights: bool,
    /// Go on although a group or a transactional producer also uses topics outside of --topics
    #[arg(long)]
    accept_split: bool,
}

impl AcceptFlags {
    pub fn kinds(&self) -> Vec<Kind> {
        let all = [
            self.allow_active_groups.then_some(Kind::InUse),
            self.accept_loss.then_some(Kind::Loss),
            self.accept_wider_rights.then_some(Kind::WiderRight),
            self.accept_split.then_some(Kind::Split),
        ];
        all.into_iter().flatten().collect()
    }
}

/// A source that has answered.
pub struct Reached {
    pub client: Client,
    pub servers: Vec<String>,
    pub login: Login,
}

impl LoginFlags {
    pub fn is_given(&self) -> bool {
        !self.source.from.is_empty()
            || self.source.source_config.is_some()
            || self.node_login.is_some()
    }

    /// Connects with the login that the brokers would get, unless they have their own.
    pub async fn reach(&self, runtime: &Runtime, known: &[String]) -> Result<Reached, Problem> {
        if let Some(name) = &self.node_login {
            let reached = self
                .source
                .reach(runtime, known)
                .await
                .map_err(|error| format!("{error}: --node-login serves only the brokers"))?;
            return Ok(Reached {
                login: Login::of_node(name),
                ..reached
            });
        }

        let file = self.source.file()?;
        let login = login_in(&file).map_err(|reason| file.problem(reason))?;
        self.source.reach_with(runtime, known, login).await
    }
}

impl SourceFlags {
    /// Connects for this command only. Without `--from`, to the `known` servers.
    pub async fn reach(&self, runtime: &Runtime, known: &[String]) -> Result<Reached, Problem> {
        let login = Login(self.file()?.security().properties().clone());
        self.reach_with(runtime, known, login).await
    }

    fn file(&self) -> Result<ClientFile, Problem> {
        self.source_config
            .clone()
            .map_or_else(|| Ok(ClientFile::default()), ClientFile::read)
    }

    async fn reach_with(
        &self,
        runtime: &Runtime,
        known: &[String],
        login: Login,
    ) -> Result<Reached, Problem> {
        let mut servers = Vec::from_iter(self.from.iter().map(HostPort::to_string));
        if servers.is_empty() {
            servers = known.to_vec();
        }

        let client = source::connect(runtime, &servers, &login).await?;
        let greeting = async {
            let connection = client.any_connection().await?;
            source::Routes::ask(&connection, &Default::default()).await
        };
        greeting.await.map_err(|error| {
            format!("cannot read the source: {error}; check --from and --source-config")
        })?;
        Ok(Reached {
            client,
            servers,
            login,
        })
    }
}

/// The security keys of `file`, with the content of its stores in place of their names.
fn login_in(file: &ClientFile) -> Result<Login, Problem> {
    let mut properties = file.security().properties().clone();
    for (store, keys) in STORES {
        let Some(path) = properties.remove(&format!("{store}.location")) else {
            continue;
        };
        let bytes = sources::read(path.trim()).map_err(|error| format!("{path}: {error}"))?;
        let Some(pem) = String::from_utf8(bytes)
            .ok()
            .filter(|text| text.contains("-----BEGIN"))
        else {
            return Err(format!(
                "{path} must be in the PEM format for a mirror; convert it with `openssl pkcs12` \
                 or `keytool -list -rfc`"
            ));
        };

        properties.remove(&format!("{store}.password"));
        properties.insert(format!("{store}.type"), "PEM".to_owned());
        for key in keys {
            properties.insert((*key).to_owned(), sections_for(key, &pem));
        }
    }

    let login = Login(properties);
    login.check()?;
    Ok(login)
}

/// The private keys of `pem` for the key that takes them, and the rest for any other.
fn sections_for(key: &str, pem: &str) -> String {
    let mut kept = String::new();
    for section in pem.split("-----BEGIN").skip(1) {
        if section.contains("PRIVATE KEY-----") == key.ends_with(".key") {
            kept.push_str("-----BEGIN");
            kept.push_str(section);
        }
    }
    kept
}
