//! A connector that writes records to Elasticsearch and OpenSearch, with the class names and keys
//! of Confluent's and Aiven's sinks.
//!
//! `sink` turns each record into an `action` on a `document` of its `target`. `indices` creates
//! that target. `writer` takes actions from a `queue`, and sends them to the `service` as `bulk`
//! requests.

mod action;
mod bulk;
mod document;
mod indices;
mod keys;
mod queue;
mod revisions;
mod service;
mod settings;
mod sink;
mod target;
#[cfg(test)]
mod tests;
mod validate;
mod writer;

use std::sync::Arc;

use milena_connect_api::{Config, Open, Plugin, Problem, Validator};

use keys::Flavor;
use settings::Settings;
use validate::SearchValidator;

/// Aiven has changed the spelling of its class for OpenSearch. A short name means the first class
/// that has it.
const CLASSES: [(&str, Flavor); 4] = [
    (
        "io.confluent.connect.elasticsearch.ElasticsearchSinkConnector",
        Flavor::Confluent,
    ),
    (
        "io.aiven.kafka.connect.opensearch.OpensearchSinkConnector",
        Flavor::Aiven,
    ),
    (
        "io.aiven.kafka.connect.opensearch.OpenSearchSinkConnector",
        Flavor::Aiven,
    ),
    (
        "io.aiven.connect.elasticsearch.ElasticsearchSinkConnector",
        Flavor::AivenElasticsearch,
    ),
];

/// The connectors of this crate.
pub fn plugins() -> Vec<Plugin> {
    Vec::from(CLASSES.map(|(class, flavor)| plugin(class, flavor)))
}

/// The further checks of [`plugins`].
pub fn validators() -> Vec<Arc<dyn Validator>> {
    let validator = |(class, flavor)| Arc::new(SearchValidator { class, flavor }) as _;
    Vec::from(CLASSES.map(validator))
}

fn plugin(class: &'static str, flavor: Flavor) -> Plugin {
    let open = Open::Sink(match flavor {
        Flavor::Confluent => |context| sink::open(Flavor::Confluent, context),
        Flavor::Aiven => |context| sink::open(Flavor::Aiven, context),
        Flavor::AivenElasticsearch => |context| sink::open(Flavor::AivenElasticsearch, context),
    });

    Plugin {
        check: match flavor {
            Flavor::Confluent => |config| problems(Flavor::Confluent, config),
            Flavor::Aiven => |config| problems(Flavor::Aiven, config),
            Flavor::AivenElasticsearch => |config| problems(Flavor::AivenElasticsearch, config),
        },
        max_tasks: usize::MAX,
        ..Plugin::new(class, flavor.keys(), open)
    }
}

fn problems(flavor: Flavor, config: &Config) -> Vec<Problem> {
    Settings::read(flavor, config).err().into_iter().collect()
}
