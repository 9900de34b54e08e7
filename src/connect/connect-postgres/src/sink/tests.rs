//! The sink without a server: URLs, settings, statements and values.

use std::sync::Arc;

use milena_connect_api::{
    Config, DATE, Data, Error, Field, Origin, Record, Schema, SinkRecord, Type, Value,
};
use milena_connect_changes::tables::evolution::Columns;
use milena_connect_changes::tables::keys::Flavor;
use milena_connect_changes::tables::plugin::plugin;
use milena_connect_changes::tables::row::Rows;
use milena_connect_changes::tables::settings::Settings;
use proptest::prelude::*;

use super::{Postgres, statement, values};
use crate::tls::Mode;
use crate::url;

fn config(line: &str) -> Config {
    ["connection.url=jdbc:postgresql:db?user=u"]
        .into_iter()
        .chain(line.split_whitespace())
        .filter_map(|pair| pair.split_once('='))
        .collect()
}

fn data(name: &str, fields: Vec<(&str, Data)>) -> Data {
    let schema = Schema::new(Type::Struct(
        fields
            .iter()
            .map(|(name, data)| Field::new(*name, data.schema.clone().unwrap()))
            .collect(),
    ));
    Data::new(
        &Arc::new(schema.named(name)),
        Value::Struct(fields.into_iter().map(|(_, data)| data.value).collect()),
    )
}

fn text(text: &str) -> Data {
    Data::new(
        &Arc::new(Schema::new(Type::String).or_null()),
        Value::String(text.to_owned()),
    )
}

/// The definition for a missing table, and the statement.
fn sql(flavor: Flavor, line: &str, value: Data) -> Result<Vec<String>, Error> {
    let rows = Rows::new(
        Settings::read(flavor, &config(line)).unwrap_or_else(|problems| panic!("{problems:?}")),
    );

    let record = Record::new("a.B", data("Key", vec![("id", text("1"))]), value);
    let record = SinkRecord {
        origin: Origin {
            topic: record.topic.clone(),
            partition: 0,
            offset: 0,
        },
        record,
    };
    let Some(row) = rows.row(&record)? else {
        return Ok(Vec::new());
    };

    let table = statement::table(&row, &rows.settings)?;
    let definition = statement::definition(&table, &row, &Columns::new(), &rows.settings)?;
    Ok(definition
        .into_iter()
        .chain([statement::statement(&table, &row, &Columns::new(), &rows.settings).0])
        .collect())
}

#[test]
fn names_are_quoted_and_values_are_parameters() {
    let value = data("Row", vec![("id", text("1")), ("x\"; --", text("'"))]);
    assert_eq!(
        sql(
            Flavor::Confluent,
            "auto.create=true insert.mode=upsert pk.mode=record_key",
            value
        )
        .unwrap(),
        [
            r#"CREATE TABLE IF NOT EXISTS "a"."B" ("id" text, "x""; --" text, PRIMARY KEY ("id"))"#,
            r#"INSERT INTO "a"."B" ("id", "x""; --") VALUES ($1, $2) ON CONFLICT ("id") DO UPDATE SET "x""; --" = EXCLUDED."x""; --""#,
        ]
    );
}

