//! `milena consume --decode`: turns keys and values that name a schema into JSON.

use milena_client::Record;
use milena_client::registry::{RecordPart, Registry};
use milena_records::{Decoded, Decoder};
use milena_runtime::Runtime;
use milena_terminal::{Problem, output};
use milena_types::TopicPartition;

use super::Consume;
use crate::command::schema;

const UNUSABLE_IDS_MAX: usize = 100_000;

/// A decoder with the registry that the options name.
pub fn decoder(runtime: &Runtime, consume: &Consume) -> Result<Decoder, Problem> {
    let given = consume.registry.as_deref();
    let url = schema::url_beside(&consume.bootstrap, given, &consume.login)?;
    Ok(Decoder::new(Registry::new(runtime, url), UNUSABLE_IDS_MAX))
}

/// Decodes the value of `record`, and its key if that is shown.
pub async fn key_and_value(
    decoder: &mut Decoder,
    partition: &TopicPartition,
    record: &Record,
    shows_key: bool,
) -> Result<[Option<Decoded>; 2], Problem> {
    let explain = |error| schema::explain(&error);
    let key = if shows_key {
        decoder
            .decode(partition, record, RecordPart::Key)
            .await
            .map_err(explain)?
    } else {
        None
    };
    let value = decoder.decode(partition, record, RecordPart::Value).await;

    for warning in decoder.take_warnings() {
        output::problem(format_args!("warning: {warning}"));
    }
    Ok([key, value.map_err(explain)?])
}
