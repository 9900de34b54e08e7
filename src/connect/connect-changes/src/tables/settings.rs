//! The values of the keys of a sink, apart from those of its connection.

use std::collections::BTreeMap;

use milena_connect_api::{Config, Problem};

use crate::tables::keys::Flavor;
use crate::tables::zones::Zones;

#[derive(Clone, Copy, PartialEq, Debug)]
pub enum InsertMode {
    Insert,
    Upsert,
    Update,
}

#[derive(Clone, Copy, PartialEq, Debug)]
pub enum KeyMode {
    None,
    /// The topic, partition and offset of the record.
    Kafka,
    RecordKey,
    RecordValue,
}

pub struct Settings {
    pub flavor: Flavor,
    pub insert_mode: InsertMode,
    pub key_mode: KeyMode,
    pub key_fields: Vec<String>,
    pub table_format: String,
    /// The tables of single topics. They win over the format.
    tables: BTreeMap<String, String>,
    normalizes_tables: bool,
    pub included: Vec<String>,
    pub excluded: Vec<String>,
    pub string_column: String,
    pub deletes: bool,
    pub truncates: bool,
    pub creates_tables: bool,
    pub adds_columns: bool,
    pub keeps_case: bool,
    pub replaces_null: bool,
    pub zones: Zones,
}

impl Settings {
    pub fn read(flavor: Flavor, config: &Config) -> Result<Settings, Vec<Problem>> {
        let config = &config.clone().with_defaults(&flavor.keys());
        let choice = |key| config.get(key).unwrap_or("").to_lowercase();
        let list = |key| {
            config
                .list(key)
                .into_iter()
                .map(str::to_owned)
                .collect::<Vec<_>>()
        };

        let (mode_key, fields_key) = flavor.choose(
            ("pk.mode", "pk.fields"),
            ("primary.key.mode", "primary.key.fields"),
        );
        let insert_mode = match choice("insert.mode").as_str() {
            "upsert" => InsertMode::Upsert,
            "update" => InsertMode::Update,
            _ => InsertMode::Insert,
        };
        let key_mode = match choice(mode_key).as_str() {
            "kafka" => KeyMode::Kafka,
            "record_key" => KeyMode::RecordKey,
            "record_value" => KeyMode::RecordValue,
            _ => KeyMode::None,
        };

        let key_fields = list(fields_key);
        let deletes = config.flag("delete.enabled");
        let included = list(flavor.choose("fields.whitelist", "field.include.list"));
        let excluded = flavor.choose(Vec::new(), list("field.exclude.list"));

        let mut problems = config.unsupported(flavor.unsupported_keys());
        let mut refuse = |key: &str, reason: &str| {
            problems.push(Problem::invalid(key, config.get(key).unwrap_or(""), reason));
        };
        if insert_mode != InsertMode::Insert && key_mode == KeyMode::None {
            refuse(mode_key, "upsert and update need a primary key");
        }
        if deletes && key_mode != KeyMode::RecordKey {
            refuse(mode_key, "delete.enabled=true needs record_key");
        }
        if key_mode == KeyMode::Kafka && ![0, 3].contains(&key_fields.len()) {
            refuse(fields_key, "the mode kafka needs three names or none");
        }
        if !included.is_empty() && !excluded.is_empty() {
            refuse(
                "field.exclude.list",
                "`field.include.list` is already specified",
            );
        }

        let is_aiven = flavor == Flavor::Aiven;
        let mut tables = BTreeMap::new();
        if is_aiven {
            for item in config.list("topics.to.tables.mapping") {
                match item.split_once(':') {
                    Some((topic, table)) => {
                        tables.insert(topic.trim().to_owned(), table.trim().to_owned());
                    }
                    None => refuse("topics.to.tables.mapping", "each item must be topic:table"),
                }
            }
        }

        let zones = match Zones::read(flavor, config) {
            Ok(zones) => zones,
            Err(problem) => {
                problems.push(problem);
                return Err(problems);
            }
        };

        let quotes_names = choice("quote.sql.identifiers") != "never"
            && (!is_aiven || config.flag("sql.quote.identifiers"));
        let format = flavor
            .choose(None, config.get("collection.name.format"))
            .or(config.get("table.name.format"));
        let evolves = choice("schema.evolution") == "basic";
        let settings = Settings {
            flavor,
            insert_mode,
            key_mode,
            key_fields,
            table_format: format.unwrap_or("${topic}").to_owned(),
            tables,
            normalizes_tables: is_aiven && config.flag("table.name.normalize"),
            included,
            excluded,
            string_column: config
                .get("string.output.value.column.name")
                .unwrap_or("record_value")
                .to_owned(),
            deletes,
            truncates: flavor.choose(false, config.flag("truncate.enabled")),
            creates_tables: flavor.choose(config.flag("auto.create"), evolves),
            adds_columns: flavor.choose(config.flag("auto.evolve"), evolves),
            keeps_case: flavor.choose(quotes_names, config.flag("quote.identifiers")),
            replaces_null: flavor.choose(config.flag("replace.null.with.default"), false),
            zones,
        };

        if problems.is_empty() {
            Ok(settings)
        } else {
            Err(problems)
        }
    }

    /// The name of the table for a topic. It may still have parts of the form `${source.FIELD}`.
    pub fn table_of(&self, topic: &str) -> String {
        if let Some(table) = self.tables.get(topic) {
            return table.clone();
        }

        let name = match self.flavor {
            Flavor::Debezium => self
                .table_format
                .replace("${topic}", &topic.replace('.', "_")),
            _ => self.table_format.replace("${topic}", topic),
        };
        if self.normalizes_tables {
            name.replace(|c: char| !c.is_ascii_alphanumeric(), "_")
        } else {
            name
        }
    }
}
