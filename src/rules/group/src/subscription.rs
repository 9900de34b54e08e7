//! The topics in the metadata of consumers, the only metadata that the coordinator reads.

use bytes::Bytes;
use milena_wire::messages::consumer_protocol_subscription::ConsumerProtocolSubscription;
use milena_wire::{Str, decode_prefix};

/// The version in front of a subscription.
const VERSION_BYTES: usize = 2;

/// The topics of a subscription. `None` if it cannot be read. Each version begins like version 0,
/// also those that this release does not know.
pub(crate) fn subscribed_topics(metadata: &Bytes) -> Option<Vec<Str>> {
    let version = i16::from_be_bytes(metadata.first_chunk::<VERSION_BYTES>().copied()?);
    if version < 0 {
        return None;
    }

    let mut rest = metadata.slice(VERSION_BYTES..);
    let subscription: ConsumerProtocolSubscription = decode_prefix(&mut rest, 0).ok()?;
    Some(subscription.topics)
}

#[cfg(test)]
mod tests {
    use milena_wire::encode;
    use proptest::prelude::*;

    use super::*;

    /// A subscription as clients send it.
    fn subscription(version: i16, topics: &[&'static str]) -> Vec<u8> {
        let topics = topics.iter().map(|topic| Str::from(*topic)).collect();
        let value = ConsumerProtocolSubscription {
            topics,
            ..ConsumerProtocolSubscription::default()
        };
        [
            &version.to_be_bytes()[..],
            &encode(&value, version.min(3)).unwrap(),
        ]
        .concat()
    }

    #[test]
    fn topics_are_read_from_every_version() {
        for version in 0..=4 {
            let metadata = Bytes::from(subscription(version, &["a", "b"]));
            assert_eq!(
                subscribed_topics(&metadata),
                Some(vec![Str::from("a"), Str::from("b")])
            );
        }
    }

    #[test]
    fn unreadable_metadata_mean_unknown_topics() {
        let mut truncated = subscription(0, &["orders"]);
        truncated.truncate(8);
        for metadata in [vec![], vec![0], vec![0xff, 0xff, 0, 0, 0, 0], truncated] {
            assert_eq!(subscribed_topics(&Bytes::from(metadata)), None);
        }
    }

    proptest! {
        #[test]
        fn any_bytes_are_accepted(metadata: Vec<u8>) {
            let _ = subscribed_topics(&Bytes::from(metadata));
        }
    }
}
