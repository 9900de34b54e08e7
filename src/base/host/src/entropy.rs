//! Randomness from the operating system. No state is kept in the process, so the values are
//! unpredictable.

use milena_runtime::Entropy;

use crate::system;

/// The system's generator.
pub(crate) struct SystemEntropy;

impl Entropy for SystemEntropy {
    fn next_u64(&self) -> u64 {
        match system::current().random() {
            Ok(bytes) => u64::from_ne_bytes(bytes),
            Err(error) => {
                panic!("the system provides no random numbers, which unique ids need: {error}")
            }
        }
    }
}
