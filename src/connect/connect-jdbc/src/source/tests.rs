//! The source without a server: queries, batches, offsets and values.

use bytes::Bytes;
use milena_connect_api::{Config, Error, Type, Value};
use proptest::prelude::*;
use serde_json::json;

use super::column::{Column, Kind};
use super::cursor::Cursor;
use super::marks;
use super::position::Position;
use super::scan::{Part, Scan};
use super::session::Row;
use super::settings::Settings;
use super::tables::Table;
use crate::time::Zone;
use crate::vendor::Vendor;

const BOTH: &str = "mode=timestamp+incrementing timestamp.column.name=AT";
const TIMESTAMP: Kind = Kind::Timestamp { has_zone: false };

fn config(line: &str) -> Config {
    let pairs = ["connection.url=jdbc:postgresql:db?user=u", "mode=bulk"]
        .into_iter()
        .chain(line.split_whitespace());
    pairs.filter_map(|pair| pair.split_once('=')).collect()
}

fn settings(line: &str) -> Settings {
    Settings::read(&config(line)).unwrap()
}

fn column(name: &str, kind: Kind) -> Column {
    Column {
        name: name.to_owned(),
        kind,
        is_nullable: false,
        is_serial: name == "id",
    }
}

fn columns() -> Vec<Column> {
    vec![column("id", Kind::Int64), column("at", TIMESTAMP)]
}

fn table(schema: &str, name: &str) -> Table {
    Table {
        database: "db".to_owned(),
        schema: schema.to_owned(),
        name: name.to_owned(),
        kind: "TABLE".to_owned(),
        is_elsewhere: schema == "elsewhere",
    }
}

/// The batches of rows with these seconds as their timestamps.
fn parts(seconds: &[i64], settings: &Settings) -> Vec<Part> {
    let cursor = Cursor::new(None, &columns(), settings).unwrap();
    let mut scan = Scan::new(None, columns(), cursor, settings).unwrap();

    let mut parts = Vec::new();
    for (id, second) in seconds.iter().enumerate() {
        let row: Row = vec![
            Some(id.to_string().into()),
            Some(format!("1970-01-01 00:00:{second:02}").into()),
        ];
        parts.extend(scan.push(&row, settings).unwrap());
    }
    parts.push(scan.finish());
    parts
}

#[test]
fn a_query_continues_after_the_position_and_ends_before_the_present_second() {
    let settings = settings(&format!(
        "{BOTH} db.timezone=Europe/Paris timestamp.delay.interval.ms=2000"
    ));
    let zone = &settings.mapping.zone;
    let position = Position {
        time: zone.timestamp("2026-01-01 10:00:00.25"),
        number: Some(7),
    };
    let now = zone.timestamp("2026-07-01 12:00:05.9+00");

    let cursor = Cursor::new(None, &columns(), &settings).unwrap();
    assert_eq!(
        cursor.clauses(position, now, &settings),
        "WHERE \"at\" >= '2026-01-01 10:00:00.250000+01:00' \
         AND (\"at\" > '2026-01-01 10:00:00.250000+01:00' OR \"id\" > 7) \
         AND \"at\" < '2026-07-01 14:00:03.000000+02:00' AND \"id\" IS NOT NULL \
         ORDER BY \"at\", \"id\""
    );
}

#[test]
fn offsets_are_confluents_and_keep_a_time_that_the_zone_skips() {
    let stored = json!({"incrementing": 7, "timestamp": 1_500, "timestamp_nanos": 500_123_000});
    let position = Position::from_offset(&stored, &Zone::utc()).unwrap();
    assert_eq!(position.time.unwrap().micros, 1_500_123);
    assert_eq!(position.to_offset(&Zone::utc()), stored);
    assert!(Position::from_offset(&json!({"incrementing": "7"}), &Zone::utc()).is_err());

    let paris = settings("db.timezone=Europe/Paris").mapping.zone;
    let skipped = Position {
        time: paris.timestamp("2026-03-29 02:30:00"),
        number: None,
    };
    let restored = Position::from_offset(&skipped.to_offset(&paris), &paris).unwrap();
    assert_eq!(
        restored.time.unwrap().wall_clock(' '),
        "2026-03-29 02:30:00.000000"
    );
}

