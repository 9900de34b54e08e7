//! The configuration of the source as typed values. Pure.

use std::collections::BTreeMap;
use std::time::Duration;

use milena_connect_api::{Config, Problem};
use milena_text::pattern::Pattern;

use super::names::{self, Adjustment, Filter};
use super::types::{Binary, Decimals, Modes, Unit};
use crate::connection::Login;
use crate::tls::Tls;

/// The most characters of a mask, and the most decimal places of money.
const MAX_WIDTH: usize = 1000;
/// Records are converted fastest while they are in the processor's cache. A transaction holds many
/// batches.
const MAX_BATCH_RECORDS: usize = 64;

/// A change to the values of a column.
#[derive(Clone, Copy, PartialEq, Debug)]
pub enum Mask {
    Truncate(usize),
    Stars(usize),
}

#[derive(Clone)]
pub struct Settings {
    pub login: Login,
    pub initial_statements: Option<String>,
    pub slot: Slot,
    pub snapshot: Snapshot,
    pub selection: Selection,
    pub naming: Naming,
    pub modes: Modes,
    /// The letters of the operations that are left out.
    pub skipped: String,
    pub skips_unchanged: bool,
    pub has_tombstones: bool,
    pub has_transactions: bool,
    pub has_context_headers: bool,
    /// Whether a value that does not fit its field fails the task.
    pub is_strict: bool,
    pub heartbeat: Option<Duration>,
    pub heartbeat_query: Option<String>,
    pub batch_records: usize,
}

#[derive(Clone)]
pub struct Slot {
    pub name: String,
    pub is_failover: bool,
    pub is_confirmed: bool,
    pub checks_offset: bool,
    pub quiet_interval: Duration,
    pub publication: String,
    /// The value of `publication.autocreate.mode`.
    pub publication_mode: String,
    pub publishes_via_root: bool,
    pub identities: Vec<Identity>,
}

/// The replica identity that some tables shall have.
#[derive(Clone)]
pub struct Identity {
    pub tables: Pattern,
    /// As in `pg_class.relreplident`.
    pub letter: &'static str,
    /// Empty unless the letter is `i`.
    pub index: String,
}

impl Identity {
    /// From an item of `replica.identity.autoset.values`.
    fn parse(entry: &str) -> Option<Identity> {
        let (tables, rest) = entry.split_once(':')?;
        let rest = rest.to_lowercase();
        let words: Vec<&str> = rest.split_whitespace().collect();
        let (letter, index) = match words[..] {
            ["default"] => ("d", String::new()),
            ["full"] => ("f", String::new()),
            ["nothing"] => ("n", String::new()),
            ["index", name] => ("i", name.to_owned()),
            _ => return None,
        };

        Some(Identity {
            tables: names::pattern(tables).ok()?,
            letter,
            index,
        })
    }
}

#[derive(Clone)]
pub struct Snapshot {
    /// Taken unless the offset says that one is complete.
    pub at_first: bool,
    pub always: bool,
    /// Taken if the slot no longer has the stored offset.
    pub after_loss: bool,
    pub then_streams: bool,
    pub locks_all: bool,
    pub tables: Vec<Pattern>,
    /// By `schema.table`.
    pub queries: BTreeMap<String, String>,
}

#[derive(Clone)]
pub struct Selection {
    schemas: Filter,
    pub tables: Filter,
    pub columns: Filter,
    pub messages: Filter,
    /// Patterns of columns, in the order of the key.
    pub keys: Vec<Pattern>,
    pub masks: Vec<(Vec<Pattern>, Mask)>,
}

#[derive(Clone)]
pub struct Naming {
    pub prefix: String,
    pub delimiter: String,
    pub heartbeat_topic: String,
    pub transaction_topic: String,
    pub schemas: Adjustment,
    pub fields: Adjustment,
}

impl Selection {
    /// The first mask for the column with this full name.
    pub fn mask_of(&self, column: &str) -> crate::frame::Result<Option<Mask>> {
        for (patterns, mask) in &self.masks {
            if names::matches_any(patterns, column)? {
                return Ok(Some(*mask));
            }
        }
        Ok(None)
    }

    /// Like `captures`, for a first look: true if the patterns cannot decide.
    pub fn has_table(&self, schema: &str, name: &str) -> bool {
        self.captures(schema, name).unwrap_or(true)
    }

    pub fn captures(&self, schema: &str, name: &str) -> crate::frame::Result<bool> {
        let is_builtin =
            ["pg_catalog", "information_schema"].contains(&schema) || name == "spatial_ref_sys";
        Ok(!is_builtin
            && self.schemas.accepts(schema)?
            && self.tables.accepts(&format!("{schema}.{name}"))?)
    }
}

