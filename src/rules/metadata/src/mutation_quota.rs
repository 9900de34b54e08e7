//! Counts the partitions that one request creates or deletes against its sender's quota (KIP-599).

use std::time::Duration;

use milena_security::quota::{Client, Kind, Limit, MutationUsage, Overdraft};
use milena_types::{ErrorCode, Instant};
use milena_wire::ApiKey;

use crate::api_error::ApiError;
use crate::image::Image;
use crate::requester::Requester;

/// The quota of one request.
pub(crate) struct MutationQuota<'a> {
    usage: &'a mut MutationUsage,
    /// `None` if the sender has no quota.
    limit: Option<(Limit, Overdraft)>,
    now: Instant,
    throttle: Duration,
}

impl<'a> MutationQuota<'a> {
    /// The quota of a request of this API.
    pub(crate) fn new(
        usage: &'a mut MutationUsage,
        image: &Image,
        key: ApiKey,
        requester: Option<&Requester>,
        now: Instant,
    ) -> MutationQuota<'a> {
        MutationQuota {
            usage,
            limit: requester.and_then(|requester| limit_of(image, key, requester)),
            now,
            throttle: Duration::ZERO,
        }
    }

    /// Counts the partitions of one topic, or rejects its change. As in Kafka, a request that only
    /// validates counts as well.
    pub(crate) fn take(&mut self, partitions: usize) -> Result<(), ApiError> {
        let Some((limit, overdraft)) = &self.limit else {
            return Ok(());
        };

        let partitions = u32::try_from(partitions).unwrap_or(u32::MAX);
        let taken = self.usage.take(limit, partitions, *overdraft, self.now);
        let (Ok(throttle) | Err(throttle)) = taken;
        self.throttle = self.throttle.max(throttle);
        if taken.is_err() {
            let message = "The throttling quota has been exceeded.";
            return Err(ApiError::new(ErrorCode::ThrottlingQuotaExceeded, message));
        }
        Ok(())
    }

    /// The throttle time of the response.
    pub(crate) fn throttle_time_ms(&self) -> i32 {
        i32::try_from(self.throttle.as_millis()).unwrap_or(i32::MAX)
    }
}

/// The limit of a sender, and what happens to a request that exceeds it. `None` if the sender has
/// no quota, or the API does not count.
fn limit_of(image: &Image, key: ApiKey, requester: &Requester) -> Option<(Limit, Overdraft)> {
    if image.client_quotas().is_empty() {
        return None;
    }

    // Requests of older versions are only throttled.
    let strict_since = match key {
        ApiKey::CreateTopics => 6,
        ApiKey::DeleteTopics => 5,
        ApiKey::CreatePartitions => 3,
        _ => return None,
    };
    let overdraft = if requester.version >= strict_since {
        Overdraft::Reject
    } else {
        Overdraft::Throttle
    };

    let client = Client::new(requester.identity.principal.name(), &requester.client_id);
    let limit = image.client_quotas().limit(Kind::Mutation, &client)?;
    Some((limit, overdraft))
}
