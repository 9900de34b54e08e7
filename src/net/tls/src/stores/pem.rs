//! The sections of PEM text. As in Kafka, line breaks do not matter: a properties file removes
//! them.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;

const BEGIN: &str = "-----BEGIN ";
const DASHES: &str = "-----";

/// What stands between a BEGIN and an END line.
#[derive(PartialEq, Eq, Debug)]
pub(crate) struct Section {
    pub(crate) label: String,
    pub(crate) der: Vec<u8>,
}

/// Whether `bytes` contain the start of a section.
pub(crate) fn is_pem(bytes: &[u8]) -> bool {
    bytes
        .windows(BEGIN.len())
        .any(|window| window == BEGIN.as_bytes())
}

/// All sections. Text between them is ignored. The error continues a sentence that names the store,
/// and never quotes it.
pub(crate) fn sections(bytes: &[u8]) -> Result<Vec<Section>, &'static str> {
    const CUT_OFF: &str = "has a PEM section without its END line";

    let text = String::from_utf8_lossy(bytes);
    let mut rest = &*text;
    let mut sections = Vec::new();
    while let Some((_, section)) = rest.split_once(BEGIN) {
        let (label, section) = section.split_once(DASHES).ok_or(CUT_OFF)?;
        let (body, after) = section.split_once("-----END ").ok_or(CUT_OFF)?;
        if body.contains("Proc-Type:") {
            return Err(
                "has a key in OpenSSL's old encrypted form: convert it with `openssl pkcs8 -topk8`",
            );
        }

        // Environment variables often have the two characters `\n` for a line break.
        let digits: String = body
            .replace("\\n", "")
            .split(|c: char| c.is_whitespace() || c == '\\')
            .collect();
        let der = STANDARD
            .decode(digits)
            .map_err(|_| "has a PEM section that is not valid Base64")?;
        sections.push(Section {
            label: label.trim().to_owned(),
            der,
        });
        rest = after;
    }

    Ok(sections)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn line_breaks_of_every_kind_are_ignored() {
        for gap in ["\n", "\r\n", " ", "", "\\n", " \\\n  "] {
            let text = [
                "a note",
                "-----BEGIN X Y-----",
                "AQID",
                "BA==",
                "-----END X Y-----",
            ]
            .join(gap);

            let expected = Section {
                label: "X Y".to_owned(),
                der: vec![1, 2, 3, 4],
            };
            assert_eq!(sections(text.as_bytes()), Ok(vec![expected]), "{gap:?}");
        }
    }

    proptest! {
        #[test]
        fn no_text_gives_more_sections_than_it_begins(
            text in "(-----BEGIN |-----END |-----|AQID|=|\n|\\\\|\\PC){0,30}"
        ) {
            let found = sections(text.as_bytes()).map_or(0, |all| all.len());
            prop_assert!(found <= text.matches(BEGIN).count());
        }
    }
}
