//! Tests of quotas.

use std::time::Duration;

use milena_types::Instant;
use proptest::prelude::*;

use super::recent::{ENTRY_BYTES, GENERATION_BYTES, Recent};
use super::*;

fn at(millis: u64) -> Instant {
    Instant(millis * 1_000_000)
}

fn ms(millis: u64) -> Duration {
    Duration::from_millis(millis)
}

fn name(text: &str) -> Name {
    Some(text.into())
}

fn limit(rate: f64) -> Limit {
    Limit {
        rate,
        shared_by: Entity::User(name("ann")),
    }
}

#[test]
fn the_most_specific_entity_applies_and_decides_which_clients_share() {
    let ann = || name("ann");
    let app = || name("app");
    let pair = Entity::UserAndClientId(ann(), app());
    let order = [
        (pair.clone(), pair.clone()),
        (Entity::UserAndClientId(ann(), None), pair.clone()),
        (Entity::User(ann()), Entity::User(ann())),
        (Entity::UserAndClientId(None, app()), pair.clone()),
        (Entity::UserAndClientId(None, None), pair.clone()),
        (Entity::User(None), Entity::User(ann())),
        (Entity::ClientId(app()), Entity::ClientId(app())),
        (Entity::ClientId(None), Entity::ClientId(app())),
    ];

    let mut quotas = ClientQuotas::default();
    let client = Client::new("ann", "app");

    for (rate, (entity, _)) in (1..).zip(&order) {
        quotas.set(entity, Kind::Produce.key(), Some(f64::from(rate)));
        assert_eq!(
            Entity::from_parts(entity.parts().into_iter().rev()).as_ref(),
            Some(entity)
        );
    }

    assert_eq!(quotas.limit(Kind::Fetch, &client), None);
    for (rate, (entity, shared_by)) in (1..).zip(order) {
        assert!(quotas.has_limit(&client));
        assert_eq!(
            quotas.limit(Kind::Produce, &client),
            Some(Limit {
                rate: f64::from(rate),
                shared_by
            })
        );

        quotas.set(&entity, Kind::Produce.key(), None);
    }

    assert!(quotas.is_empty() && !quotas.has_limit(&client));
    assert_eq!(Entity::from_parts([("ip", None), ("user", None)]), None);
    assert_eq!(
        Entity::from_parts([("user", None), ("user", Some("ann"))]),
        None
    );
}

#[test]
fn an_address_matches_in_any_spelling() {
    let mut quotas = ClientQuotas::default();
    let key = Kind::Connection.key();
    let rate = |quotas: &ClientQuotas, address: &str| {
        quotas.connection_rate(address.parse().unwrap(), &[])
    };
    quotas.set(&Entity::Ip(name("0:0:0:0:0:0:0:1")), key, Some(3.0));
    quotas.set(&Entity::Ip(name("::1")), key, Some(5.0));
    quotas.set(&Entity::Ip(name("192.0.2.1")), key, Some(7.0));
    assert_eq!(
        (rate(&quotas, "::1"), rate(&quotas, "::ffff:192.0.2.1")),
        (Some(3.0), Some(7.0))
    );
    assert_eq!(rate(&quotas, "192.0.2.2"), None);
    quotas.set(&Entity::Ip(None), key, Some(1.0));
    quotas.set(&Entity::Ip(name("0:0:0:0:0:0:0:1")), key, None);
    assert_eq!(
        (rate(&quotas, "::1"), rate(&quotas, "192.0.2.2")),
        (Some(5.0), Some(1.0))
    );
}

#[test]
fn the_throttle_time_brings_the_rate_down_to_the_quota() {
    let mut usage = Usage::new(Windows::default());
    let limit = limit(1000.0);
    assert_eq!(
        usage.produce(&limit, 10_000, at(0)),
        ms(0),
        "ten samples can be used at once"
    );
    assert_eq!(usage.produce(&limit, 2_500, at(400)), ms(2_100));
    assert_eq!(usage.produce(&limit, 0, at(11_399)), ms(1_101));
    assert_eq!(
        usage.produce(&limit, 10_000, at(11_400)),
        ms(0),
        "the first sample has expired"
    );

    let other = Limit {
        shared_by: Entity::User(name("bob")),
        ..limit
    };
    assert_eq!(usage.produce(&other, 10_000, at(11_400)), ms(0));
}

#[test]
fn request_time_is_throttled_for_at_most_one_sample() {
    let mut usage = Usage::new(Windows::default());
    let percent = limit(1.0);
    assert_eq!(usage.request(&percent, ms(103), at(0)), ms(300));
    assert_eq!(usage.request(&percent, ms(500), at(0)), ms(1_000));
}

