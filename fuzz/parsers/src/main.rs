//! Fuzz targets for the parsers of our own that read users' text and files. No input may cause a
//! panic, and some targets check more. They are one program, so that it links once:
//! `MILENA_FUZZ_TARGET` names the target.
#![no_main]

mod avro;
mod chains;
mod csv;
mod journal;
mod json;
mod key_stores;
mod patterns;
mod signer;
mod sql;
mod telemetry;
mod tokens;

use std::env;
use std::sync::LazyLock;

use libfuzzer_sys::fuzz_target;
use milena_security::sasl::Jaas;

static TARGET: LazyLock<fn(&[u8])> = LazyLock::new(chosen_target);

fuzz_target!(|input: &[u8]| TARGET(input));

fn chosen_target() -> fn(&[u8]) {
    match env::var("MILENA_FUZZ_TARGET").unwrap_or_default().as_str() {
        "avro" => avro::run,
        "chains" => chains::run,
        "csv" => csv::run,
        "jaas" => jaas,
        "journal" => journal::run,
        "json" => json::run,
        "key_stores" => key_stores::run,
        "mysql_log" => milena_connect_mysql::fuzz::read_log,
        "mysql_statements" => milena_connect_mysql::fuzz::read_statements,
        "patterns" => patterns::run,
        "postgres" => milena_connect_postgres::decode_untrusted,
        "sql" => sql::run,
        "telemetry" => telemetry::run,
        "tokens" => tokens::run,
        name => panic!("MILENA_FUZZ_TARGET is `{name}`, which is no target"),
    }
}

fn jaas(input: &[u8]) {
    let Ok(text) = str::from_utf8(input) else {
        return;
    };
    if let Ok(jaas) = Jaas::parse(text) {
        jaas.has_placeholder(None);
        jaas.has_placeholder(Some("internal"));
    }
}
