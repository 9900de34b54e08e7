//! Decodes the records of one request. It shows every record, also while the registry fails.

use milena_client::Record;
use milena_client::registry::{RecordPart, Registry};
use milena_search::{Data, Decoded, Decoding};
use milena_types::TopicPartition;

use crate::call::Call;
use crate::companions::Companion;
use crate::error::{Error, Result};

const UNUSABLE_IDS_MAX: usize = 100;
const WARNINGS_MAX: usize = 20;

pub struct Decoder {
    pub parts: milena_search::Decoder,
    /// As sentences.
    pub warnings: Vec<String>,
}

impl Decoder {
    /// Each request has its own, since users may read different schemas.
    pub fn of(call: &Call<'_>) -> Result<Decoder> {
        let decoding = |parameter| {
            let chosen = call
                .text(parameter)
                .map(|name| Decoding::parse(name, call.text("proto")));
            chosen
                .transpose()
                .map_err(|clause| Error::invalid(sentence(clause)))
        };

        let mut parts = milena_search::Decoder::new(decoding("key_as")?, decoding("value_as")?);
        if let Some(url) = Companion::Registry.url(call) {
            parts.use_registry(
                Registry::new(call.client().runtime(), url),
                UNUSABLE_IDS_MAX,
            );
        }
        Ok(Decoder {
            parts,
            warnings: Vec::new(),
        })
    }

    pub async fn decode<'a>(
        &mut self,
        partition: &TopicPartition,
        record: &'a Record,
    ) -> Decoded<'a> {
        Decoded {
            record,
            key: self.decode_part(partition, record, RecordPart::Key).await,
            value: self.decode_part(partition, record, RecordPart::Value).await,
        }
    }

    async fn decode_part<'a>(
        &mut self,
        partition: &TopicPartition,
        record: &'a Record,
        part: RecordPart,
    ) -> Option<Data<'a>> {
        let decoded = self.parts.decode(partition, record, part).await;
        for warning in self.parts.take_warnings() {
            self.warn(warning);
        }

        decoded.unwrap_or_else(|error| {
            self.warn(format!("data with a schema is not decoded: {error}"));
            match part {
                RecordPart::Key => record.key.as_deref().map(Data::plain),
                RecordPart::Value => record.value.as_deref().map(Data::plain),
            }
        })
    }

    fn warn(&mut self, clause: String) {
        if self.warnings.len() < WARNINGS_MAX {
            self.warnings.push(sentence(clause));
        }
    }
}

/// `clause` with a capital and a full stop.
pub fn sentence(mut clause: String) -> String {
    if let Some(first_letter) = clause.get_mut(..1) {
        first_letter.make_ascii_uppercase();
    }
    clause + "."
}
