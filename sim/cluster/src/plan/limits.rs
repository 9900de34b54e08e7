//! The counters that a plan starts near their limits, which a real cluster reaches after months.

use milena_types::Offset;

use super::Plan;
use super::typed::words;

/// The operation that names such a limit.
pub const NEAR_LIMIT: &str = "near-limit";

/// How many records a partition takes before its offsets pass the limit.
const OFFSETS_LEFT: i64 = 12;

words! {
    /// A limit that a run can begin close to.
    Limit {
        /// The plan's topics begin just below offset 2^31.
        SignedOffsets = "offsets-31",
        /// They begin just below offset 2^32.
        UnsignedOffsets = "offsets-32",
        /// The sequences of `resend` wrap around after three batches.
        Sequences = "sequences",
        /// Each transactional id runs out of producer epochs after a few transactions.
        ProducerEpochs = "producer-epochs",
        /// A decision of the controller that may span batches does so (KIP-868).
        MetadataBatch = "metadata-batch",
    }
}

impl Plan {
    /// Whether the run begins close to `limit`.
    pub fn is_near(&self, limit: Limit) -> bool {
        let mut named = self.acts.iter().filter(|act| act.kind == NEAR_LIMIT);
        named.any(|act| act.argument::<Limit>("of") == limit)
    }

    /// The offset of the first record in each partition of the plan's topics.
    pub fn first_offset(&self) -> Offset {
        if self.is_near(Limit::UnsignedOffsets) {
            Offset((1 << 32) - OFFSETS_LEFT)
        } else if self.is_near(Limit::SignedOffsets) {
            Offset((1 << 31) - OFFSETS_LEFT)
        } else {
            Offset::ZERO
        }
    }
}