/// Reads values, and collects all problems instead of stopping at the first.
struct Reader {
    config: Config,
    problems: Vec<Problem>,
}

impl Settings {
    /// The problems that single keys can show, such as a missing value, are left to `Key::check`.
    pub fn read(config: &Config) -> Result<Settings, Vec<Problem>> {
        let config = config.clone().with_defaults(super::keys::KEYS);
        let mut reader = Reader {
            problems: super::keys::refusals(&config),
            config,
        };

        let settings = reader.settings();
        if reader.problems.is_empty() {
            Ok(settings)
        } else {
            Err(reader.problems)
        }
    }
}

impl Reader {
    fn text(&self, key: &str) -> String {
        self.config.get(key).unwrap_or("").to_owned()
    }

    fn given(&self, key: &str) -> Option<String> {
        Some(self.text(key)).filter(|text| !text.is_empty())
    }

    fn choice(&self, key: &str) -> String {
        self.text(key).to_lowercase()
    }

    /// `None` for 0.
    fn duration(&self, key: &str) -> Option<Duration> {
        self.config
            .parse(key)
            .ok()
            .filter(|&millis| millis > 0)
            .map(Duration::from_millis)
    }

    fn refuse(&mut self, key: &str, reason: impl std::fmt::Display) {
        self.problems
            .push(Problem::invalid(key, &self.text(key), reason));
    }

    fn settings(&mut self) -> Settings {
        let skipped = self
            .config
            .list("skipped.operations")
            .concat()
            .to_lowercase()
            .replace("none", "");

        if skipped.contains(|c| !"cudt".contains(c)) {
            self.refuse(
                "skipped.operations",
                "the operations are c, u, d, t and none",
            );
        }

        Settings {
            login: self.login(),
            initial_statements: self
                .given("database.initial.statements")
                .map(|sql| sql.replace(";;", ";")),
            slot: self.slot(),
            snapshot: self.snapshot(),
            selection: self.selection(),
            naming: self.naming(),
            modes: self.modes(),
            skipped,
            skips_unchanged: self.config.flag("skip.messages.without.change"),
            has_tombstones: self.config.flag("tombstones.on.delete"),
            has_transactions: self.config.flag("provide.transaction.metadata"),
            has_context_headers: self.config.flag("extended.headers.enabled"),
            is_strict: self.choice("event.converting.failure.handling.mode") == "fail",
            heartbeat: self.duration("heartbeat.interval.ms"),
            heartbeat_query: self.given("heartbeat.action.query"),
            batch_records: self
                .config
                .parse("max.batch.size")
                .unwrap_or(1)
                .min(MAX_BATCH_RECORDS),
        }
    }

    /// The key that sets this parameter of the driver. Debezium takes both kinds, and prefers
    /// `database.`.
    fn driver_key(&self, name: &str) -> String {
        let first = format!("database.{name}");
        let second = format!("driver.{name}");
        if self.given(&first).is_none() && self.given(&second).is_some() {
            second
        } else {
            first
        }
    }

    fn tls(&mut self) -> Tls {
        let usual = self.read_tls(false);
        let with_driver_mode = self.read_tls(true);

        // To ignore the stricter of two modes would weaken the connection without a word.
        match (usual, with_driver_mode) {
            (Ok(usual), Ok(other)) if other.mode > usual.mode => other,
            (Ok(usual), Ok(_)) => usual,
            (Err((key, reason)), _) | (_, Err((key, reason))) => {
                self.refuse(&key, reason);
                Tls::default()
            }
        }
    }

    /// With `prefers_driver`, a mode under `driver.` wins over one under `database.`. An error has
    /// the key and the reason.
    fn read_tls(&self, prefers_driver: bool) -> Result<Tls, (String, &'static str)> {
        let key_of = |name: &str| {
            let key = format!("driver.{name}");
            let sets_mode = matches!(name, "ssl" | "sslmode") && self.given(&key).is_some();
            if prefers_driver && sets_mode {
                key
            } else {
                self.driver_key(name)
            }
        };
        Tls::read(|name| self.given(&key_of(name))).map_err(|(name, reason)| (key_of(name), reason))
    }

    fn login(&mut self) -> Login {
        let tls = self.tls();
        let port: i32 = self.config.parse("database.port").unwrap_or(0);
        let port = u16::try_from(port).unwrap_or_else(|_| {
            self.refuse("database.port", "a port is at most 65535");
            0
        });

        Login {
            host: self.text("database.hostname"),
            port,
            database: self.text("database.dbname"),
            user: self.text("database.user"),
            password: self
                .config
                .0
                .get("database.password")
                .cloned()
                .unwrap_or_default(),
            tls,
            parameters: Vec::new(),
            timeout: self
                .duration("database.query.timeout.ms")
                .unwrap_or(Duration::from_secs(86_400)),
        }
    }

