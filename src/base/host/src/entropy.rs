//! Randomness from the operating system. No state is kept in the process, so the values are
//! unpredictable.

use milena_runtime::Entropy;
use rustix::rand::{GetRandomFlags, getrandom};

/// The system's generator.
pub(crate) struct SystemEntropy;

impl Entropy for SystemEntropy {
    fn next_u64(&self) -> u64 {
        let mut bytes = [0; 8];
        let mut filled = 0;
        while filled < bytes.len() {
            match getrandom(&mut bytes[filled..], GetRandomFlags::empty()) {
                Ok(got) => filled += got,
                Err(rustix::io::Errno::INTR) => {}
                Err(error) => {
                    panic!("the system provides no random numbers, which unique ids need: {error}")
                }
            }
        }

        u64::from_ne_bytes(bytes)
    }
}
