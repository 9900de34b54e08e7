//! Converters and transforms through their public interface.

mod golden;
mod mock;
mod properties;
mod registry;

use std::sync::OnceLock;

use bytes::Bytes;
use milena_connect_api::{Config, Data};
use milena_connect_convert::HeaderConverter;
use milena_host::{Host, HostOptions};

fn host() -> &'static Host {
    static HOST: OnceLock<Host> = OnceLock::new();

    // the host makes every panic end the process, which would hide the message of a failed test
    HOST.get_or_init(|| {
        let hook = std::panic::take_hook();
        let host = Host::new(HostOptions {
            data_threads: Some(1),
        })
        .unwrap();
        std::panic::set_hook(hook);
        host
    })
}

/// From `key=value; key=value`.
fn config(text: &str) -> Config {
    text.split("; ")
        .filter_map(|pair| pair.split_once('='))
        .collect()
}

fn envelopes() -> HeaderConverter {
    HeaderConverter::new("JsonConverter", &config("replace.null.with.default=false")).unwrap()
}

/// From `SCHEMA = JSON`, only JSON, or `-`.
fn data(text: &str) -> Data {
    let (schema, payload) = text
        .split_once(" = ")
        .unwrap_or(("null", if text == "-" { "null" } else { text }));
    envelopes()
        .decode(Some(
            format!(r#"{{"schema":{schema},"payload":{payload}}}"#).into(),
        ))
        .unwrap()
}

fn bytes(text: &str) -> Option<Bytes> {
    let byte = |pair: &[u8]| u8::from_str_radix(str::from_utf8(pair).unwrap(), 16).unwrap();
    match text.strip_prefix("hex:") {
        Some(digits) => Some(digits.as_bytes().chunks(2).map(byte).collect()),
        None => (text != "-").then(|| text.to_owned().into()),
    }
}

fn text(bytes: Option<Bytes>) -> String {
    let Some(bytes) = bytes else {
        return "-".into();
    };

    let text = String::from_utf8_lossy(&bytes);
    if !text.is_empty() && text.chars().all(|next| next >= ' ' && next != '\u{fffd}') {
        return text.into_owned();
    }

    bytes
        .iter()
        .fold("hex:".to_owned(), |text, byte| format!("{text}{byte:02x}"))
}