#[test]
fn a_column_that_cannot_be_followed_is_named() {
    let refusal = |line: &str, columns: &[Column]| match Cursor::new(
        Some(&table("s", "t")),
        columns,
        &settings(line),
    ) {
        Err(Error::Fatal(text)) => text,
        other => panic!("{other:?}"),
    };
    let nullable = Column {
        is_nullable: true,
        ..column("id", Kind::Int32)
    };

    assert!(refusal(BOTH, &columns()[..1]).contains("no column AT"));
    assert!(refusal("mode=incrementing", &[nullable]).contains("validate.non.null"));
    assert!(refusal("mode=incrementing", &[column("id", Kind::Text)]).contains("not an integer"));
}

#[test]
fn keys_that_would_lose_or_repeat_rows_are_refused() {
    for (line, key) in [
        ("mode=timestamp", "timestamp.column.name"),
        ("exactly.once.support=required", "mode"),
        (
            "mode=timestamp timestamp.column.name=a query.suffix=LIMIT",
            "query.suffix",
        ),
        (
            "query=q topic.prefix=t table.whitelist=a",
            "table.whitelist",
        ),
        ("db.timezone=Nowhere", "db.timezone"),
        ("connection.url=jdbc:oracle:thin", "connection.url"),
    ] {
        assert_eq!(Settings::read(&config(line)).err().unwrap().key, key);
    }
}

#[test]
fn filters_select_tables_with_different_names() {
    let selected = |line: &str| {
        let all = vec![
            table("a", "t"),
            table("a", "u"),
            table("b", "t"),
            table("elsewhere", "v"),
        ];
        let tables = settings(line).filter.select(all).ok()?;
        Some(
            tables
                .iter()
                .map(Table::to_string)
                .collect::<Vec<_>>()
                .join(" "),
        )
    };

    assert_eq!(selected(""), None);
    assert_eq!(selected("table.blacklist=t").unwrap(), "a.u");
    assert_eq!(
        selected("table.whitelist=\"b\".\"t\",u,v").unwrap(),
        "b.t a.u"
    );
    assert_eq!(selected("schema.pattern=e_s%").unwrap(), "elsewhere.v");
    assert_eq!(
        selected("table.include.list=db.a.* table.exclude.list=.*u").unwrap(),
        "a.t"
    );
}

#[test]
fn numerics_follow_their_mapping() {
    for (mapping, precision, scale, expected) in [
        ("none", 4, 0, Type::Bytes),
        ("precision_only", 4, 0, Type::Int16),
        ("precision_only", 4, 2, Type::Bytes),
        ("best_fit", 10, 0, Type::Int64),
        ("best_fit", 10, 2, Type::Float64),
        ("best_fit", 19, 2, Type::Bytes),
        ("best_fit", 0, 0, Type::Bytes),
        ("best_fit_eager_double", 19, 2, Type::Float64),
    ] {
        let mapping = settings(&format!("numeric.mapping={mapping}")).mapping;
        let schema = mapping.schema(&column("n", Kind::Numeric { precision, scale }));
        assert_eq!(schema.unwrap().kind, expected);
    }
}

#[test]
fn a_value_is_converted_exactly_or_not_at_all() {
    let cents = Kind::Decimal {
        precision: 5,
        scale: 2,
    };
    let zero_is_null = "connection.url=jdbc:mysql://h?zeroDateTimeBehavior=CONVERT_TO_NULL";

    for (line, kind, text, expected) in [
        ("", cents, "-1.2", Some(Value::Bytes(vec![0x88].into()))),
        ("", cents, "1.234", None),
        ("", cents, "NaN", None),
        ("", Kind::Int64, "18446744073709551615", None),
        (
            "",
            Kind::Date,
            "0044-03-15 BC",
            Some(Value::Int32(-735_160)),
        ),
        ("", Kind::Date, "0000-00-00", None),
        (zero_is_null, Kind::Date, "0000-00-00", Some(Value::Null)),
        (
            "",
            Kind::Time,
            "00:30:00+01",
            Some(Value::Int32(84_600_000)),
        ),
        (
            "db.timezone=GMT+1",
            Kind::Time,
            "00:30:00",
            Some(Value::Int32(84_600_000)),
        ),
        ("", Kind::Time, "-01:00:00", None),
        (
            "db.timezone=GMT+1",
            TIMESTAMP,
            "1970-01-01 00:00:00.5",
            Some(Value::Int64(-3_599_500)),
        ),
        (
            "timestamp.granularity=nanos_long",
            TIMESTAMP,
            "1970-01-01 00:00:00.000001",
            Some(Value::Int64(1000)),
        ),
    ] {
        assert_eq!(
            settings(line).mapping.value(kind, &Bytes::from(text)),
            expected,
            "{text}"
        );
    }
}

