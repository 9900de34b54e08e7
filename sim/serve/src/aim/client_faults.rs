//! The faults that strike applications instead of nodes: a poison record, and one client cut off.

use std::time::Duration;

use bytes::Bytes;
use milena_client::{Producer, ProducerConfig, ProducerRecord};
use serde_json::{Value, json};

use super::rule_routes;
use super::rules::{Effect, Rule};
use crate::{BadRequest, Fields, Served};

pub(crate) const POISON: &str = "poison";
pub(crate) const CUT_CLIENT: &str = "cut-client";

const USUAL_CUT: Duration = Duration::from_secs(5);

/// The values of poison records by name, the default first.
const FORMS: [(&str, Option<&[u8]>); 5] = [
    ("garbage", Some(b"\xff\xfe\x00poison")),
    ("cut-json", Some(b"{\"id\": ")),
    ("unknown-schema", Some(b"\x00\x7f\xff\xff\xff\x00")),
    ("empty", Some(b"")),
    ("null", None),
];

/// Their part of `GET /faults`.
pub(crate) fn list() -> [Value; 2] {
    [
        json!({
            "kind": POISON,
            "family": "a record that consumers cannot decode is written",
            "fields": { "partition": "TOPIC-PARTITION", "form": FORMS.map(|(name, _)| name) },
        }),
        json!({
            "kind": CUT_CLIENT,
            "family": "one client reaches no node",
            "fields": { "client": "ID", "for": format!("{USUAL_CUT:?}") },
        }),
    ]
}

pub(crate) async fn poison(served: &Served, mut fields: Fields) -> Result<Value, BadRequest> {
    let partition = served.named_partition(&fields.require("partition")?)?;
    let key = fields.take("key").map(Bytes::from);
    let value = match (fields.take("value"), fields.take("form")) {
        (Some(_), Some(_)) => return Err(BadRequest::new("give `value` or `form`, not both")),
        (Some(value), None) => Some(Bytes::from(value)),
        (None, form) => {
            let form = form.as_deref().unwrap_or(FORMS[0].0);
            let Some((_, value)) = FORMS.into_iter().find(|(name, _)| *name == form) else {
                return Err(BadRequest::unknown(
                    "form",
                    form,
                    FORMS.map(|(name, _)| name),
                ));
            };
            value.map(Bytes::from_static)
        }
    };
    fields.end(&["partition", "form", "key", "value"])?;

    let record = ProducerRecord {
        key,
        value,
        ..ProducerRecord::new(partition.topic.clone(), "").partition(partition.partition)
    };
    let failed = |error| BadRequest::new(format!("{partition} takes no record now: {error}"));
    let producer = Producer::new(&served.client(), ProducerConfig::default());
    let delivery = producer.send(record).await.map_err(failed)?;
    let offset = delivery.await.map_err(failed)?.offset;

    let message = format!("a poison record is in {partition}");
    served.note(message.clone());
    Ok(json!({ "message": message, "offset": offset.map(|offset| offset.get()) }))
}

pub(crate) fn cut_client(served: &Served, mut fields: Fields) -> Result<Value, BadRequest> {
    let client = fields.require("client")?;
    let span = fields.span("for")?.unwrap_or(USUAL_CUT);
    fields.end(&["client", "for"])?;

    let message = format!("{client:?} is cut off for {span:?}");
    let rule = Rule {
        client: Some(client),
        ..Rule::always(Effect::DropRequest, None)
    };
    let id = rule_routes::add(served, rule)?.id;

    let for_task = served.clone();
    served.spawn_fault(async move {
        for_task.cluster.world.sleep(span).await;

        // The user may have removed the rule already.
        let _ = rule_routes::remove(&for_task, &id.to_string());
    });
    Ok(json!({ "message": message, "rule": id }))
}
