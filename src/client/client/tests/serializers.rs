//! The serialisers of serde types, against the registry of the binary that `MILENA` names.

#![allow(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    reason = "the test starts a real process"
)]

use std::io::{BufRead, BufReader};
use std::process::{Command, Stdio};

use milena_client::registry::{
    Deserializer, Format, Reference, Registry, RegistryError, SchemaId, SchemaSource, Serializer,
    Version,
};
use milena_host::{Host, HostOptions};
use serde::{Deserialize, Serialize};

#[derive(Debug, PartialEq, Serialize, Deserialize)]
struct Order {
    id: i32,
    size: Size,
    #[serde(skip_serializing)]
    note: Option<String>,
}

#[derive(Debug, PartialEq, Serialize, Deserialize)]
enum Size {
    Small,
    Large,
}

#[test]
fn serde_values_are_written_and_read_with_registered_schemas() {
    let binary = std::env::var_os("MILENA").expect("MILENA names a binary with the registry");
    let mut broker = Command::new(binary)
        .args(["test-broker", "--all"])
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();

    let mut output = BufReader::new(broker.stdout.take().unwrap()).lines();
    let addresses: serde_json::Value = output.next().unwrap().unwrap().parse().unwrap();
    let url = addresses["registry"].as_str().unwrap();

    let host = Host::new(HostOptions::default()).unwrap();
    let registry = Registry::new(&host.runtime(), url.parse().unwrap());
    host.block_on(register_orders(&registry));
    host.block_on(write_and_read(&registry));

    // Waiting closes the broker's input, which stops it.
    assert!(broker.wait().unwrap().success());
}

/// Registers two versions of an order, with the ids 2 and 3. Both refer to a schema of sizes.
async fn register_orders(registry: &Registry) {
    let size = r#"{"type":"enum","name":"Size","symbols":["Small","Large"]}"#;
    let size = SchemaSource::new(Format::Avro, size);
    registry.register("size", &size).await.unwrap();

    let fields = r#"{"name":"id","type":"int"},{"name":"size","type":"Size"}"#;
    let note = r#",{"name":"note","type":["string","null"],"default":"none"}"#;
    for more in ["", note] {
        let text = format!(r#"{{"type":"record","name":"Order","fields":[{fields}{more}]}}"#);
        let mut order = SchemaSource::new(Format::Avro, text);
        order.references.push(Reference {
            name: "Size".into(),
            subject: "size".into(),
            version: 1,
        });
        registry.register("orders-value", &order).await.unwrap();
    }
}

async fn write_and_read(registry: &Registry) {
    let order = |id, note: Option<&str>| Order {
        id,
        size: Size::Large,
        note: note.map(String::from),
    };
    let avro = Serializer::of_version(registry, "orders-value", Version::Number(1))
        .await
        .unwrap();
    let source = SchemaSource::new(Format::Json, r#"{"properties":{"id":{"minimum":1}}}"#);
    let json = Serializer::register(registry, "a/b c", &source)
        .await
        .unwrap();
    assert!(matches!(
        json.serialize(&order(0, None)),
        Err(RegistryError::Data(_))
    ));
    let [avro, json] =
        [avro, json].map(|serializer| serializer.serialize(&order(7, None)).unwrap());
    assert_eq!(avro[..], [0, 0, 0, 0, 2, 14, 2]);
    assert_eq!(json, "\0\0\0\0\x04{\"id\":7,\"size\":\"Large\"}");

    let plain = Deserializer::new(registry);
    assert_eq!(plain.deserialize(&avro).await, Ok(order(7, None)));
    assert_eq!(plain.deserialize(&json).await, Ok(order(7, None)));
    assert_eq!(
        plain.deserialize::<Order>(b"text").await,
        Err(RegistryError::NoSchemaId)
    );
    let newer =
        Deserializer::with_reader(registry, registry.schema(SchemaId::Id(3)).await.unwrap())
            .unwrap();
    assert_eq!(
        sendable(newer.deserialize(&avro)).await,
        Ok(order(7, Some("none")))
    );
}

/// Applications pass these futures to `tokio::spawn`.
fn sendable<T: Send>(future: T) -> T {
    future
}
