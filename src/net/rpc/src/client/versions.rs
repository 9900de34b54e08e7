//! The API versions that both sides support (KIP-35).

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use milena_wire::messages::api_versions_response::ApiVersionsResponse;
use milena_wire::{ApiKey, Request};

use super::RpcError;

/// The API versions of the server.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Versions {
    ranges: BTreeMap<i16, (i16, i16)>,
}

impl Versions {
    pub(crate) fn of(answer: &ApiVersionsResponse) -> Versions {
        let ranges = answer
            .api_keys
            .iter()
            .map(|api| (api.api_key, (api.min_version, api.max_version)));
        Versions {
            ranges: ranges.collect(),
        }
    }

    /// The versions of `key` that the server supports.
    pub fn of_peer(&self, key: ApiKey) -> Option<RangeInclusive<i16>> {
        self.ranges.get(&key.code()).map(|(low, high)| *low..=*high)
    }

    /// The newest common version of `R`.
    pub fn pick<R: Request>(&self) -> Result<i16, RpcError> {
        self.pick_up_to::<R>(i16::MAX)
    }

    /// The newest common version of `R` up to `max`.
    pub fn pick_up_to<R: Request>(&self, max: i16) -> Result<i16, RpcError> {
        let our_low = *R::KEY.versions().start();
        let our_high = max.min(*R::KEY.versions().end());

        let theirs = match self.ranges.get(&R::KEY.code()) {
            Some(&(low, high)) => {
                let newest = high.min(our_high);
                if newest >= low.max(our_low) {
                    return Ok(newest);
                }
                format!("supports versions {low} to {high}")
            }
            None => "does not support it".to_owned(),
        };
        Err(RpcError::Unsupported {
            api: R::KEY.name(),
            ours: format!("{our_low} to {our_high}"),
            theirs,
        })
    }
}
