//! The switch of mutants and of planted bugs. This file is no module of the simulator: it becomes
//! `milena_types::mutant` in a copy of the sources, on which every changed crate can depend.
//!
//! `MILENA_BUG` names the planted bug that is on, and `MILENA_MUTANT` the mutant.
//! `MILENA_MUTANT_LOG` names a file to which the sites of mutants report. They are not marks,
//! because a mark is an event and would change the hash of the run.

use std::env;
use std::fs::File;
use std::io::{Cursor, Write};
use std::sync::{LazyLock, Mutex};

static PLANTED: LazyLock<Option<String>> = LazyLock::new(|| env::var("MILENA_BUG").ok());

static ACTIVE: LazyLock<Option<u64>> = LazyLock::new(|| {
    let id = env::var("MILENA_MUTANT").ok()?;
    Some(u64::from_str_radix(&id, 16).expect("MILENA_MUTANT is the id of a mutant"))
});

static LOG: LazyLock<Option<File>> = LazyLock::new(|| {
    let path = env::var_os("MILENA_MUTANT_LOG")?;
    // A test may have several processes.
    let file = File::options().create(true).append(true).open(path);
    Some(file.expect("MILENA_MUTANT_LOG can be created"))
});

/// More than a sample has sites.
const SITES_MAX: usize = 16_384;

/// A hash table of the sites that were reached, and how often each mutant would have made a
/// difference. It is not on the heap, since some tests count allocations.
static DIFFERENCES: Mutex<[Option<(u64, u64)>; SITES_MAX]> = Mutex::new([None; SITES_MAX]);

/// Whether the planted bug `name` is on.
pub fn is_planted(name: &str) -> bool {
    PLANTED.as_deref() == Some(name)
}

/// The switch of the mutant with this id.
pub struct Switch(pub u64);

impl Switch {
    /// Whether a statement runs.
    pub fn keeps(self) -> bool {
        !self.changes(true)
    }

    /// The mutant replaces `value` with `constant`.
    pub fn condition(self, constant: bool, value: bool) -> bool {
        value ^ self.changes(value != constant)
    }

    /// The mutant negates `value`.
    pub fn equality(self, value: bool) -> bool {
        value ^ self.changes(true)
    }

    /// The mutant gives the other answer for equal operands.
    pub fn comparison<T: PartialOrd + ?Sized>(
        self,
        compare: impl FnOnce(&T, &T) -> bool,
        left: &T,
        right: &T,
    ) -> bool {
        compare(left, right) ^ self.changes(left == right)
    }

    /// The mutant ignores `limit`.
    pub fn bound<T: PartialEq + Clone>(
        self,
        apply: impl FnOnce(T, T) -> T,
        value: T,
        limit: T,
    ) -> T {
        let bounded = apply(value.clone(), limit);
        if self.changes(bounded != value) {
            value
        } else {
            bounded
        }
    }

    /// Whether the mutant is on and `differs` from the original code.
    fn changes(self, differs: bool) -> bool {
        if let Some(log) = &*LOG {
            self.report(log, differs);
        }
        differs && *ACTIVE == Some(self.0)
    }

    /// Nothing tells the switch that a run ends, so it writes a count whenever that has doubled.
    fn report(&self, mut log: &File, differs: bool) {
        let mut differences = DIFFERENCES.lock().expect("no report has failed");
        let mut slot = self.0 as usize % SITES_MAX;
        while differences[slot].is_some_and(|(id, _)| id != self.0) {
            slot = (slot + 1) % SITES_MAX;
        }

        let is_first = differences[slot].is_none();
        let (_, count) = differences[slot].get_or_insert((self.0, 0));
        *count += u64::from(differs);

        if is_first || (differs && count.is_power_of_two()) {
            let mut line = Cursor::new([0; 40]);
            writeln!(line, "{:010x} {count}", self.0).expect("a line has two numbers");
            log.write_all(&line.get_ref()[..line.position() as usize])
                .expect("MILENA_MUTANT_LOG can be written");
        }
    }
}
