//! Random streams, each derived by name from the run's seed, so that an additional draw in one does
//! not change the others. No other randomness may be used, and no floating point.

use milena_machine::{Choose, SplitMix64};
use rand::distr::Distribution;
use rand::rngs::Xoshiro256PlusPlus;
use rand::{Rng, SeedableRng};

/// What a stream decides. The streams of nodes add the node's name.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Salt {
    /// Which ready task runs next.
    Schedule,
    /// Latency, loss and chunking on the network.
    Network,
    /// How long disk operations take.
    Disk,
    /// What a crash leaves of unsynced data.
    Crash,
    /// The initial offsets of clocks.
    Clock,
    /// Which faults happen, and when.
    Faults,
    /// What clients do.
    Workload,
    /// The settings of a cluster.
    Config,
    /// Which `buggify!` sites are armed, and when they fire.
    Buggify,
    /// Where tasks yield before they enter shared state.
    Interleave,
    /// When expensive checks run.
    Expensive,
    /// Random numbers that nodes ask for.
    Node,
    /// Latency and faults of the object store.
    Store,
}

impl Salt {
    /// The number of streams.
    pub(crate) const COUNT: usize = Salt::Store as usize + 1;

    /// The name that derives the stream. Changing it changes every saved seed.
    pub fn name(self) -> &'static str {
        match self {
            Salt::Schedule => "schedule",
            Salt::Network => "network",
            Salt::Disk => "disk",
            Salt::Crash => "crash",
            Salt::Clock => "clock",
            Salt::Faults => "faults",
            Salt::Workload => "workload",
            Salt::Config => "config",
            Salt::Buggify => "buggify",
            Salt::Interleave => "interleave",
            Salt::Expensive => "expensive",
            Salt::Node => "node",
            Salt::Store => "store",
        }
    }
}

/// A probability as a fraction, which every platform rounds the same.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Ratio {
    /// How often it happens ...
    pub numerator: u32,
    /// ... out of this many times. Not zero.
    pub denominator: u32,
}

impl Ratio {
    /// Never.
    pub const ZERO: Ratio = Ratio {
        numerator: 0,
        denominator: 1,
    };
    /// Always.
    pub const ONE: Ratio = Ratio {
        numerator: 1,
        denominator: 1,
    };

    /// `numerator` out of `denominator` times.
    ///
    /// # Panics
    /// When the denominator is zero or less than the numerator.
    pub const fn new(numerator: u32, denominator: u32) -> Ratio {
        assert!(
            denominator > 0 && numerator <= denominator,
            "a probability lies between 0 and 1"
        );
        Ratio {
            numerator,
            denominator,
        }
    }

    /// `percent` out of 100 times.
    pub const fn percent(percent: u32) -> Ratio {
        Ratio::new(percent, 100)
    }
}

impl Distribution<bool> for Ratio {
    /// Nothing is drawn if the result is certain.
    fn sample<R: Rng + ?Sized>(&self, random: &mut R) -> bool {
        match self.numerator {
            0 => false,
            n if n >= self.denominator => true,
            n => random.below(u64::from(self.denominator)) < u64::from(n),
        }
    }
}

/// A stream of random numbers. Its generator is one of those whose numbers `rand` promises to keep,
/// and it offers only the choices of [`Choose`], so that saved seeds keep their runs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Stream(Xoshiro256PlusPlus);

impl Stream {
    /// The stream `salt` of the run `root`; `of` names one of several of a kind.
    pub fn new(root: u64, salt: Salt, of: &str) -> Stream {
        let seed = derive(root, salt.name(), of);
        Stream(Xoshiro256PlusPlus::seed_from_u64(seed))
    }

    /// 64 random bits.
    pub fn next_u64(&mut self) -> u64 {
        self.0.next_u64()
    }

    /// A number below `bound`.
    ///
    /// # Panics
    /// When `bound` is zero.
    pub fn below(&mut self, bound: u64) -> u64 {
        self.0.below(bound)
    }

    /// A number from `low` to `high`, both included.
    pub fn between(&mut self, low: u64, high: u64) -> u64 {
        self.0.between(low, high)
    }

    /// True with probability `ratio`. Nothing is drawn if the result is certain.
    pub fn chance(&mut self, ratio: Ratio) -> bool {
        ratio.sample(&mut self.0)
    }
}

/// The seed of the stream `salt`/`of` under `root`.
pub(crate) fn derive(root: u64, salt: &str, of: &str) -> u64 {
    const FNV_PRIME: u64 = 0x0000_0100_0000_01b3;

    let mut seed = SplitMix64::new(root).next_u64();
    for byte in salt.bytes().chain([0]).chain(of.bytes()) {
        seed = (seed ^ u64::from(byte)).wrapping_mul(FNV_PRIME);
    }
    SplitMix64::new(seed).next_u64()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn streams_of_one_root_are_independent_and_repeat() {
        let first = |salt, of| Stream::new(7, salt, of).next_u64();
        assert_eq!(first(Salt::Disk, "a"), first(Salt::Disk, "a"));
        assert_ne!(first(Salt::Disk, "a"), first(Salt::Disk, "b"));
        assert_ne!(first(Salt::Disk, "a"), first(Salt::Network, "a"));
        assert_ne!(
            Stream::new(8, Salt::Disk, "a").next_u64(),
            first(Salt::Disk, "a")
        );
    }

    #[test]
    fn an_update_of_rand_does_not_change_saved_seeds() {
        let mut stream = Stream::new(7, Salt::Disk, "a");
        let drawn = [stream.next_u64(), stream.next_u64(), stream.next_u64()];
        assert_eq!(
            drawn,
            [637535916747783823, 8923856099783916816, 4552521369964074926]
        );
    }

    #[test]
    fn chances_follow_their_ratio() {
        let mut stream = Stream::new(1, Salt::Faults, "");
        let hits = (0..10_000)
            .filter(|_| stream.chance(Ratio::new(1, 4)))
            .count();
        assert!((2_300..2_700).contains(&hits), "{hits}");

        let before = stream.clone();
        assert!(!stream.chance(Ratio::ZERO) && stream.chance(Ratio::ONE));
        assert_eq!(stream, before, "certain results draw nothing");
        assert!((0..1000).all(|_| (3..=5).contains(&stream.between(3, 5))));
    }
}
