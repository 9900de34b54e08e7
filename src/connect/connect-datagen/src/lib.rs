//! A connector that makes up records, with the class name and keys of Confluent's Datagen.

mod generator;
mod literal;
mod quickstart;
mod rule;
mod settings;
mod source;
#[cfg(test)]
mod tests;

use std::sync::Arc;

use milena_connect_api::{BoxFuture, Context, Open, Plugin, Problem, Validator};

/// The worker confines the files that the classes of this package can read.
const CLASS: &str = "io.confluent.kafka.connect.datagen.DatagenConnector";

/// The connectors of this crate.
pub fn plugins() -> Vec<Plugin> {
    vec![Plugin {
        check: settings::problems,
        max_tasks: usize::MAX,
        exactly_once: true,
        ..Plugin::new(CLASS, settings::KEYS.to_vec(), Open::Source(source::open))
    }]
}

/// The further checks of [`plugins`].
pub fn validators() -> Vec<Arc<dyn Validator>> {
    vec![Arc::new(SchemaFileValidator)]
}

struct SchemaFileValidator;

impl Validator for SchemaFileValidator {
    fn class(&self) -> &'static str {
        CLASS
    }

    fn validate(&self, context: Context) -> BoxFuture<'static, Vec<Problem>> {
        Box::pin(async move {
            let generator = settings::generator(&context.runtime, &context.config).await;
            generator.err().into_iter().collect()
        })
    }
}
