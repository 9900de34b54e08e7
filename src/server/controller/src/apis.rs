//! The APIs of the controller listener.

use std::ops::RangeInclusive;

use milena_metadata::Request as Decision;
use milena_wire::ApiKey;

/// The supported versions of `key`.
pub(crate) fn versions(key: ApiKey) -> Option<RangeInclusive<i16>> {
    let is_own = Decision::KEYS.contains(&key)
        || matches!(
            key,
            ApiKey::ApiVersions
                | ApiKey::DescribeCluster
                | ApiKey::DescribeConfigs
                | ApiKey::Envelope
                | ApiKey::DescribeAcls
                | ApiKey::DescribeDelegationToken
                | ApiKey::DescribeUserScramCredentials
                | ApiKey::SaslHandshake
                | ApiKey::SaslAuthenticate
        );

    if is_own {
        Some(key.versions())
    } else {
        milena_metalog::supports(key)
    }
}

/// Whether only the leader of the quorum can answer. Tools send these requests through any broker.
pub(crate) fn is_leaders(key: ApiKey) -> bool {
    matches!(
        key,
        ApiKey::DescribeQuorum | ApiKey::AddRaftVoter | ApiKey::RemoveRaftVoter
    )
}

#[cfg(test)]
mod tests {
    use milena_wire::ApiListener;

    use super::*;

    #[test]
    fn all_served_apis_belong_to_controllers() {
        let served: Vec<ApiKey> = ApiKey::ALL
            .iter()
            .copied()
            .filter(|key| versions(*key).is_some())
            .collect();
        assert!(served.len() > 15, "{served:?}");

        for key in served {
            assert!(
                key.is_served_by(ApiListener::Controller),
                "{key} is not a controller API"
            );
        }
    }
}