    fn slot(&mut self) -> Slot {
        let name = self.text("slot.name");
        let has_valid_characters = name
            .chars()
            .all(|c| matches!(c, 'a'..='z' | '0'..='9' | '_'));
        if !(1..=63).contains(&name.len()) || !has_valid_characters {
            self.refuse(
                "slot.name",
                "a slot name has 1 to 63 lower-case letters, digits and underscores",
            );
        }

        // Debezium passes the name to Postgres without quotes.
        let publication = self.text("publication.name");
        let quoted = publication
            .strip_prefix('"')
            .and_then(|rest| rest.strip_suffix('"'));
        Slot {
            name,
            is_failover: self.config.flag("slot.failover"),
            is_confirmed: self.choice("lsn.flush.mode") != "manual",
            checks_offset: self.config.flag("internal.log.position.check.enable"),
            quiet_interval: self
                .duration("status.update.interval.ms")
                .unwrap_or_default(),
            publication: quoted.map_or_else(|| publication.to_ascii_lowercase(), str::to_owned),
            publication_mode: self.choice("publication.autocreate.mode"),
            publishes_via_root: self.config.flag("publish.via.partition.root"),
            identities: self.identities(),
        }
    }

    fn identities(&mut self) -> Vec<Identity> {
        let key = "replica.identity.autoset.values";
        let identities: Option<Vec<_>> = self
            .config
            .list(key)
            .into_iter()
            .map(Identity::parse)
            .collect();
        if identities.is_none() {
            self.refuse(
                key,
                "each item is a pattern, a colon, and DEFAULT, FULL, NOTHING or INDEX name",
            );
        }

        identities.unwrap_or_default()
    }

    fn snapshot(&mut self) -> Snapshot {
        let chosen = |name: &str| {
            self.config
                .flag(&format!("snapshot.mode.configuration.based.{name}"))
        };

        let mode = self.choice("snapshot.mode");
        let at_first;
        let always;
        let after_loss;
        let then_streams;
        if mode == "configuration_based" {
            at_first = chosen("snapshot.data");
            always = at_first;
            after_loss = chosen("snapshot.on.data.error");
            then_streams = chosen("start.stream");
        } else {
            at_first = mode != "no_data" && mode != "never";
            always = mode == "always";
            after_loss = mode == "always" || mode == "when_needed";
            then_streams = mode != "initial_only";
        }

        let key = "snapshot.select.statement.overrides";
        let mut queries = BTreeMap::new();
        for table in self.config.clone().list(key) {
            match self.given(&format!("{key}.{table}")) {
                Some(query) => queries.extend([(table.replace('"', ""), query)]),
                None => self.refuse(key, format!("`{key}.{table}` is missing")),
            }
        }

        Snapshot {
            at_first,
            always,
            after_loss,
            then_streams,
            locks_all: self.choice("snapshot.locking.mode") == "shared",
            tables: self.patterns("snapshot.include.collection.list"),
            queries,
        }
    }

    fn patterns(&mut self, key: &str) -> Vec<Pattern> {
        match names::patterns(&self.text(key)) {
            Ok(patterns) => patterns,
            Err(reason) => {
                self.refuse(key, reason);
                Vec::new()
            }
        }
    }

    fn filter(&mut self, what: &str) -> Filter {
        let include = format!("{what}.include.list");
        let exclude = format!("{what}.exclude.list");
        let filter = Filter {
            include: self.patterns(&include),
            exclude: self.patterns(&exclude),
        };
        if !filter.include.is_empty() && !filter.exclude.is_empty() {
            self.refuse(&exclude, format!("`{include}` is already specified"));
        }
        filter
    }

    fn selection(&mut self) -> Selection {
        let mut keys = Vec::new();
        for entry in self.text("message.key.columns").split(';') {
            if entry.trim().is_empty() {
                continue;
            }
            match key_patterns(entry) {
                Ok(patterns) => keys.extend(patterns),
                Err(reason) => self.refuse("message.key.columns", reason),
            }
        }

        let mut masks = self.masks("column.mask.with.", Mask::Stars);
        masks.extend(self.masks("column.truncate.to.", Mask::Truncate));

        Selection {
            schemas: self.filter("schema"),
            tables: self.filter("table"),
            columns: self.filter("column"),
            messages: self.filter("message.prefix"),
            keys,
            masks,
        }
    }

