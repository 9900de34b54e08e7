//! Selects the partition of a record. Records with a key use the same hash as the Java client.
//! Records without a key stay on one partition until it got a full batch (KIP-794).

pub use milena_batch::murmur2;
use milena_probe::always;
use milena_types::PartitionIndex;

/// The partition of `key` in a topic with `partitions` partitions.
pub fn partition_of_key(key: &[u8], partitions: i32) -> PartitionIndex {
    always!(partitions > 0, "a topic has partitions");
    PartitionIndex((murmur2(key) & i32::MAX) % partitions)
}

/// The current partition for a topic's records without a key.
#[derive(Debug, Default)]
pub(crate) struct Sticky {
    current: Option<PartitionIndex>,
    bytes: usize,
}

impl Sticky {
    /// Selects the partition for a record of `size` bytes from `available`, with random numbers
    /// from `random_below`.
    pub(crate) fn select_partition(
        &mut self,
        size: usize,
        batch_bytes: usize,
        available: &[PartitionIndex],
        random_below: impl FnOnce(u64) -> u64,
    ) -> PartitionIndex {
        always!(!available.is_empty(), "a topic has partitions");

        let partition = match self.current {
            Some(current) if self.bytes < batch_bytes && available.contains(&current) => current,
            _ => {
                self.bytes = 0;
                available[random_below(available.len() as u64) as usize]
            }
        };

        self.current = Some(partition);
        self.bytes += size;
        partition
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hashes_match_the_java_client() {
        // expected values from the test of Kafka's Utils.murmur2
        for (text, hash) in [
            ("21", -973_932_308),
            ("foobar", -790_332_482),
            ("a-little-bit-long-string", -985_981_536),
            ("a-little-bit-longer-string", -1_486_304_829),
            (
                "lkjh234lh9fiuh90y23oiuhsafujhadof229phr9h19h89h8",
                -58_897_971,
            ),
            ("abc", 479_470_107),
        ] {
            assert_eq!(murmur2(text.as_bytes()), hash, "{text}");
        }

        assert_eq!(
            partition_of_key(b"foobar", 10),
            PartitionIndex((-790_332_482i32 & i32::MAX) % 10)
        );
    }

    #[test]
    fn records_without_a_key_keep_their_partition_for_a_batch() {
        let mut sticky = Sticky::default();
        let all = [PartitionIndex(0), PartitionIndex(1), PartitionIndex(2)];
        let mut next = [2, 0].into_iter();
        let mut place = |available: &[PartitionIndex]| {
            sticky
                .select_partition(60, 100, available, |_| next.next().unwrap())
                .get()
        };
        assert_eq!([place(&all), place(&all), place(&all)], [2, 2, 0]);
        assert_eq!(place(&all), 0);
    }
}