#[test]
fn a_withheld_fetch_costs_nothing_and_an_oversized_one_is_paid_afterwards() {
    let mut usage = Usage::new(Windows::default());
    let limit = limit(1000.0);
    assert_eq!(usage.fetch_bytes_max(&limit), 10_000);
    assert_eq!(usage.fetch(&limit, 8_000, at(0)), FetchVerdict::Send(ms(0)));
    assert_eq!(
        usage.fetch(&limit, 3_000, at(0)),
        FetchVerdict::Withhold(ms(1_000))
    );
    assert_eq!(usage.fetch(&limit, 2_000, at(0)), FetchVerdict::Send(ms(0)));
    assert_eq!(
        usage.fetch(&limit, 30_000, at(20_000)),
        FetchVerdict::Send(ms(30_000))
    );
    assert_eq!(
        usage.fetch(&limit, 30_000, at(20_000)),
        FetchVerdict::Withhold(ms(30_000))
    );
    assert_eq!(
        usage.fetch(&limit, 1, at(32_000)),
        FetchVerdict::Withhold(ms(18_000)),
        "no sample has it now"
    );

    let raised = Limit {
        rate: 3000.0,
        ..limit
    };
    assert_eq!(
        usage.fetch(&raised, 1, at(32_000)),
        FetchVerdict::Send(ms(0))
    );
}

#[test]
fn rejected_connections_are_not_counted() {
    let mut usage = ConnectionUsage::new(Windows::default());
    let address = [192, 0, 2, 1].into();
    assert_eq!(
        (0..100)
            .filter(|_| usage.connect(address, 2.0, at(0)).is_ok())
            .count(),
        20
    );
    assert_eq!(usage.connect(address, 2.0, at(100)), Err(ms(400)));
    assert_eq!(usage.connect(address, 2.0, at(500)), Ok(()));
    assert_eq!(usage.connect([192, 0, 2, 2].into(), 2.0, at(500)), Ok(()));
}

/// The example of KIP-599: a rate of 5, a bucket of 500, and 7 topics with 80 partitions each.
#[test]
fn a_bucket_admits_one_overdraft() {
    let windows = Windows {
        count: 100,
        size: Duration::from_secs(1),
    };
    let mut usage = MutationUsage::new(windows);
    let limit = limit(5.0);
    for _ in 0..7 {
        assert_eq!(usage.take(&limit, 80, Overdraft::Reject, at(0)), Ok(ms(0)));
    }

    assert_eq!(
        usage.take(&limit, 1, Overdraft::Reject, at(0)),
        Err(ms(12_000))
    );
    assert_eq!(
        usage.take(&limit, 5, Overdraft::Throttle, at(2_000)),
        Ok(ms(11_000))
    );
    assert_eq!(
        usage.take(&limit, 1, Overdraft::Reject, at(13_000)),
        Ok(ms(0))
    );
    assert_eq!(
        usage.take(&limit, 505, Overdraft::Throttle, at(9_000_000)),
        Ok(ms(1_000))
    );
}

#[test]
fn a_flood_of_names_takes_bounded_memory_and_spares_active_clients() {
    let mut recent = Recent::<u32, u32>::default();
    for key in 1..=20_000 {
        recent.entry(key, 2_000, at(0));
        *recent.entry(0, 0, at(0)) += 1;
    }

    assert_eq!(*recent.entry(0, 0, at(0)), 20_000);
    assert!(
        recent.len() <= 2 * (GENERATION_BYTES / (ENTRY_BYTES + 2_000) + 2),
        "{}",
        recent.len()
    );
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(32))]

    /// Clients that send again as soon as their throttle time is over.
    #[test]
    fn greedy_clients_get_about_their_quota(rate in 1_000.0..1e6_f64, share in 0.05..1.0_f64) {
        let limit = limit(rate);
        let bytes = (rate * share) as usize;
        let end = 200_000;
        for fetches in [false, true] {
            let mut usage = Usage::new(Windows::default());
            let mut now = 0;
            let mut total = 0;
            while now < end {
                let verdict = if fetches {
                    usage.fetch(&limit, bytes, at(now))
                } else {
                    FetchVerdict::Send(usage.produce(&limit, bytes, at(now)))
                };
                let (FetchVerdict::Send(pause) | FetchVerdict::Withhold(pause)) = verdict;
                total += if verdict == FetchVerdict::Send(pause) { bytes } else { 0 };
                now += 1 + pause.as_millis() as u64;
            }
            let ratio = total as f64 / (rate * end as f64 / 1000.0);
            prop_assert!((0.8..1.25).contains(&ratio), "fetches {fetches}: {ratio}");
        }
    }

    #[test]
    fn any_stored_value_gives_a_time_that_fits_a_response(
        rate in any::<f64>(),
        bytes in any::<u32>(),
    ) {
        let mut usage = Usage::new(Windows { count: 1, size: ms(1_000) });
        let limit = limit(rate);
        let verdict = usage.fetch(&limit, bytes as usize, at(0));
        let (FetchVerdict::Send(fetch) | FetchVerdict::Withhold(fetch)) = verdict;
        let produce = usage.produce(&limit, bytes as usize, at(0));
        prop_assert!(fetch.max(produce) <= ms(i32::MAX as u64));
    }
}