    fn masks(&mut self, prefix: &str, mask: fn(usize) -> Mask) -> Vec<(Vec<Pattern>, Mask)> {
        let mut masks = Vec::new();
        for rest in self.config.under(prefix).0.into_keys() {
            let key = format!("{prefix}{rest}");
            let width = rest
                .strip_suffix(".chars")
                .and_then(|number| number.parse().ok());
            match width.map(mask) {
                Some(Mask::Stars(count)) if count > MAX_WIDTH => {
                    self.refuse(&key, format!("a mask has at most {MAX_WIDTH} characters"))
                }
                Some(mask) => masks.push((self.patterns(&key), mask)),
                None => self.refuse(&key, format!("the key must be {prefix}NUMBER.chars")),
            }
        }

        masks
    }

    fn naming(&mut self) -> Naming {
        for key in [
            "topic.prefix",
            "topic.delimiter",
            "topic.heartbeat.prefix",
            "topic.heartbeat.name",
            "topic.transaction",
        ] {
            if !self.text(key).chars().all(names::is_topic_character) {
                self.refuse(
                    key,
                    "a topic name has only letters, digits, dots, hyphens and underscores",
                );
            }
        }

        if self.config.get("topic.prefix") == Some("") {
            self.refuse("topic.prefix", "it must not be empty");
        }

        let adjustment = |key| match self.choice(key).as_str() {
            "avro" => Adjustment::Underscores,
            "avro_unicode" => Adjustment::Unicode,
            _ => Adjustment::None,
        };

        let prefix = self.text("topic.prefix");
        let delimiter = self.text("topic.delimiter");
        let heartbeat_topic = format!("{}{delimiter}{prefix}", self.text("topic.heartbeat.prefix"));
        Naming {
            heartbeat_topic: self
                .given("topic.heartbeat.name")
                .unwrap_or(heartbeat_topic),
            transaction_topic: format!("{prefix}{delimiter}{}", self.text("topic.transaction")),
            schemas: adjustment("schema.name.adjustment.mode"),
            fields: adjustment("field.name.adjustment.mode"),
            prefix,
            delimiter,
        }
    }

    fn modes(&mut self) -> Modes {
        let money_places = self.config.parse("money.fraction.digits").unwrap_or(2);
        if money_places > MAX_WIDTH as i32 {
            self.refuse(
                "money.fraction.digits",
                format!("it is at most {MAX_WIDTH}"),
            );
        }

        let (time, timestamp) = match self.choice("time.precision.mode").as_str() {
            "adaptive_time_microseconds" => (Some(Unit::Micros), None),
            "connect" => (Some(Unit::Connect), Some(Unit::Connect)),
            "isostring" => (Some(Unit::Iso), Some(Unit::Iso)),
            "microseconds" => (Some(Unit::Micros), Some(Unit::Micros)),
            "nanoseconds" => (Some(Unit::Nanos), Some(Unit::Nanos)),
            _ => (None, None),
        };

        let placeholder = self.text("unavailable.value.placeholder");
        let placeholder = match placeholder.strip_prefix("hex:").map(super::types::from_hex) {
            Some(Some(bytes)) => bytes,
            Some(None) => {
                self.refuse(
                    "unavailable.value.placeholder",
                    "pairs of hexadecimal digits must follow hex:",
                );
                Vec::new()
            }
            None => placeholder.into_bytes(),
        };

        Modes {
            decimals: match self.choice("decimal.handling.mode").as_str() {
                "double" => Decimals::Double,
                "string" => Decimals::Text,
                _ => Decimals::Precise,
            },
            binary: match self.choice("binary.handling.mode").as_str() {
                "base64" => Binary::Base64,
                "base64-url-safe" => Binary::Base64Url,
                "hex" => Binary::Hex,
                _ => Binary::Bytes,
            },
            money_places,
            server_money_places: 2,
            time,
            timestamp,
            is_interval_text: self.choice("interval.handling.mode") == "string",
            is_hstore_map: self.choice("hstore.handling.mode") == "map",
            includes_unknown: self.config.flag("include.unknown.datatypes"),
            placeholder,
        }
    }
}

/// The patterns of the columns in an entry of `message.key.columns`.
fn key_patterns(entry: &str) -> Result<Vec<Pattern>, String> {
    let Some((table, columns)) = entry.split_once(':') else {
        return Err("the form is table:column,column;table:column".to_owned());
    };

    let table = table.trim();
    columns
        .split(',')
        .map(|column| names::pattern(&format!(r"(?:{table})\.(?:{})", column.trim())))
        .collect()
}
