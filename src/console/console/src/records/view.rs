//! Whether a search shows a record, and how. Pure.

use milena_admin::dead_letters::Letter;
use milena_client::Header;
use milena_records::{Origin, to_line};
use milena_search::{Condition, Data, Decoded, Shown, any_spelling, csv};
use milena_types::{PartitionIndex, Timestamp, TopicPartition};
use serde_json::{Value as Json, json};

use super::log_reader::Outcome;

/// The texts that a record must contain, and the condition that it must meet.
pub struct Filter {
    pub key: Option<String>,
    /// The key must be this, and no more.
    pub whole_key: Option<String>,
    pub value: Option<String>,
    /// Within `name=value`.
    pub header: Option<String>,
    /// In the key, the value or a header.
    pub any: Option<String>,
    pub condition: Option<Condition>,
}

impl Filter {
    pub fn matches(
        &mut self,
        partition: PartitionIndex,
        record: &Decoded<'_>,
        now: Timestamp,
    ) -> bool {
        let meets = |condition: &mut Condition| condition.matches(partition, record, now);
        self.has_texts(record) && self.condition.as_mut().is_none_or(meets)
    }

    fn has_texts(&self, record: &Decoded<'_>) -> bool {
        let in_key = |text: &str| record.key.as_ref().is_some_and(|key| key.contains(text));
        let is_key = |text: &str| record.key.as_ref().is_some_and(|key| key.is(text));
        let in_value = |text: &str| record.value.as_ref().is_some_and(|it| it.contains(text));
        let in_header = |text: &str| {
            let mut headers = record.record.headers.iter();
            headers.any(|header| header_contains(header, text))
        };
        let in_any = |text: &str| in_key(text) || in_value(text) || in_header(text);

        self.key.as_deref().is_none_or(in_key)
            && self.whole_key.as_deref().is_none_or(is_key)
            && self.value.as_deref().is_none_or(in_value)
            && self.header.as_deref().is_none_or(in_header)
            && self.any.as_deref().is_none_or(in_any)
    }
}

/// As in keys and values, binary data matches by its digits, and by the words in it.
fn header_contains(header: &Header, wanted: &str) -> bool {
    let name = String::from_utf8_lossy(&header.key);
    let matches =
        |value: &str| any_spelling(&format!("{name}={value}"), |text| text.contains(wanted));

    let value = Data::plain(header.value.as_deref().unwrap_or_default());
    let is_binary = matches!(value.shown, Shown::Hex(_));
    matches(value.text()) || (is_binary && matches(&String::from_utf8_lossy(value.bytes)))
}

/// How much of a record is shown.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct Detail {
    data_bytes: usize,
    header_bytes: usize,
    headers: usize,
}

impl Detail {
    pub const LIST: Detail = Detail {
        data_bytes: 4 << 10,
        header_bytes: 1 << 10,
        headers: 50,
    };
    pub const PAGE: Detail = Detail {
        data_bytes: 256 << 10,
        header_bytes: 16 << 10,
        headers: 200,
    };
    pub const ALL: Detail = Detail {
        data_bytes: usize::MAX,
        header_bytes: usize::MAX,
        headers: usize::MAX,
    };
}

/// The text of a record.
#[derive(Clone, Copy)]
pub enum Form {
    /// For the pages: texts that may be cut, with their formats and sizes.
    Page(Detail),
    /// As `milena consume --json` prints it. A chosen decoder does not replace the bytes.
    Record,
    /// As `milena consume --csv` prints it.
    Csv,
}

pub fn text(
    partition: &TopicPartition,
    decoded: &Decoded<'_>,
    outcome: Outcome,
    form: Form,
) -> String {
    match form {
        Form::Page(detail) => page_json(partition.partition, decoded, outcome, detail).to_string(),
        Form::Csv => csv::row(partition, decoded),
        Form::Record => {
            let origin = Origin {
                topic: None,
                partition: partition.partition,
                delivery_count: None,
            };
            let key = decoded.key.as_ref().and_then(Data::with_schema);
            let value = decoded.value.as_ref().and_then(Data::with_schema);
            to_line(&origin, decoded.record, key, value)
        }
    }
}

pub fn page_json(
    partition: PartitionIndex,
    decoded: &Decoded<'_>,
    outcome: Outcome,
    detail: Detail,
) -> Json {
    let record = decoded.record;

    let mut headers = Vec::new();
    for header in record.headers.iter().take(detail.headers) {
        let name = String::from_utf8_lossy(&header.key);
        let value = header.value.as_deref().map(Data::plain);
        headers.push(json!({
            "name": cut(&name, detail.header_bytes),
            "value": data_json(&value, detail.header_bytes),
        }));
    }

    let mut json = json!({
        "partition": partition.get(),
        "offset": record.offset.get(),
        "timestamp": record.timestamp.get(),
        "key": data_json(&decoded.key, detail.data_bytes),
        "value": data_json(&decoded.value, detail.data_bytes),
        "headers": headers,
        "header_count": record.headers.len(),
    });
    match outcome {
        Outcome::Committed => {}
        Outcome::Aborted => json["transaction"] = "aborted".into(),
        Outcome::Undecided => json["transaction"] = "undecided".into(),
    }
    if Letter::of(record).is_some() {
        json["is_dead_letter"] = true.into();
    }
    json
}

fn data_json(data: &Option<Data<'_>>, bytes_max: usize) -> Json {
    let Some(data) = data else {
        return Json::Null;
    };

    let (format, schema_id) = match &data.shown {
        Shown::Text(_) => ("text", Json::Null),
        Shown::Hex(_) => ("hex", Json::Null),
        Shown::Chosen { .. } => ("decoder", Json::Null),
        Shown::Schema(decoded) => ("schema", decoded.schema.to_json()),
    };
    let mut json = json!({
        "text": cut(data.text(), bytes_max),
        "format": format,
        "bytes": data.bytes.len(),
        "is_cut": data.text().len() > bytes_max,
        "schema_id": schema_id,
    });
    if let Shown::Chosen { decoding, .. } = data.shown {
        json["decoder"] = decoding.into();
    }

    let with_dates = data.text_with_dates();
    let nested = data.nested(with_dates.as_deref().unwrap_or(data.text()));
    if let Some(payload) = &nested.payload {
        json["payload"] = cut(payload, bytes_max).into();
    }
    if let Some((op, row)) = &nested.change {
        json["change"] = json!({ "op": cut(op, bytes_max), "row": cut(row, bytes_max) });
    }
    if let Some(text) = with_dates {
        json["text_with_dates"] = cut(&text, bytes_max).into();
        if text.len() > bytes_max {
            json["is_cut"] = true.into();
        }
    }
    if let Some(message) = data.with_schema().and_then(|it| it.message.as_deref()) {
        json["message"] = message.into();
    }
    json
}

fn cut(text: &str, bytes_max: usize) -> &str {
    &text[..text.floor_char_boundary(bytes_max)]
}
