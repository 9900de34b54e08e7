//! CSV as people save it.

use milena_connect_api::{Error, Result};
use proptest::prelude::*;

use crate::Directory;

fn read(bytes: impl AsRef<[u8]>, keys: &str) -> Result<String> {
    let directory = Directory::new();
    directory.write("in.csv", bytes);
    let (rows, result) = directory.drain(&format!("format=csv {keys}"), &mut Vec::new());
    result.map(|()| rows.concat())
}

#[test]
fn all_spellings_give_the_same_rows() {
    let plain = "id,name,note\n1,Zoë €,\"a, \"\"b\"\"\nc\"\n2,5\" disk,\n";
    let expected =
        r#"{"id":"1","name":"Zoë €","note":"a, \"b\"\nc"}{"id":"2","name":"5\" disk","note":null}"#;
    let separated = |separator: &str| {
        plain
            .replace(", ", "\0")
            .replace(',', separator)
            .replace('\0', ", ")
    };
    let wide = |text: &str, unit: fn(u16) -> [u8; 2]| {
        text.encode_utf16().flat_map(unit).collect::<Vec<_>>()
    };

    let texts = [
        plain.to_owned(),
        separated(";"),
        separated("\t"),
        separated("|"),
        separated(", "),
        format!("sep=^\n{}", separated("^")),
        format!("\u{feff}\"sep=;\"\r\n{}", separated(";")),
        plain.replace('\n', "\r\n"),
        plain.replace('\n', "\r"),
        plain.trim_end().trim_end_matches(',').to_owned(),
        format!("Orders\n{plain}"),
        format!("Orders, March\nExported;by;me\n\n{plain}"),
        format!("Orders,,\nExported:,2024-03-01,\n,,\n{plain},,\n"),
        format!("# a, b\n\n\n{}\n \n", plain.replace("\n2", "\n\n2")),
        plain
            .replace("note\n", "note,,\n")
            .replace("c\"\n", "c\",,\n")
            .replace(",\n2", ",\nid,name,note\n2"),
    ];

    let encoded = [
        wide(&format!("\u{feff}{}", separated("\t")), u16::to_le_bytes),
        wide(&format!("\u{feff}{plain}"), u16::to_be_bytes),
        wide(plain, u16::to_le_bytes),
        encoding_rs::WINDOWS_1252.encode(plain).0.into_owned(),
    ];

    for bytes in texts.map(String::into_bytes).into_iter().chain(encoded) {
        assert_eq!(
            read(&bytes, "").as_deref(),
            Ok(expected),
            "{:?}",
            String::from_utf8_lossy(&bytes)
        );
    }
}

#[test]
fn columns_get_unique_names_and_options_apply() {
    let cases: [(&[u8], _, _); 8] = [
        (
            b",a,a,a_2\n1,2,3,4\n",
            "",
            r#"{"column_1":"1","a":"2","a_2_":"3","a_2":"4"}"#,
        ),
        (
            b"name;price\na;1,5\nb;2,5\n",
            "",
            r#"{"name":"a","price":"1,5"}{"name":"b","price":"2,5"}"#,
        ),
        (
            b"name\nAnn Lee\n\"Lee, Bo\"\n",
            "",
            r#"{"name":"Ann Lee"}{"name":"Lee, Bo"}"#,
        ),
        (b"1,2\n", "csv.columns=a,b", r#"{"a":"1","b":"2"}"#),
        (
            b"x,y\n1,2\n3,4\n",
            "csv.header.line=2",
            r#"{"1":"3","2":"4"}"#,
        ),
        (
            b"x,y\n 1 ,2\n",
            "csv.header.line=1 csv.columns=a,b csv.trim=false",
            r#"{"a":" 1 ","b":"2"}"#,
        ),
        (b"a\n\xf8\n", "encoding=windows-1250", r#"{"a":"ř"}"#),
        (
            b"a,b\n1,2,3\n\"x\"y,5\n6,7\n",
            "errors.tolerance=all",
            r#"{"a":"6","b":"7"}"#,
        ),
    ];

    for (bytes, keys, expected) in cases {
        assert_eq!(
            read(bytes, keys).as_deref(),
            Ok(expected),
            "{:?}",
            String::from_utf8_lossy(bytes)
        );
    }
}

#[test]
fn what_is_unclear_gets_a_message_with_file_and_line() {
    let cases: [(&[u8], _); 11] = [
        (
            b"a,b\n\"x\ny\",2\n1,2,3\n4,5\n",
            "line 4: the row has 3 field(s)",
        ),
        (
            b"a,b\n1,2\nTotal: 1 row\n",
            "line 3: the row has 1 field(s)",
        ),
        (
            b"a,b\n1,\"2\n3,4\n",
            "line 2: a quote is opened and never closed",
        ),
        (
            b"a,b\n1,\"x \\\"y\\\"\"\n",
            "line 2: text follows a closing quote",
        ),
        (b"1,2\n3,4\n", "line 1: this does not look like a header"),
        (
            b"Who,,Sum\nid,name,net\n1,a,2\n",
            "line 1: this does not look like a header",
        ),
        (
            b"price\n1,5\n2,5\n",
            "line 2: this does not look like a header",
        ),
        (
            b"name\nLee, Bo\nAnn\nEve\n",
            "line 2: this does not look like a header",
        ),
        (b"a,b;c\n1,2;3\n", "line 1: both ',' and ';' could separate"),
        (b"PK\x03\x04\x14\0", "line 1: this is a workbook"),
        (b"\xef\xbb\xbfa\n\xe9\n", "line 2: the text is not in UTF-8"),
    ];

    for (bytes, reason) in cases {
        let result = read(bytes, "");
        assert!(
            matches!(&result, Err(Error::Fatal(text)) if text.contains(&format!("in.csv, {reason}"))),
            "{reason}: {result:?}"
        );
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 100, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn any_bytes_give_the_same_outcome_in_batches_of_any_size(
        bytes in prop::collection::vec(prop_oneof![9 => prop::sample::select(b"ab1 ,;\"\n\n\r".to_vec()), 1 => any::<u8>()], 0..60),
        tolerance in prop::sample::select(vec!["none", "all"]),
    ) {
        let directory = Directory::new();
        directory.write("in.csv", bytes);
        let outcome = |size| directory.drain(&format!("format=csv errors.tolerance={tolerance} batch.size={size}"), &mut Vec::new());
        prop_assert_eq!(outcome(1), outcome(100));
    }
}
