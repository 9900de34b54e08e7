//! Sends the actions for one index until each is written or rejected.

use milena_connect_api::{Error, Ownership, Result};
use milena_http::encode;
use milena_runtime::Runtime;

use crate::action::{Action, Mode};
use crate::bulk::{self, Outcome, Revisions};
use crate::queue::{Queue, Step};
use crate::revisions;
use crate::service::{Reply, Retries, Service, unexpected};
use crate::settings::Settings;

/// Leaves out most of a reply.
const BULK_FIELDS: &str = "items.*._id,items.*.status,items.*.error,error";

/// Why a record was not written.
pub enum Rejection {
    Malformed(String),
    /// Its document has the same or a newer version.
    Outdated,
    /// Its id is taken, and the document cannot be replaced.
    Duplicate,
}

pub struct Writer<'a> {
    pub runtime: &'a Runtime,
    pub settings: &'a Settings,
    pub service: &'a mut Service,
    pub ownership: Option<&'a dyn Ownership>,
    pub index: &'a str,
    /// Set once upserts were sent without a condition.
    pub was_unguarded: &'a mut bool,
}

impl Writer<'_> {
    /// Returns the rejections, each with its [`Action::record`].
    pub async fn write(&mut self, actions: Vec<Action>) -> Result<Vec<(usize, Rejection)>> {
        let mut queue = Queue::new(actions);
        let mut rejections = Vec::new();
        let mut retries = Retries::new(self.runtime, self.settings);
        let mut actions_max = self.settings.request_actions_max;

        while queue.len() > 0 {
            let waiting = queue.len();
            let steps = queue.next_request(actions_max, self.settings.request_bytes_max);
            let actions: Vec<&Action> = steps.iter().map(|step| queue.get(step)).collect();
            let half = (steps.len() / 2).max(1);

            let outcomes = match self.send(&actions).await {
                Ok(outcomes) => outcomes,
                Err(Error::Retriable(reason)) => {
                    // The request may have been too much for the node, or for the timeout.
                    actions_max = half;
                    queue.drop_deleted();
                    retries.wait(reason).await?;
                    continue;
                }
                Err(error) => return Err(error),
            };

            // Halving ends with single actions, whose outcome is always clear.
            let is_unclear = outcomes.contains(&Outcome::Unclear);
            actions_max = if is_unclear {
                half
            } else {
                (actions_max * 2).min(self.settings.request_actions_max)
            };

            let mut reason_to_wait = None;
            for (step, outcome) in steps.into_iter().zip(outcomes) {
                let reason = self.settle(&mut queue, step, outcome, &mut rejections)?;
                reason_to_wait = reason_to_wait.or(reason);
            }

            if queue.len() < waiting {
                retries.reset();
            }
            if let Some(reason) = reason_to_wait {
                retries.wait(reason).await?;
            }
        }
        Ok(rejections)
    }

    /// Removes `step` from the queue if `outcome` is final. Returns the reason to wait before it is
    /// sent again, if there is one.
    fn settle(
        &self,
        queue: &mut Queue,
        step: Step,
        outcome: Outcome,
        rejections: &mut Vec<(usize, Rejection)>,
    ) -> Result<Option<String>> {
        let index = self.index;
        match (outcome, queue.get(&step).mode) {
            (Outcome::Written, _) => {
                for record in step.overwritten {
                    queue.remove(record);
                }
            }
            // The actions that it would have overwritten stay in the queue.
            (Outcome::Malformed(reason), _) => {
                rejections.push((step.record, Rejection::Malformed(reason)));
            }
            (Outcome::Conflict, Mode::Versioned(_) | Mode::Append) => {
                rejections.push((step.record, Rejection::Outdated));
            }
            (Outcome::Conflict, Mode::AppendByKey | Mode::Unnamed) => {
                rejections.push((step.record, Rejection::Duplicate));
            }
            (Outcome::Conflict, Mode::Conditional | Mode::Replace) => {
                return Ok(Some(format!(
                    "others keep changing a document of `{index}`"
                )));
            }
            (Outcome::Unavailable(reason), _) => {
                return Ok(Some(format!("`{index}` is unavailable: {reason}")));
            }
            (Outcome::Unclear, _) => return Ok(None),
            (Outcome::Refused(reason), _) => {
                return Err(Error::Fatal(format!("cannot write to `{index}`: {reason}")));
            }
        }

        queue.remove(step.record);
        Ok(None)
    }

    /// One outcome for each action.
    async fn send(&mut self, actions: &[&Action]) -> Result<Vec<Outcome>> {
        let revisions = self.read_revisions(actions).await?;

        // There is nothing to delete, and a deletion without a condition could arrive late.
        let is_needed = |action: &Action| {
            action.mode != Mode::Conditional
                || action.document.is_some()
                || revisions
                    .as_ref()
                    .is_none_or(|all| all.contains_key(&action.id))
        };
        let mut needed = actions.to_vec();
        needed.retain(|action| is_needed(action));

        let mut sent = self.post(&needed, revisions.as_ref()).await?.into_iter();
        let outcomes = actions.iter().map(|action| match is_needed(action) {
            true => sent.next().expect("each sent action has an outcome"),
            false => Outcome::Written,
        });
        Ok(outcomes.collect())
    }

    async fn post(
        &mut self,
        actions: &[&Action],
        revisions: Option<&Revisions>,
    ) -> Result<Vec<Outcome>> {
        if actions.is_empty() {
            return Ok(Vec::new());
        }

        let path = format!("/{}/_bulk?filter_path={BULK_FIELDS}", encode(self.index));
        let is_stream = self.settings.targets.data_streams.is_some();
        let body = bulk::request(actions, revisions, is_stream);
        let reply = self.service.post_lines(&path, body).await?;

        if let Some(reason) = spoiled_by_document(&reply) {
            return Ok(match actions.len() {
                1 => vec![Outcome::Malformed(reason)],
                count => vec![Outcome::Unclear; count],
            });
        }

        let body = reply.into_success(&format!("write to `{}`", self.index))?;
        let ids: Vec<&str> = actions.iter().map(|action| action.id.as_str()).collect();
        bulk::outcomes(&ids, &body, is_stream).ok_or_else(|| unexpected("a bulk request"))
    }

    /// The revisions that the conditional ones among `actions` depend on, if they can be read.
    ///
    /// A task may freeze at any point, lose its partition, and send its request much later. So it
    /// first reads the revisions, and then confirms that it still owns the partition. Whatever a
    /// later owner writes comes after that read, changes the revision, and makes the late request
    /// fail. The same holds for a request of this task that has timed out but is still on its way.
    async fn read_revisions(&mut self, actions: &[&Action]) -> Result<Option<Revisions>> {
        let ids: Vec<&str> = actions
            .iter()
            .filter(|action| action.mode == Mode::Conditional)
            .map(|action| action.id.as_str())
            .collect();
        if ids.is_empty() {
            return Ok(None);
        }

        let revisions = revisions::read(self.service, self.index, &ids).await?;
        if revisions.is_none() && !*self.was_unguarded {
            *self.was_unguarded = true;
            tracing::warn!(
                "the user may not read `{}`, so a late request can overwrite a newer upsert",
                self.index
            );
        }

        if let Some(ownership) = self.ownership {
            ownership.confirm().await?;
        }
        Ok(revisions)
    }
}

/// The reason, if a single document can have made the service refuse the whole request.
fn spoiled_by_document(reply: &Reply) -> Option<String> {
    match (reply.status, reply.error_type()) {
        // The body is over the limit of the service or of a proxy.
        (413, _) => Some("413: it is too large".to_owned()),
        // The documents of updates are parsed with the request. A very long field name fails that.
        (400, "x_content_parse_exception") => Some(reply.reason()),
        _ => None,
    }
}
