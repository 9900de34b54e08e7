//! The options of `milena consume` that look into keys and values: decoders and `--where`.

use milena_client::Record;
use milena_client::registry::{RecordPart, Registry};
use milena_records::SchemaName;
use milena_runtime::Runtime;
use milena_search::{Condition, Data, Decoded, Decoder, Decoding, Shown};
use milena_terminal::input::sources;
use milena_terminal::{Problem, output};
use milena_text::json::Quoted;
use milena_types::TopicPartition;

use super::Consume;
use crate::command::schema;

const UNUSABLE_IDS_MAX: usize = 100_000;

/// Decodes and filters as the options say.
pub struct Search {
    runtime: Runtime,
    decoder: Decoder,
    condition: Option<Condition>,
    /// A key that nobody looks at needs no schema.
    needs_key: bool,
    has_tested: bool,
    /// The last report of the condition's failures.
    reported: Option<String>,
}

impl Search {
    pub fn new(runtime: &Runtime, consume: &Consume, shows_key: bool) -> Result<Search, Problem> {
        let proto = consume.proto.as_deref().map(read_proto).transpose()?;
        let decoding = |name| Decoding::parse(name, proto.as_deref());
        let key = consume.key_as.as_deref().map(decoding).transpose()?;

        let is_for_values = proto.is_some() && !matches!(key, Some(Decoding::Protobuf { .. }));
        let value_as = consume
            .value_as
            .as_deref()
            .or(is_for_values.then_some("protobuf"));
        let mut decoder = Decoder::new(key, value_as.map(decoding).transpose()?);
        decoder.detects_internal = !consume.json;

        if consume.uses_registry() {
            let given = consume.registry.as_deref();
            let url = schema::url_beside(&consume.bootstrap, given, &consume.login)?;
            decoder.use_registry(Registry::new(runtime, url), UNUSABLE_IDS_MAX);
        }

        let condition = consume
            .condition
            .as_deref()
            .map(Condition::parse)
            .transpose();
        let condition = condition.map_err(|error| format!("--where: {error}"))?;
        Ok(Search {
            runtime: runtime.clone(),
            decoder,
            needs_key: shows_key || condition.is_some(),
            condition,
            has_tested: false,
            reported: None,
        })
    }

    /// The decoded record, unless `--where` leaves it out.
    pub async fn find<'a>(
        &mut self,
        partition: &TopicPartition,
        record: &'a Record,
    ) -> Result<Option<Decoded<'a>>, Problem> {
        let key = if self.needs_key {
            self.decode(partition, record, RecordPart::Key).await?
        } else {
            None
        };
        let value = self.decode(partition, record, RecordPart::Value).await?;
        let decoded = Decoded { record, key, value };

        let Some(condition) = &mut self.condition else {
            return Ok(Some(decoded));
        };
        let matches = condition.matches(partition.partition, &decoded, self.runtime.clock.wall());
        self.has_tested = true;

        // A command that follows a topic never comes to its summary.
        if self.reported.is_none() {
            self.report_failures();
        }
        Ok(matches.then_some(decoded))
    }

    /// Says what `--where` could not judge.
    pub fn finish(&mut self) {
        self.report_failures();

        let condition = self.condition.iter().filter(|_| self.has_tested);
        for field in condition.flat_map(Condition::unseen_fields) {
            output::problem(format_args!(
                "warning: no record has the field {field}; text needs 'single quotes', the key is \
                 ROWKEY, and a schema needs --decode"
            ));
        }
    }

    fn report_failures(&mut self) {
        let failures = self.condition.as_ref().and_then(Condition::failures);
        if let Some(sentence) = &failures
            && failures != self.reported
        {
            output::problem(format_args!("warning: {}", output::printable(sentence)));
        }
        self.reported = failures;
    }

    async fn decode<'a>(
        &mut self,
        partition: &TopicPartition,
        record: &'a Record,
        part: RecordPart,
    ) -> Result<Option<Data<'a>>, Problem> {
        let data = self.decoder.decode(partition, record, part).await;
        for warning in self.decoder.take_warnings() {
            output::problem(format_args!("warning: {warning}"));
        }
        data.map_err(|error| schema::explain(&error))
    }
}

/// What is printed in place of the bytes of `data`. Only `in_json` does a string get quotes.
pub fn replacement(data: Option<Data>, in_json: bool) -> Option<milena_records::Decoded> {
    match data?.shown {
        Shown::Text(_) | Shown::Hex(_) => None,
        Shown::Schema(decoded) => Some(decoded),
        Shown::Chosen {
            decoding,
            text,
            is_json,
        } => Some(milena_records::Decoded {
            json: if in_json && !is_json {
                Quoted(&text).to_string()
            } else {
                text
            },
            schema: SchemaName::Decoder(decoding),
            message: None,
        }),
    }
}

fn read_proto(path: &str) -> Result<String, Problem> {
    let bytes = sources::read(path).map_err(|error| format!("{path}: {error}"))?;
    milena_text::encoding::decode(&bytes).map_err(|_| format!("{path} is not UTF-8"))
}
