//! Draws the moments, spans and machines of a seed's faults.

use milena_world::Stream;

use crate::plan::{Args, Fault};

/// About how long a start takes.
const START_US: u64 = 40_000;

/// The state with which a family draws faults.
pub struct FaultSchedule<'a> {
    /// The random stream.
    pub random: &'a mut Stream,
    /// For how long faults happen, in microseconds.
    pub duration_us: u64,
    /// The number of client machines.
    pub clients: u16,
    /// The number of nodes.
    pub nodes: u16,
    /// About how many faults of a kind there may be.
    pub intensity: u64,
    /// The faults drawn so far.
    pub faults: &'a mut Vec<Fault>,
}

impl FaultSchedule<'_> {
    /// Adds a fault.
    pub fn add(&mut self, at_us: u64, kind: &str, args: Args) {
        self.faults
            .push(Fault::new(at_us.min(self.duration_us), kind, args));
    }

    /// How often something happens, at least once.
    pub fn times(&mut self) -> u64 {
        self.random.between(1, self.intensity)
    }

    /// A random moment.
    pub fn moment(&mut self) -> u64 {
        self.random.below(self.duration_us)
    }

    /// A random span in microseconds. Its magnitude is drawn first, so that short and long spans
    /// are equally frequent.
    pub fn span(&mut self, low_us: u64, high_us: u64) -> u64 {
        let magnitudes = (high_us / low_us.max(1)).max(1).ilog2();
        let high = low_us << self.random.between(0, u64::from(magnitudes));
        self.random.between(low_us, high.clamp(low_us, high_us))
    }

    /// One of `items`.
    pub fn pick<T: Copy>(&mut self, items: &[T]) -> T {
        items[self.random.below(items.len() as u64) as usize]
    }

    /// A random client machine.
    pub fn client(&mut self) -> u64 {
        self.random.below(u64::from(self.clients))
    }

    /// A random node.
    pub fn node(&mut self) -> u64 {
        self.random.below(u64::from(self.nodes))
    }

    /// Adds crashes at any time, some of them right after the start, when the directory is
    /// formatted, and some soon after another crash, during recovery.
    pub(super) fn add_crashes(&mut self, kind: &str) {
        for _ in 0..self.times() {
            let mut at = match self.random.below(5) {
                0 => self.random.below(START_US),
                _ => self.moment(),
            };
            let mut down = self.span(1_000, 3_000_000);
            self.add(at, kind, Args::new().with("down_us", down));

            while self.random.below(3) == 0 {
                at += down + self.random.below(START_US);
                down = self.span(1_000, 500_000);
                self.add(at, kind, Args::new().with("down_us", down));
            }
        }
    }
}
