//! Random choices that follow from a seed: a small generator, and the mapping from random bits to
//! ranges.
//!
//! A saved seed of the simulator must keep its run, so the numbers here must never change. That is
//! why [`Choose`] exists beside `rand`'s `random_range` and `shuffle`: those sometimes draw a
//! second number, draw only 32 bits for a small `usize`, and may change in any minor release.

use std::convert::Infallible;

use rand::rand_core::utils::fill_bytes_via_next_word;
use rand::{Rng, TryRng};

/// The SplitMix64 generator, which `rand` does not export. Not for secrets.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct SplitMix64 {
    state: u64,
}

impl SplitMix64 {
    /// The same seed gives the same numbers on every platform.
    pub fn new(seed: u64) -> SplitMix64 {
        SplitMix64 { state: seed }
    }

    /// The next number, after only the first of the two rounds of [`mix_bits`]. Consumers draw
    /// their member ids and retry times this way, and saved seeds depend on them. New code uses
    /// [`Rng::next_u64`].
    pub fn next_half_mixed(&mut self) -> u64 {
        self.state = self.state.wrapping_add(0x9e37_79b9_7f4a_7c15);
        first_round(self.state)
    }
}

impl TryRng for SplitMix64 {
    type Error = Infallible;

    fn try_next_u32(&mut self) -> Result<u32, Infallible> {
        Ok((self.next_u64() >> 32) as u32)
    }

    fn try_next_u64(&mut self) -> Result<u64, Infallible> {
        Ok(second_round(self.next_half_mixed()))
    }

    fn try_fill_bytes(&mut self, bytes: &mut [u8]) -> Result<(), Infallible> {
        fill_bytes_via_next_word(bytes, || self.try_next_u64())
    }
}

/// The finalizer of SplitMix64: each bit of the input affects every bit of the output.
#[inline]
pub fn mix_bits(bits: u64) -> u64 {
    second_round(first_round(bits))
}

#[inline]
fn first_round(bits: u64) -> u64 {
    (bits ^ (bits >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9)
}

#[inline]
fn second_round(bits: u64) -> u64 {
    let bits = (bits ^ (bits >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    bits ^ (bits >> 31)
}

/// Choices for any [`Rng`]. Each number costs exactly one draw of 64 bits; the bias is at most
/// `bound` / 2^64.
pub trait Choose: Rng {
    /// A number below `bound`.
    ///
    /// # Panics
    /// If `bound` is 0.
    fn below(&mut self, bound: u64) -> u64 {
        assert!(bound > 0, "`bound` must not be 0");
        ((u128::from(self.next_u64()) * u128::from(bound)) >> 64) as u64
    }

    /// A number from `low` to `high`, both included.
    ///
    /// # Panics
    /// If `low` is above `high`.
    fn between(&mut self, low: u64, high: u64) -> u64 {
        assert!(low <= high, "the range must not be empty");
        match (high - low).checked_add(1) {
            Some(width) => low + self.below(width),
            None => self.next_u64(),
        }
    }

    /// An index into a slice of `len` items.
    ///
    /// # Panics
    /// If `len` is 0.
    fn index(&mut self, len: usize) -> usize {
        self.below(len as u64) as usize
    }

    /// Puts `items` in a random order.
    fn shuffle<T>(&mut self, items: &mut [T]) {
        for last in (1..items.len()).rev() {
            items.swap(last, self.index(last + 1));
        }
    }
}

impl<R: Rng + ?Sized> Choose for R {}

#[cfg(test)]
mod tests {
    use super::*;

    /// The first numbers of the reference implementation for the seed 1234567.
    const REFERENCE: [u64; 3] = [
        6457827717110365317,
        3203168211198807973,
        9817491932198370423,
    ];

    #[test]
    fn the_generator_gives_the_numbers_of_the_reference() {
        let mut random = SplitMix64::new(1_234_567);
        assert_eq!(
            [random.next_u64(), random.next_u64(), random.next_u64()],
            REFERENCE
        );
    }

    #[test]
    fn a_choice_scales_exactly_one_draw() {
        let mut random = SplitMix64::new(1_234_567);
        assert_eq!(random.below(1000), 350);

        // With this bound, rand's `random_range` would nearly always draw twice.
        assert_eq!(random.below(u64::MAX), REFERENCE[1] - 1);
        assert_eq!(random.between(0, u64::MAX), REFERENCE[2]);
    }

    #[test]
    fn a_shuffle_swaps_from_the_end() {
        let mut items = ['a', 'b', 'c', 'd'];
        SplitMix64::new(1_234_567).shuffle(&mut items);
        assert_eq!(items, ['c', 'd', 'a', 'b']);
    }
}
