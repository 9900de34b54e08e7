//! Sends the dead letters of a topic back to where they came from.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use milena_access::{Need, Operation};
use milena_admin::dead_letters::{GROUP, Plan, Tally, Waiting};
use milena_http::StatusCode;
use milena_types::{Offset, TopicName, TopicPartition};
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::produce::require_write;
use super::report::Report;
use crate::call::Call;
use crate::error::{Error, Result};
use crate::records::sentence;
use crate::{permissions, secrets};

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SendBack {
    name: String,
    /// The topic for letters that name none, or one that is missing.
    to: Option<String>,
    previewed: Option<Previewed>,
}

/// The letters that a preview has counted. Later ones may be for other topics, so they stay.
#[derive(Serialize, Deserialize)]
struct Previewed {
    topic_id: String,
    offsets: BTreeMap<i32, Range<i64>>,
}

impl Previewed {
    /// Its part of `waiting`. `None` if any of it waits no longer, or earlier letters do.
    fn among(&self, topic_id: &str, mut waiting: Waiting) -> Option<Waiting> {
        waiting.retain(|partition, offsets| {
            let Some(previewed) = self.offsets.get(&partition.partition.get()) else {
                return false;
            };
            offsets.end = offsets.end.min(Offset(previewed.end));
            offsets.start == Offset(previewed.start)
        });
        (topic_id == self.topic_id && waiting.len() == self.offsets.len()).then_some(waiting)
    }
}

pub async fn send_back(call: &Call<'_>, body: SendBack, applies: bool) -> Result<Report> {
    let topic_name = |name: &str| TopicName::new(name).map_err(Error::invalid);
    let topic = topic_name(&body.name)?;
    let fallback = body.to.as_deref().map(topic_name).transpose()?;

    call.caller
        .require(&[Need::topic(Operation::Read, &topic)])
        .await?;
    permissions::require_group_read(&call.caller, GROUP).await?;

    let info = call.describe_topic(&topic).await?;
    let topic_id = info.id.to_string();
    let mut partitions = BTreeSet::new();
    for partition in info.partitions.into_keys() {
        let topic = topic.clone();
        partitions.insert(TopicPartition { topic, partition });
    }

    let _turn = call.context.sending_back.acquire().await;
    let mut waiting = milena_admin::dead_letters::waiting(call.client(), &partitions).await?;
    if applies {
        let previewed = body
            .previewed
            .and_then(|previewed| previewed.among(&topic_id, waiting));
        let message = "The letters that wait are not those of the preview: preview again.";
        waiting = previewed.ok_or_else(|| Error::new(StatusCode::CONFLICT, message))?;
    }
    if waiting.is_empty() {
        let message =
            format!("No letters wait in {topic}. To send some again, reset the group {GROUP}.");
        return Err(Error::new(StatusCode::CONFLICT, message));
    }

    let mut tally = Tally::default();
    let plan =
        milena_admin::dead_letters::plan(call.client(), waiting, fallback.as_ref(), &mut tally)
            .await?;
    check(call, &plan).await?;

    let warnings = Vec::from_iter(tally.warnings().into_iter().map(sentence));
    if plan.covered.is_empty() {
        let message = format!("No letter can be sent. {}", warnings.join(" "));
        return Err(Error::new(StatusCode::CONFLICT, message));
    }

    let count = plan.records().count();
    let noun = if count == 1 { "letter" } else { "letters" };
    let mut report = Report::new(format!("Send {count} dead {noun} of {topic} back."));
    for (target, count) in &tally.records {
        report.row(
            &format!("new records in {target}"),
            None,
            Some(count.to_string()),
        );
    }

    report.warnings = warnings;
    if !plan.rest.is_empty() {
        report.warn("More letters wait than one step can take: repeat it for the others.");
    }

    let mut offsets = BTreeMap::new();
    for (partition, covered) in &plan.covered {
        offsets.insert(
            partition.partition.get(),
            covered.start.get()..covered.end.get(),
        );
    }
    report.pin("previewed", json!(Previewed { topic_id, offsets }));

    if applies {
        let sent = milena_admin::dead_letters::send(call.client(), &plan).await;
        if let Err(error) = sent {
            call.caller
                .audit(format_args!("a part of {:?}", report.summary));
            return Err(Error::unavailable(sentence(error.to_string())));
        }
    }
    Ok(report)
}

/// The plan was made with the console's login, from headers that anyone can have written. Nothing of
/// it is shown or sent unless the user could have done the same with a client.
async fn check(call: &Call<'_>, plan: &Plan) -> Result<()> {
    for topic in &plan.written {
        require_write(call, topic).await?;
    }
    for topic in &plan.read {
        call.caller
            .require(&[Need::topic(Operation::Read, topic)])
            .await?;
    }

    for record in plan.records() {
        if let (Some(key), Some(value)) = (&record.key, &record.value)
            && secrets::is_connect_record(key, value)
        {
            return Err(Error::invalid(
                "The console does not copy Connect's own records.",
            ));
        }
    }
    Ok(())
}
