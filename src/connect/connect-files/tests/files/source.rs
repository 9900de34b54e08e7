//! Offsets, growing and replaced files, and limits.

use milena_connect_api::{Error, Offsets, Open, SourceOffset};
use serde_json::json;

use crate::{Directory, drain, host, open_source, poll};

#[test]
fn the_stream_source_continues_from_an_offset_of_kafka() {
    let directory = Directory::new();
    directory.write("in.txt", b"read\n\xc3\xa9\r\n\n\xff\rlast");
    let partition = json!({ "filename": directory.0.join("in.txt") });
    let mut offsets = vec![SourceOffset {
        partition: partition.clone(),
        offset: json!({ "position": 5 }),
    }];
    let mut source = open_source(directory.task("FileStreamSource", "file=DIR/in.txt", &offsets));
    assert_eq!(
        drain(&mut *source, &mut offsets).0,
        ["\"é\"", "\"\"", "\"\u{fffd}\""]
    );

    assert_eq!(
        offsets,
        [SourceOffset {
            partition,
            offset: json!({ "position": 12 })
        }]
    );

    directory.append("in.txt", " line\n");
    assert_eq!(drain(&mut *source, &mut offsets).0, [r#""last line""#]);
    assert_eq!(directory.names(), ["in.txt"]);
}

#[test]
fn a_restart_after_any_batch_neither_repeats_nor_skips() {
    let directory = Directory::new();
    let mut offsets = Offsets::new();
    let mut rows = Vec::new();
    let numbered = |numbers: std::ops::Range<u32>| {
        numbers.map(|number| format!("{number};\"a\r\n{}\"\r\n", "b".repeat(99)))
    };

    for (name, numbers) in [
        ("2.csv", 40..70),
        ("1.CSV", 0..40),
        ("1.txt", 0..1),
        (".1.csv", 0..1),
    ] {
        let text =
            "\u{feff}Title\r\n\r\nn;text\r\n".to_owned() + &numbered(numbers).collect::<String>();
        directory.write(
            name,
            text.encode_utf16()
                .flat_map(u16::to_le_bytes)
                .collect::<Vec<_>>(),
        );
    }

    let task = |offsets: &Offsets| {
        open_source(directory.task(
            "DirectorySource",
            "format=csv file.pattern=?.c*v batch.size=7",
            offsets,
        ))
    };

    while rows.len() < 70 {
        let mut source = task(&offsets);
        rows.extend(
            (0..10)
                .find_map(|_| poll(&mut *source, &mut offsets).unwrap())
                .unwrap(),
        );
    }

    let expected: Vec<_> = (0..70)
        .map(|number| format!(r#"{{"n":"{number}","text":"a\n{}"}}"#, "b".repeat(99)))
        .collect();
    assert_eq!(rows, expected);
    assert_eq!(drain(&mut *task(&offsets), &mut offsets), (vec![], Ok(())));
}

#[test]
fn a_last_line_waits_until_the_file_has_settled() {
    let directory = Directory::new();
    let mut offsets = Offsets::new();
    directory.write("a", "one\ntw");
    assert_eq!(
        directory.rows("settle.ms=3600000", &mut offsets),
        [r#""one""#]
    );
    directory.append("a", "o");
    assert!(
        directory
            .rows("line.break.required=true", &mut offsets)
            .is_empty()
    );
    assert_eq!(directory.rows("", &mut offsets), [r#""two""#]);
    directory.append("a", "\r\nthree\r");
    assert_eq!(directory.rows("", &mut offsets), [r#""three""#]);
    directory.append("a", "\n\nfive\n");
    assert_eq!(directory.rows("", &mut offsets), [r#""""#, r#""five""#]);
    assert_eq!(offsets[0].offset["lines"], 5);
}

#[test]
fn a_replaced_file_is_read_from_its_start() {
    let directory = Directory::new();
    let mut offsets = Offsets::new();
    let start = "same\n".repeat(300);
    for (text, lines) in [
        (format!("{start}a\n"), 301),
        (format!("{start}b\n"), 301),
        ("short\n".into(), 1),
    ] {
        directory.write("a", text);
        assert_eq!(directory.rows("", &mut offsets).len(), lines);
    }
}

#[test]
fn each_file_belongs_to_one_task() {
    let directory = Directory::new();
    (0..12).for_each(|number| directory.write(&format!("{number}.jsonl"), format!("{number}\n")));

    let read = |task| {
        let (open, context) = directory.task("DirectorySource", "format=jsonl", &Vec::new());
        drain(
            &mut *open_source((
                open,
                milena_connect_api::Context {
                    task,
                    tasks: 3,
                    ..context
                },
            )),
            &mut Vec::new(),
        )
        .0
    };
    let shares = [0, 1, 2].map(read);
    let mut numbers: Vec<u32> = shares
        .concat()
        .iter()
        .map(|number| number.parse().unwrap())
        .collect();
    numbers.sort();
    assert!(numbers.into_iter().eq(0..12) && shares.iter().all(|share| !share.is_empty()));
}

#[test]
fn a_bad_line_fails_after_the_lines_before_it_or_is_skipped() {
    let directory = Directory::new();
    let mut offsets = Offsets::new();
    directory.write("a.jsonl", "{\"b\":1,\"a\":[]}\n\n{oops\n2\n");
    let (rows, result) = directory.drain("format=jsonl", &mut offsets);
    assert_eq!(rows, [r#"{"b":1,"a":[]}"#]);
    assert!(
        matches!(result, Err(Error::Fatal(text)) if text.contains("a.jsonl, line 3: invalid JSON"))
    );
    assert_eq!(
        directory.rows("format=jsonl errors.tolerance=all", &mut offsets),
        ["2"]
    );
}

#[test]
fn lines_are_limited() {
    for (limit, end) in [
        (10, "\n"),
        (20_000, "\n"),
        (20_000, "and no line break for a long time"),
    ] {
        let directory = Directory::new();
        directory.write(
            "a",
            format!("{}\n{}{end}", "x".repeat(limit - 1), "y".repeat(limit)),
        );

        let (rows, result) = directory.drain(
            &format!("line.max.bytes={limit} batch.size=1"),
            &mut Vec::new(),
        );
        assert_eq!(rows.len(), 1);
        assert!(
            result
                .unwrap_err()
                .to_string()
                .contains("line 2: the line is longer than `line.max.bytes`")
        );
    }
}

#[test]
fn a_missing_directory_is_retriable_and_not_created() {
    let directory = Directory::new();
    let result = directory.drain("directory=DIR/none", &mut Vec::new()).1;
    assert!(matches!(result, Err(Error::Retriable(text)) if text.contains("none")));
    assert!(directory.names().is_empty());

    let wrong = vec![SourceOffset {
        partition: json!({ "filename": directory.0.join("a") }),
        offset: json!({ "position": -1 }),
    }];
    let (Open::Source(open), context) = directory.task("DirectorySource", "", &wrong) else {
        panic!("a sink")
    };

    assert!(matches!(
        host().block_on(open(context)),
        Err(Error::Fatal(_))
    ));
}
