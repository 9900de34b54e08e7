//! What a broker serves at the loopback listener where the users of `/metrics` are checked.
//!
//! That listener has the users of a real one, but not its TLS, its client certificates or its
//! firewall. With the whole protocol there, a local process could read and write around all three.

use std::net::IpAddr;
use std::ops::RangeInclusive;
use std::time::Duration;

use milena_rpc::{Call, Request, Service};
use milena_runtime::BoxFuture;
use milena_wire::ApiKey;

/// The login, and the question whether the user may describe the cluster.
const SERVED: [ApiKey; 4] = [
    ApiKey::ApiVersions,
    ApiKey::SaslHandshake,
    ApiKey::SaslAuthenticate,
    ApiKey::DescribeCluster,
];

/// The part of a service that the check of a user needs.
pub(super) struct OnlyLogins<S>(pub(super) S);

impl<S: Service> Service for OnlyLogins<S> {
    fn supports(&self, key: ApiKey) -> Option<RangeInclusive<i16>> {
        self.0.supports(key).filter(|_| SERVED.contains(&key))
    }

    fn call<'a>(&'a self, request: Request) -> BoxFuture<'a, Call> {
        self.0.call(request)
    }

    fn admits(&self, peer: IpAddr) -> Result<(), Duration> {
        self.0.admits(peer)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    struct Everything;

    impl Service for Everything {
        fn supports(&self, key: ApiKey) -> Option<RangeInclusive<i16>> {
            Some(key.versions())
        }

        fn call<'a>(&'a self, _: Request) -> BoxFuture<'a, Call> {
            unreachable!("the test sends no request")
        }
    }

    #[test]
    fn records_and_settings_are_not_served() {
        let service = OnlyLogins(Everything);
        assert!(service.supports(ApiKey::DescribeCluster).is_some());

        for key in [
            ApiKey::Produce,
            ApiKey::Fetch,
            ApiKey::Metadata,
            ApiKey::IncrementalAlterConfigs,
        ] {
            assert_eq!(service.supports(key), None, "{}", key.name());
        }
    }
}
