//! Reads the JSON of a key or value into values of SQL. Pure.

use milena_schema::MAX_DEPTH;
use milena_sql_core::Value;
use milena_text::json::{Error, Reader, Syntax};

use crate::avro::{AvroData, Time};
use crate::data::Data;

/// `None` if `data` is no JSON. Of an object, only the fields that are `wanted` are read.
pub(crate) fn read(data: &Data, wanted: &dyn Fn(&str) -> bool) -> Option<Value> {
    let columns = data.avro.as_ref().and_then(AvroData::columns);
    let (json, times) = match &columns {
        Some((json, times)) => (json.as_str(), times.as_slice()),
        None => (data.text().trim_start_matches('\u{feff}'), [].as_slice()),
    };

    let mut reader = Reader::new(json.as_bytes(), Syntax::Lenient, MAX_DEPTH);
    let value = value(&mut reader, times, wanted).ok()?;
    reader.end().ok()?;
    Some(value)
}

fn value(
    reader: &mut Reader,
    times: &[Time],
    wanted: &dyn Fn(&str) -> bool,
) -> Result<Value, Error> {
    match reader.peek() {
        b'{' => {
            let mut fields = Vec::new();
            reader.open_object()?;
            while let Some(name) = reader.next_key()? {
                let name = String::from_utf8_lossy(&name);
                if wanted(&name) {
                    fields.push((Value::string(name), value(reader, times, &|_| true)?));
                } else {
                    reader.skip()?;
                }
            }
            Ok(Value::map(fields))
        }
        b'[' => {
            let mut items = Vec::new();
            reader.open_array()?;
            while reader.next_item()? {
                items.push(value(reader, times, &|_| true)?);
            }
            Ok(Value::array(items))
        }
        b'"' => Ok(Value::string(String::from_utf8_lossy(&reader.string()?))),
        _ => {
            let time = times.binary_search_by_key(&reader.position(), |time| time.digits.start);
            Ok(match reader.word()? {
                _ if let Ok(index) = time => times[index].value.clone(),
                b"true" => Value::Boolean(true),
                b"false" => Value::Boolean(false),
                word => Value::parse_number(&String::from_utf8_lossy(word)).unwrap_or(Value::Null),
            })
        }
    }
}