#[test]
fn only_a_bare_question_mark_is_a_parameter() {
    for (vendor, sql, expected) in [
        (
            Vendor::Postgres,
            "a ?? '??' ??| ? -- ?\n?",
            "a ? '??' ?| @ -- ?\n@",
        ),
        (
            Vendor::Postgres,
            r"date'\' ? E'''\'?' ?",
            r"date'\' @ E'''\'?' @",
        ),
        (
            Vendor::Postgres,
            "$a$ $$ ? $a$ b$$ ? # ?",
            "$a$ $$ ? $a$ b$$ @ # @",
        ),
        (
            Vendor::Postgres,
            "/* /* */ ? */ \"?\" ?",
            "/* /* */ ? */ \"?\" @",
        ),
        (
            Vendor::MySql,
            r"/* /* */ ? '\'?' `?\` ? # ?",
            r"/* /* */ @ '\'?' `?\` @ # ?",
        ),
    ] {
        assert_eq!(marks::split(sql, vendor).join("@"), expected);
    }
}

proptest! {
    #[test]
    fn splitting_at_question_marks_loses_no_other_text(sql in "[-?'\"`$/*#\\\\\n eé]{0,24}") {
        prop_assert_eq!(&marks::split(&sql, Vendor::MySql).join("?"), &sql);

        let joined = marks::split(&sql, Vendor::Postgres).concat();
        prop_assert_eq!(joined.replace('?', ""), sql.replace('?', ""));
    }

    #[test]
    fn a_restart_after_any_batch_reads_exactly_the_remaining_rows(
        mut seconds in prop::collection::vec(0..6_i64, 1..30),
        batch_rows in 1..5,
    ) {
        seconds.sort_unstable();
        let line = format!("mode=timestamp timestamp.column.name=at batch.max.rows={batch_rows}");

        let mut sent = 0;
        for part in parts(&seconds, &settings(&line)) {
            sent += part.records.len();
            let stored = part.position.unwrap().time.unwrap().micros / 1_000_000;
            let remaining = seconds.iter().filter(|second| **second > stored).count();
            prop_assert_eq!(sent + remaining, seconds.len());
        }
        prop_assert_eq!(sent, seconds.len());
    }

    #[test]
    fn any_bytes_give_a_value_of_the_type_or_none(
        bytes in prop_oneof![
            any::<Vec<u8>>(),
            "[0-9]{1,7}-[0-3][0-9]-[0-3][0-9]( [0-2][0-9]:00:00(\\.[0-9]{0,8})?[-+0-9:é]{0,4})?( BC)?".prop_map(String::into_bytes),
        ],
    ) {
        let mapping = settings("db.timezone=Asia/Tokyo").mapping;
        let bytes = Bytes::from(bytes);
        for kind in [Kind::Date, Kind::Year, Kind::Time] {
            prop_assert!(matches!(mapping.value(kind, &bytes), None | Some(Value::Int32(_))));
        }
        for kind in [Kind::Hex, Kind::Numeric { precision: 0, scale: 0 }] {
            prop_assert!(matches!(mapping.value(kind, &bytes), None | Some(Value::Bytes(_))));
        }
        prop_assert!(matches!(mapping.value(TIMESTAMP, &bytes), None | Some(Value::Int64(_))));
    }
}