#[test]
fn change_events_update_and_delete_and_keep_unavailable_values() {
    let event = |op| {
        let after = data(
            "Value",
            vec![
                ("id", text("1")),
                ("Big", text(crate::unavailable::PLACEHOLDER)),
                ("N", text("2")),
            ],
        );
        data("t.Envelope", vec![("after", after), ("op", text(op))])
    };

    let last = |line: &str, value| {
        sql(
            Flavor::Debezium,
            &format!("schema.evolution=basic primary.key.mode=record_key {line}"),
            value,
        )
        .unwrap()
        .pop()
    };

    assert_eq!(
        last("insert.mode=update", event("u")).unwrap(),
        r#"UPDATE "a_b" SET "n" = $2 WHERE "id" = $1"#
    );
    assert!(
        last("insert.mode=upsert", event("u"))
            .unwrap()
            .ends_with(r#"DO UPDATE SET "n" = EXCLUDED."n""#)
    );
    assert_eq!(
        last("delete.enabled=true", event("d")).unwrap(),
        r#"DELETE FROM "a_b" WHERE "id" = $1"#
    );

    assert_eq!(
        [
            last("", event("d")),
            last("", event("t")),
            last("", Data::default())
        ],
        [None, None, None]
    );
}

#[test]
fn unusable_records_are_data_errors_that_name_the_cure() {
    let error = |value| match sql(Flavor::Confluent, "", value) {
        Err(Error::Data(text)) => text,
        other => panic!("{other:?}"),
    };
    assert!(error(Data::schemaless(Value::Map(Vec::new()))).contains("schemas.enable=true"));
    assert!(error(Data::default()).contains("delete.enabled"));
    assert!(error(data("Row", vec![("n", text(""))])).contains("auto.create=true"));
    assert!(error(data("Row", vec![("n", data("Inner", Vec::new()))])).contains("flatten"));
}

#[test]
fn logical_types_are_written_as_their_column_needs() {
    let text = |schema: &Schema, value, target| values::text(schema, &value, target).unwrap();
    let micros = Schema::logical(Type::Int64, "io.debezium.time.MicroTimestamp");
    assert_eq!(
        text(
            &micros,
            Value::Int64(-500_000),
            "timestamp without time zone"
        ),
        "1969-12-31 23:59:59.5+00"
    );

    assert_eq!(text(&micros, Value::Int64(-500_000), "bigint"), "-500000");
    assert_eq!(
        [Flavor::Confluent, Flavor::Debezium]
            .map(|flavor| values::column_type(&micros, flavor).unwrap()),
        ["bigint", "timestamp"]
    );

    assert_eq!(
        text(
            &Schema::logical(Type::Int32, DATE),
            Value::Int32(-735_160),
            "date"
        ),
        "0044-03-15 BC"
    );

    assert_eq!(
        text(
            &Schema::decimal(4),
            Value::Bytes(vec![0x80].into()),
            "numeric"
        ),
        "-0.0128"
    );

    let strings = Schema::new(Type::Array(Arc::new(Schema::new(Type::String))));
    assert_eq!(
        text(
            &strings,
            Value::Array(vec![Value::String("a\"\\".to_owned()), Value::Null]),
            "text[]"
        ),
        r#"{"a\"\\",NULL}"#
    );
}

#[test]
fn a_parameter_is_cast_only_if_its_column_cannot_read_its_text() {
    let double = Schema::new(Type::Float64);
    let doubles = Schema::new(Type::Array(Arc::new(double.clone())));
    let zoned = Schema::logical(Type::String, "io.debezium.time.ZonedTimestamp");
    for (schema, target, expected) in [
        (&double, "integer", "$1::float8::integer"),
        (&Schema::decimal(2), "bigint", "$1::numeric::bigint"),
        (&doubles, "smallint[]", "$1::float8[]::smallint[]"),
        (&zoned, "date", "$1::timestamptz::date"),
        (&double, "numeric", "$1"),
        (&doubles, "vector", "$1"),
        (&Schema::new(Type::String), "integer", "$1"),
    ] {
        assert_eq!(super::cast::parameter(1, schema, target), expected);
    }
}

#[test]
fn urls_are_read_as_by_the_driver_and_never_repeated() {
    let login = url::login(
        "jdbc:postgresql://[::1]:6432/my%20db?user=a&password=p%26+q&currentSchema=s",
        "b",
        "c",
    )
    .ok()
    .unwrap();

    assert_eq!(
        [
            login.host,
            login.port.to_string(),
            login.database,
            login.user,
            login.password
        ],
        ["::1", "6432", "my db", "a", "p& q"]
    );

    assert_eq!(login.parameters, [("search_path", "s".to_owned())]);
    let mode = |query| {
        url::login(&format!("jdbc:postgresql:d?{query}"), "u", "")
            .ok()
            .map(|login| login.tls.mode)
    };

    assert_eq!(
        [
            "",
            "ssl",
            "ssl=true&sslmode=disable",
            "ssl=true&sslfactory=org.postgresql.ssl.NonValidatingFactory"
        ]
        .map(mode),
        [Mode::Prefer, Mode::VerifyFull, Mode::Disable, Mode::Require].map(Some)
    );

    assert_eq!(mode("ssl=true&sslmode="), Some(Mode::VerifyFull));
    let both = config(
        "connection.url=jdbc:postgresql:d?user=u&sslmode=verify-full connection.sslmode=prefer",
    );
    assert_eq!(
        url::configured_login(&both, "connection.user")
            .unwrap()
            .tls
            .mode,
        Mode::VerifyFull
    );

    let check = plugin::<Postgres>(Flavor::Confluent).check;
    for url in [
        "jdbc:mysql://h/d?",
        "jdbc:postgresql://h/d?ssl=true&sslfactory=own.Factory&",
        "jdbc:postgresql://h/d?sslmode=verify-ca&",
        "jdbc:postgresql://a,b/d?",
    ] {
        let problems = check(&config(&format!(
            "connection.url={url}user=u&password=secret"
        )));
        assert!(
            problems.len() == 1 && !problems[0].message.contains("secret"),
            "{problems:?}"
        );
    }

    assert_eq!(
        Settings::read(
            Flavor::Confluent,
            &config("insert.mode=upsert db.timezone=Nowhere")
        )
        .err()
        .unwrap()
        .len(),
        2
    );
}

#[test]
fn a_small_value_cannot_expand_beyond_the_limits() {
    let zero = Value::Bytes(vec![0].into());
    let decimals = Schema::new(Type::Array(Arc::new(Schema::decimal(131_072))));
    let length = |count| {
        values::text(
            &decimals,
            &Value::Array(vec![zero.clone(); count]),
            "numeric[]",
        )
        .map(|text| text.len())
    };
    assert_eq!([length(1), length(600)], [Some(131_078), None]);

    let with_default = Arc::new(Schema {
        default: Some(zero.clone()),
        ..Schema::decimal(131_072)
    });
    let value = data("Row", vec![("n", Data::new(&with_default, zero)); 9]);
    let error = sql(Flavor::Confluent, "auto.create=true", value).err();
    assert!(matches!(error, Some(Error::Data(text)) if text.contains("more than 1 MiB")));
}

proptest! {
    #[test]
    fn any_url_gives_a_login_with_a_host_or_an_error(rest in "[/:?&=%a1\\[\\]é]{0,16}") {
        let login = url::login(&format!("jdbc:postgresql:{rest}"), "u", "");
        prop_assert!(login.map_or(true, |login| !login.host.is_empty()));
    }

    #[test]
    fn any_value_gives_text_of_a_bounded_size_or_none(
        name in "io\\.debezium\\.(time\\.(Micro|Nano|Zoned|Iso)?(Time|Timestamp|Date|Duration)|data\\.(Bits|VariableScaleDecimal))",
        number in prop_oneof![any::<i64>(), Just(i64::MIN), Just(i64::MAX), -9..9i64],
        text in "[-+0-9T:é]{0,16}",
    ) {
        let schema = Schema::logical(Type::Int64, &name).with_parameter("length", (number % 1000).to_string());
        let bytes = Value::Bytes(text.clone().into());
        for value in [Value::Int64(number), Value::String(text), Value::Struct(vec![Value::Int32(number as i32), bytes.clone()]), bytes] {
            prop_assert!(values::text(&schema, &value, "other").is_none_or(|text| text.len() < 140_000));
        }
    }
}
