//! The little of ASN.1 that the libraries do not offer: walking through nested values, and writing
//! a value.

use x509_parser::asn1_rs::{Any, FromBer, FromDer, Oid};

pub(crate) const INTEGER: u8 = 0x02;
pub(crate) const BIT_STRING: u8 = 0x03;
pub(crate) const OCTET_STRING: u8 = 0x04;
pub(crate) const OBJECT_ID: u8 = 0x06;
pub(crate) const SEQUENCE: u8 = 0x30;
/// The explicit tag `[0]`. Add `n` for `[n]`.
pub(crate) const EXPLICIT: u8 = 0xA0;

/// The bit of a tag that says that the content consists of other values.
const CONSTRUCTED: u8 = 0x20;

/// One value in DER, or in the looser BER, in which Bouncy Castle writes PKCS12 files.
#[derive(Clone, Copy)]
pub(crate) struct Value<'a> {
    pub(crate) tag: u8,
    pub(crate) content: &'a [u8],
    /// With its tag and length.
    pub(crate) encoded: &'a [u8],
}

impl<'a> Value<'a> {
    /// The value at the start of `bytes`.
    pub(crate) fn first(bytes: &'a [u8]) -> Option<Value<'a>> {
        let (rest, any) = Any::from_ber(bytes).ok()?;
        let encoded = &bytes[..bytes.len() - rest.len()];
        Some(Value {
            tag: *encoded.first()?,
            content: any.data,
            encoded,
        })
    }

    /// The values in a sequence, a set or an explicit tag.
    pub(crate) fn parts(self) -> Option<Vec<Value<'a>>> {
        if self.tag & CONSTRUCTED == 0 {
            return None;
        }

        let mut parts = Vec::new();
        let mut rest = self.content;
        while !rest.is_empty() {
            let part = Value::first(rest)?;
            rest = &rest[part.encoded.len()..];
            parts.push(part);
        }
        Some(parts)
    }

    /// The first `N` of [`Value::parts`]. Optional fields may follow them.
    pub(crate) fn fields<const N: usize>(self) -> Option<[Value<'a>; N]> {
        self.parts()?.first_chunk().copied()
    }

    /// The bytes of an octet string, which BER may cut into pieces.
    pub(crate) fn octets(self) -> Option<Vec<u8>> {
        if self.tag & CONSTRUCTED == 0 {
            return Some(self.content.to_vec());
        }

        let mut octets = Vec::new();
        for piece in self.parts()? {
            if piece.tag != OCTET_STRING {
                return None;
            }
            octets.extend(piece.content);
        }
        Some(octets)
    }

    pub(crate) fn object_id(self) -> Option<String> {
        (self.tag == OBJECT_ID).then(|| dotted(&Oid::new(self.content.into())))
    }

    pub(crate) fn integer(self) -> Option<u32> {
        u32::from_ber(self.encoded).ok().map(|(_, number)| number)
    }
}

/// `id` as numbers with dots. Real identifiers have some ten bytes. One of absurd length is written
/// in hexadecimal, because the time to write it in decimal grows with the square of that length.
pub(crate) fn dotted(id: &Oid<'_>) -> String {
    match id.as_bytes().len() {
        1..=64 => id.to_id_string(),
        _ => format!("{:02x?}", id.as_bytes()),
    }
}

/// The content of the element at `index` in the encoded `sequence`.
pub(crate) fn element(sequence: &[u8], index: usize) -> Option<&[u8]> {
    let (_, sequence) = Any::from_der(sequence).ok()?;
    let mut rest = sequence.data;
    for _ in 0..index {
        (rest, _) = Any::from_der(rest).ok()?;
    }

    let (_, element) = Any::from_der(rest).ok()?;
    Some(element.data)
}

/// The value with `tag` whose content is `parts`, one after the other.
pub(crate) fn value(tag: u8, parts: &[&[u8]]) -> Vec<u8> {
    let content = parts.concat();
    let mut encoded = vec![tag];
    match u8::try_from(content.len()) {
        Ok(short) if short < 0x80 => encoded.push(short),
        _ => {
            // The long form is the number of bytes of the length, and then those bytes.
            let length = content.len().to_be_bytes();
            let digits: Vec<u8> = length.into_iter().skip_while(|byte| *byte == 0).collect();
            encoded.push(0x80 | digits.len() as u8);
            encoded.extend(digits);
        }
    }

    encoded.extend(content);
    encoded
}
