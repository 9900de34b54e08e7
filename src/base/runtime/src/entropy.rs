//! Randomness: the source of bits, and its adapter to the traits of `rand`.

use std::convert::Infallible;

use milena_machine::Choose;
use milena_types::Uuid;
use rand::distr::{Distribution, StandardUniform};
use rand::rand_core::utils::fill_bytes_via_next_word;
use rand::{RngExt, TryRng};

/// A source of random bits: the system in production, a seed in `sim`.
pub trait Entropy: Send + Sync + 'static {
    /// 64 random bits.
    fn next_u64(&self) -> u64;
}

impl dyn Entropy {
    /// A random value, such as a `u64` or an array of them.
    pub fn random<T>(&self) -> T
    where
        StandardUniform: Distribution<T>,
    {
        EntropyRng(self).random()
    }

    /// A random id.
    pub fn uuid(&self) -> Uuid {
        let [high, low]: [u64; 2] = self.random();
        Uuid::from_entropy(high, low)
    }

    pub(crate) fn below(&self, bound: u64) -> u64 {
        EntropyRng(self).below(bound)
    }
}

/// Tasks share an [`Entropy`], whereas `rand` needs a generator that it can borrow mutably.
struct EntropyRng<'a>(&'a dyn Entropy);

impl TryRng for EntropyRng<'_> {
    type Error = Infallible;

    fn try_next_u32(&mut self) -> Result<u32, Infallible> {
        Ok((self.0.next_u64() >> 32) as u32)
    }

    fn try_next_u64(&mut self) -> Result<u64, Infallible> {
        Ok(self.0.next_u64())
    }

    fn try_fill_bytes(&mut self, bytes: &mut [u8]) -> Result<(), Infallible> {
        fill_bytes_via_next_word(bytes, || self.try_next_u64())
    }
}
