//! The connector classes of a worker, and the tasks that follow from a configuration.

use std::collections::BTreeSet;
use std::sync::Arc;

use milena_connect_api::{Config, Open, Plugin, Validator};

use crate::assignment::TaskId;
use crate::settings::DISABLED;
use crate::store::configs::{Configs, Connector, Target};

/// The most tasks of all connectors together. An assignment lists them, and must fit into one
/// record.
pub(crate) const TASKS_MAX: usize = 1000;

/// Disabling the first class of a pair also disables the second, which reaches the same systems.
/// A worker's list may be older than the second class, and an upgrade must not open what it closed.
const DISABLED_TOGETHER: [(&str, &str); 2] = [
    (
        "io.confluent.connect.s3.S3SinkConnector",
        "io.aiven.kafka.connect.s3.AivenKafkaConnectS3SinkConnector",
    ),
    (
        "io.confluent.connect.elasticsearch.ElasticsearchSinkConnector",
        "io.aiven.connect.elasticsearch.ElasticsearchSinkConnector",
    ),
];

#[derive(Clone)]
pub(crate) struct Plugins {
    pub all: Vec<Plugin>,
    pub validators: Vec<Arc<dyn Validator>>,
}

impl Plugins {
    /// Fails for an unknown name in `disabled`, since a misspelt one would leave its class on.
    pub fn without(mut all: Vec<Plugin>, disabled: &[&str]) -> Result<Plugins, String> {
        for name in disabled {
            if !all.iter().any(|plugin| is_named(plugin.class, name)) {
                return Err(format!("{DISABLED}: there is no connector class {name}"));
            }
        }

        let is_disabled = |class: &str| disabled.iter().any(|name| is_named(class, name));
        all.retain(|plugin| !is_disabled(plugin.class));
        for (first, second) in DISABLED_TOGETHER {
            if is_disabled(first) {
                all.retain(|plugin| plugin.class != second);
            }
        }

        Ok(Plugins {
            all,
            validators: Vec::new(),
        })
    }

    pub fn validator(&self, plugin: &Plugin) -> Option<&dyn Validator> {
        self.validators
            .iter()
            .map(Arc::as_ref)
            .find(|validator| validator.class() == plugin.class)
    }

    pub fn find(&self, name: &str) -> Option<&Plugin> {
        self.all.iter().find(|plugin| is_named(plugin.class, name))
    }

    /// The plugin of a connector, or why there is none.
    pub fn of(&self, config: &Config) -> Result<&Plugin, String> {
        let class = config
            .get("connector.class")
            .ok_or("The configuration has no connector.class")?;
        self.find(class).ok_or_else(|| {
            let all: Vec<&str> = self.all.iter().map(|plugin| plugin.class).collect();
            format!(
                "Failed to find any class that implements Connector and which name matches \
                 {class}, available connectors are: {}. Milena loads no Java plugins; \
                 docs/use/connect.md shows how a Java worker runs them against Milena.",
                all.join(", ")
            )
        })
    }

    /// The `type` in the REST API.
    pub fn kind(&self, config: &Config) -> &'static str {
        self.of(config).map_or("unknown", kind)
    }

    /// The number of tasks that `config` has unless it is stopped.
    pub fn capacity(&self, config: &Config) -> usize {
        let usable = self.of(config).map_or(0, |plugin| plugin.max_tasks);
        let requested: usize = config.parse("tasks.max").unwrap_or(1);
        requested.min(usable).min(TASKS_MAX)
    }

    pub fn task_count(&self, connector: &Connector) -> usize {
        if connector.target == Target::Stopped {
            0
        } else {
            self.capacity(&connector.config)
        }
    }

    pub fn tasks(&self, configs: &Configs) -> BTreeSet<TaskId> {
        let mut tasks = BTreeSet::new();
        for (name, connector) in &configs.connectors {
            for task in 0..self.task_count(connector) {
                tasks.insert(TaskId {
                    connector: name.clone(),
                    task,
                });
            }
        }
        tasks
    }
}

/// Whether `name` is the plugin's full class name, the part after the last dot, or that part
/// without `Connector`.
fn is_named(class: &str, name: &str) -> bool {
    let simple = class.rsplit('.').next().unwrap_or_default();
    class == name || simple == name || simple.strip_suffix("Connector") == Some(name)
}

pub(crate) fn kind(plugin: &Plugin) -> &'static str {
    match plugin.open {
        Open::Source(_) => "source",
        Open::Sink(_) => "sink",
    }
}
