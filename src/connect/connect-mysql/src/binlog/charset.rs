//! The log has text in the character set of its column. Pure.

use encoding_rs::Encoding;
use mysql_common::collations::{Collation, CollationId};

#[derive(Clone, Copy, PartialEq, Debug)]
pub enum Charset {
    /// Bytes that are not text.
    Binary,
    Utf8,
    Utf32,
    Other(&'static Encoding),
}

impl Charset {
    /// Fails with the name of a character set that is not supported.
    pub fn of_collation(number: u64) -> Result<Charset, String> {
        let id = CollationId::from(u16::try_from(number).unwrap_or(0));
        let encoding = match Collation::resolve(id).charset() {
            "binary" => return Ok(Charset::Binary),
            "utf8mb4" | "utf8mb3" | "utf8" | "ascii" => return Ok(Charset::Utf8),
            "utf32" => return Ok(Charset::Utf32),
            "utf16" | "ucs2" => encoding_rs::UTF_16BE,
            "utf16le" => encoding_rs::UTF_16LE,
            "latin1" => encoding_rs::WINDOWS_1252,
            "latin2" => encoding_rs::ISO_8859_2,
            "latin5" => encoding_rs::WINDOWS_1254,
            "latin7" => encoding_rs::ISO_8859_13,
            "greek" => encoding_rs::ISO_8859_7,
            "hebrew" => encoding_rs::ISO_8859_8,
            "cp1250" => encoding_rs::WINDOWS_1250,
            "cp1251" => encoding_rs::WINDOWS_1251,
            "cp1256" => encoding_rs::WINDOWS_1256,
            "cp1257" => encoding_rs::WINDOWS_1257,
            "cp866" => encoding_rs::IBM866,
            "koi8r" => encoding_rs::KOI8_R,
            "koi8u" => encoding_rs::KOI8_U,
            "tis620" => encoding_rs::WINDOWS_874,
            "gb2312" | "gbk" | "gb18030" => encoding_rs::GB18030,
            "big5" => encoding_rs::BIG5,
            "sjis" | "cp932" => encoding_rs::SHIFT_JIS,
            "ujis" | "eucjpms" => encoding_rs::EUC_JP,
            "euckr" => encoding_rs::EUC_KR,
            name => return Err(format!("the character set {name} (collation {number})")),
        };
        Ok(Charset::Other(encoding))
    }

    /// Text as UTF-8, and other bytes as they are.
    pub fn convert(self, bytes: &[u8]) -> Vec<u8> {
        match self {
            Charset::Binary | Charset::Utf8 => bytes.to_vec(),
            Charset::Utf32 => {
                let (units, _) = bytes.as_chunks();
                let characters = units.iter().map(|&unit| {
                    char::from_u32(u32::from_be_bytes(unit)).unwrap_or(char::REPLACEMENT_CHARACTER)
                });
                characters.collect::<String>().into_bytes()
            }
            Charset::Other(encoding) => {
                let (text, _) = encoding.decode_without_bom_handling(bytes);
                text.into_owned().into_bytes()
            }
        }
    }
}
