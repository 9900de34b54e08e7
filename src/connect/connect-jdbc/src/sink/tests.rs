//! The sink for MySQL without a server: statements and literals.

use std::sync::Arc;

use milena_connect_api::{
    Config, DATE, Data, Error, Field, Origin, Record, Schema, SinkRecord, Type, Value,
};
use milena_connect_changes::tables::evolution::{self, Columns};
use milena_connect_changes::tables::keys::Flavor;
use milena_connect_changes::tables::row::Rows;
use milena_connect_changes::tables::settings::Settings;
use milena_connect_changes::tables::unavailable::PLACEHOLDER;
use proptest::prelude::*;

use super::statement::{self, MySqlDialect, Script};
use super::values;

fn rows(flavor: Flavor, line: &str) -> Rows {
    let config: Config = line
        .split_whitespace()
        .filter_map(|pair| pair.split_once('='))
        .collect();
    Rows::new(Settings::read(flavor, &config).unwrap())
}

/// A record with a string as its key, and one field. Without a text, it is a tombstone.
fn record(key: &str, field: &str, text: Option<&str>) -> SinkRecord {
    let string = Arc::new(Schema::new(Type::String));
    let schema = Arc::new(Schema::new(Type::Struct(vec![Field::new(
        field,
        string.clone(),
    )])));
    let value = text.map_or(Data::default(), |text| {
        Data::new(&schema, Value::Struct(vec![Value::String(text.to_owned())]))
    });

    let record = Record::new(
        "t",
        Data::new(&string, Value::String(key.to_owned())),
        value,
    );
    let origin = Origin {
        topic: record.topic.clone(),
        partition: 0,
        offset: 0,
    };
    SinkRecord { record, origin }
}

fn upserts(records: &[SinkRecord]) -> Vec<String> {
    let rows = rows(
        Flavor::Confluent,
        "insert.mode=upsert pk.mode=record_key pk.fields=id delete.enabled=true",
    );
    let mut script = Script::default();
    for record in records {
        let row = rows.row(record).unwrap().unwrap();
        script
            .push("t", &row, &Columns::new(), &rows.settings)
            .unwrap();
    }
    script.finish()
}

#[test]
fn consecutive_rows_share_a_statement_and_keep_their_order() {
    let records = [
        record("a", "v", Some("1")),
        record("b", "v", Some("'")),
        record("a", "v", None),
        record("b", "v", None),
        record("a", "v", Some("2")),
    ];
    assert_eq!(
        upserts(&records),
        [
            "INSERT INTO t (`id`, `v`) VALUES ('a', '1'), ('b', _utf8mb4 X'27') \
             ON DUPLICATE KEY UPDATE `v` = VALUES(`v`)",
            "DELETE FROM t WHERE (`id` = 'a') OR (`id` = 'b')",
            "INSERT INTO t (`id`, `v`) VALUES ('a', '2') ON DUPLICATE KEY UPDATE `v` = VALUES(`v`)",
        ]
    );
}

#[test]
fn an_unavailable_value_leaves_an_existing_row_as_it_is() {
    assert_eq!(
        upserts(&[record("a", "v", Some(PLACEHOLDER))]),
        ["INSERT INTO t (`id`) SELECT 'a' FROM DUAL \
          WHERE NOT EXISTS (SELECT 1 FROM t WHERE `id` = 'a')"]
    );
}

#[test]
fn a_new_table_has_quoted_names_and_an_exact_key() {
    let rows = rows(
        Flavor::Confluent,
        "auto.create=true pk.mode=record_key pk.fields=id",
    );
    let record = record("a", "x`; --", Some(""));
    let row = rows.row(&record).unwrap().unwrap();
    let dialect = MySqlDialect {
        settings: &rows.settings,
        key_collation: "utf8mb4_bin",
    };

    let table = statement::table("d.t`").unwrap();
    let sql = evolution::definition(&dialect, &table, &row, &Columns::new(), &rows.settings);
    assert_eq!(
        sql.unwrap().unwrap(),
        "CREATE TABLE IF NOT EXISTS `d`.`t``` (`id` varchar(255) COLLATE utf8mb4_bin NOT NULL, \
         `x``; --` text NOT NULL, PRIMARY KEY (`id`))"
    );
    assert!(matches!(statement::table("a.b.c"), Err(Error::Data(_))));
}

#[test]
fn aivens_keys_name_tables() {
    let line = "table.name.normalize=true topics.to.tables.mapping=a:d.b insert.mode=multi";
    let settings = rows(Flavor::Aiven, line).settings;
    assert_eq!(settings.table_of("a"), "d.b");
    assert_eq!(settings.table_of("x.y-z"), "x_y_z");
}

#[test]
fn values_are_written_as_their_column_needs() {
    let micros = Schema::logical(Type::Int64, "io.debezium.time.MicroTimestamp");
    let time = Schema::logical(Type::Int64, "io.debezium.time.MicroTime");
    let zoned = Schema::logical(Type::String, "io.debezium.time.ZonedTimestamp");
    let date = Schema::logical(Type::Int32, DATE);
    let plain = Schema::new(Type::Int32);
    let zones = rows(Flavor::Confluent, "").settings.zones;
    let in_paris = Value::String("2026-01-01T00:30:00+01:00".to_owned());

    for (schema, value, target, expected) in [
        (
            &micros,
            Value::Int64(-500_000),
            "datetime",
            Some("'1969-12-31 23:59:59.5'"),
        ),
        (&micros, Value::Int64(-500_000), "bigint", Some("-500000")),
        (
            &time,
            Value::Int64(-90_000_000_000),
            "time",
            Some("'-25:00:00'"),
        ),
        (&zoned, in_paris, "timestamp", Some("'2025-12-31 23:30:00'")),
        (&date, Value::Int32(3_000_000), "date", None),
        (
            &Schema::decimal(4),
            Value::Bytes(vec![0x80].into()),
            "decimal",
            Some("-0.0128"),
        ),
        (&plain, Value::Int32(0), "varchar", Some("'0'")),
        (&plain, Value::Float64(f64::NAN), "double", None),
    ] {
        assert_eq!(
            values::literal(schema, &value, target, &zones).as_deref(),
            expected
        );
    }
}

proptest! {
    #[test]
    fn no_text_can_end_its_literal(text in "['\\\\\"a\0\n é]{0,8}") {
        let literal = values::string(&text);
        prop_assert_eq!(literal.matches('\'').count(), 2);
        prop_assert!(!literal.contains(['\\', '\0']));
    }

    #[test]
    fn any_number_gives_a_short_time_or_none(
        name in "io\\.debezium\\.time\\.(Micro|Nano)?(Time|Timestamp|Date|Duration)|avro:timestamp-nanos",
        number in prop_oneof![any::<i64>(), Just(i64::MIN), Just(i64::MAX)],
    ) {
        let schema = Schema::logical(Type::Int64, &name);
        let zones = rows(Flavor::Confluent, "db.timezone=Asia/Tokyo").settings.zones;
        let literal = values::literal(&schema, &Value::Int64(number), "time", &zones);
        prop_assert!(literal.is_none_or(|literal| literal.len() < 40));
    }
}
