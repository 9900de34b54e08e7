//! Reads back the lines that `to_line` writes. A part that is lost on the way would be produced as null.

use milena_client::Record;
use milena_records::{Decoded, Line, Origin, SchemaName, parse_line, to_line};
use milena_types::{Offset, PartitionIndex, Timestamp};

#[test]
fn a_line_keeps_the_key_and_the_value_whichever_is_decoded() {
    let origin = Origin {
        topic: None,
        partition: PartitionIndex(0),
        delivery_count: None,
    };
    let record = Record {
        offset: Offset::ZERO,
        timestamp: Timestamp(1),
        key: Some("ann".into()),
        value: Some(vec![0xff_u8].into()),
        headers: Vec::new(),
    };
    let decoded = |json: &str, id| Decoded {
        json: json.to_owned(),
        schema: SchemaName::Id(id),
        message: None,
    };
    let decoded_key = decoded("7", 1);
    let decoded_value = decoded(r#"{"b":1,"a":2}"#, 2);

    for (key, key_json) in [(None, r#""ann""#), (Some(&decoded_key), "7")] {
        for (value, value_json) in [
            (None, r#"{"hex":"ff"}"#),
            (Some(&decoded_value), decoded_value.json.as_str()),
        ] {
            let line = to_line(&origin, &record, key, value);
            let Ok(Line::Record(fields)) = parse_line(line.as_bytes(), "") else {
                panic!("{line} is not a record");
            };

            assert_eq!(fields.key.json.to_string(), key_json);
            assert_eq!(fields.key.schema_id, key.and(Some(1)));
            assert_eq!(fields.value.json.to_string(), value_json);
            assert_eq!(fields.value.schema_id, value.and(Some(2)));
        }
    }
}
