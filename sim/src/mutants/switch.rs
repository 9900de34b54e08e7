//! The switch that the site of each mutant calls. This file is no module of the simulator: it
//! becomes `milena_types::mutant` in the copy, since every mutated crate depends on that one.
//!
//! `MILENA_MUTANT` names the mutant that is on. `MILENA_MUTANT_LOG` names a file to which the sites
//! report. They are not marks, because a mark is an event and would change the hash of the run.

use std::collections::BTreeMap;
use std::env;
use std::fs::File;
use std::io::Write;
use std::sync::{LazyLock, Mutex};

static ACTIVE: LazyLock<Option<u64>> = LazyLock::new(|| {
    let id = env::var("MILENA_MUTANT").ok()?;
    Some(u64::from_str_radix(&id, 16).expect("MILENA_MUTANT is the id of a mutant"))
});

static LOG: LazyLock<Option<File>> = LazyLock::new(|| {
    let path = env::var_os("MILENA_MUTANT_LOG")?;
    Some(File::create(path).expect("MILENA_MUTANT_LOG can be created"))
});

/// For each site that was reached, how often its mutant would have made a difference.
static DIFFERENCES: Mutex<BTreeMap<u64, u64>> = Mutex::new(BTreeMap::new());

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
        let mut is_first = false;
        let count = differences.entry(self.0).or_insert_with(|| {
            is_first = true;
            0
        });
        *count += u64::from(differs);

        if is_first || (differs && count.is_power_of_two()) {
            let line = format!("{:010x} {count}\n", self.0);
            log.write_all(line.as_bytes())
                .expect("MILENA_MUTANT_LOG can be written");
        }
    }
}
