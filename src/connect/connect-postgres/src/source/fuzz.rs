//! The way in for a fuzzer: every decoder of what a Postgres server sends.

use bytes::BytesMut;

use super::pgoutput;
use super::types::{Binary, Decimals, Modes, TypeInfo, Types, Unit};
use crate::frame::{self, Failure};

/// One type for each decoder of values.
const TYPES: &str = "bool int2 int4 int8 float4 float8 text numeric money bytea varbit date time \
    timetz timestamp timestamptz interval hstore vector point line circle lseg box path polygon \
    geometry geography";
const SCALAR_OID: u32 = 1;
const ARRAY_OID: u32 = 2;

/// Decodes `input` and drops the results. No input may cause a panic.
///
/// The first byte selects the type of a column, and the second its modifier and the settings. The
/// rest is read as a stream of messages, as the body of one message, and as the text of a value.
pub fn decode_untrusted(input: &[u8]) {
    let [column_type, variant, bytes @ ..] = input else {
        return;
    };

    let mut stream = BytesMut::from(bytes);
    while let Ok(Some(message)) = frame::cut(&mut stream) {
        decode_body(&message.body);
    }
    decode_body(bytes);

    if let Ok(text) = str::from_utf8(bytes) {
        _ = pgoutput::parse_lsn(text);
        decode_value(text, *column_type, *variant);
    }
}

fn decode_body(body: &[u8]) {
    _ = Failure::from_response(body);
    _ = frame::data_row(body);
    _ = frame::column_names(body);
    _ = pgoutput::parse(body);
}

fn decode_value(text: &str, column_type: u8, variant: u8) {
    let names = Vec::from_iter(TYPES.split(' '));
    let name = names[usize::from(column_type) % names.len()];
    let scalar = TypeInfo {
        name: name.to_owned(),
        ..TypeInfo::default()
    };
    let array = TypeInfo {
        name: format!("_{name}"),
        item: Some(SCALAR_OID),
        ..TypeInfo::default()
    };
    let types = Types([(SCALAR_OID, scalar), (ARRAY_OID, array)].into());

    let modifier = match name {
        _ if variant < 128 => -1,
        // This is numeric(10, 2).
        "numeric" => (10 << 16 | 2) + 4,
        _ => 3,
    };
    let modes = modes(usize::from(variant));

    for oid in [SCALAR_OID, ARRAY_OID] {
        let Some(mut kind) = types.kind(oid, modifier, &modes) else {
            continue;
        };
        kind.widen(text);
        _ = kind.value(text, &modes);
        _ = kind.default(text, &modes);
    }
}

/// The lists have lengths without a common factor, so that the variants reach each combination.
fn modes(variant: usize) -> Modes {
    let decimals = [Decimals::Precise, Decimals::Double, Decimals::Text];
    let units = [
        Unit::Connect,
        Unit::Millis,
        Unit::Micros,
        Unit::Nanos,
        Unit::Iso,
    ];

    let unit = Some(units[variant % units.len()]);
    let is_even = variant.is_multiple_of(2);
    Modes {
        decimals: decimals[variant % decimals.len()],
        binary: Binary::Bytes,
        money_places: 2,
        server_money_places: 2,
        time: unit,
        timestamp: unit,
        is_interval_text: is_even,
        is_hstore_map: is_even,
        includes_unknown: true,
        placeholder: Vec::new(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::source::types::Kind;

    #[test]
    fn each_type_has_a_decoder_of_its_own() {
        let modes = modes(0);
        let mut kinds = Vec::new();
        for name in TYPES.split(' ') {
            let info = TypeInfo {
                name: name.to_owned(),
                ..TypeInfo::default()
            };
            let kind = Types([(SCALAR_OID, info)].into()).kind(SCALAR_OID, -1, &modes);

            assert!(kind.is_some() && kind != Some(Kind::Unknown), "{name}");
            assert!(!kinds.contains(&kind), "{name}");
            kinds.push(kind);
        }
    }
}
