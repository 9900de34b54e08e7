//! Counts what the tasks of a node spend. Virtual time stands still while a task computes, so
//! nothing else in the world shows that a step has become expensive. Counting draws nothing and
//! notes nothing, so a run is the same with and without it.
//!
//! A block of memory belongs to the task that has allocated it, until anybody frees it. The memory
//! of the world itself, such as files and timers, belongs to nobody. Work that neither allocates,
//! reads nor waits shows only in [`cpu_times`].

mod allocator;

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, HashMap};
use std::hash::{BuildHasherDefault, Hasher};
use std::hint::black_box;
use std::time::Duration;

pub use allocator::Counting;

/// What the tasks of one name have spent on a node, and what they hold.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
#[non_exhaustive]
pub struct Cost {
    /// How often they have run, in all processes so far.
    pub turns: u64,
    /// The bytes that they have allocated, in all processes so far.
    pub allocated_bytes: u64,
    /// The bytes that they have read from files, in all processes so far.
    pub read_bytes: u64,
    /// The bytes that they have allocated in the running process, and that nobody has freed.
    pub held_bytes: u64,
    /// The number of allocations that those bytes are in.
    pub held_blocks: u64,
    /// How many of them exist now.
    pub tasks: u64,
}

/// The tasks of one name in one process.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Payer {
    pub(crate) node: usize,
    pub(crate) incarnation: u64,
    pub(crate) task: &'static str,
}

/// An index into [`Ledger::costs`].
type Account = usize;

#[derive(Default)]
struct Ledger {
    accounts: BTreeMap<Payer, Account>,
    costs: Vec<Cost>,
    /// By the address of a block.
    owners: HashMap<usize, Account, BuildHasherDefault<AddressHasher>>,
    has_allocator: bool,
    stopwatch: Option<Stopwatch>,
}

/// Divides the real CPU time of this thread among the accounts.
struct Stopwatch {
    /// When the payer last changed.
    last_reading: Duration,
    spent: BTreeMap<Account, Duration>,
}

thread_local! {
    /// Whether the run on this thread counts. Other threads never touch their ledger.
    static IS_ON: Cell<bool> = const { Cell::new(false) };
    static CURRENT: Cell<Option<Account>> = const { Cell::new(None) };
    static LEDGER: RefCell<Ledger> = RefCell::default();
}

/// Begins to count on this thread. False if [`Counting`] is not the program's allocator.
pub(crate) fn start() -> bool {
    // The first use of the ledger may allocate, so it must not happen inside the allocator.
    LEDGER.with(|_| IS_ON.set(true));
    drop(black_box(Box::new(0_u8)));
    LEDGER.with_borrow(|ledger| ledger.has_allocator)
}

/// The costs of `node` by task. Only the process `running` holds memory.
pub(crate) fn of_node(node: usize, running: Option<u64>) -> BTreeMap<&'static str, Cost> {
    let mut sums = BTreeMap::<_, Cost>::new();
    with_ledger(|ledger| {
        for (payer, account) in &ledger.accounts {
            if payer.node != node {
                continue;
            }

            let cost = ledger.costs[*account];
            let sum = sums.entry(payer.task).or_default();
            sum.turns += cost.turns;
            sum.allocated_bytes += cost.allocated_bytes;
            sum.read_bytes += cost.read_bytes;
            if running == Some(payer.incarnation) {
                sum.held_bytes = cost.held_bytes;
                sum.held_blocks = cost.held_blocks;
            }
        }
    });
    sums
}

/// Awaits `work`, and also returns the real CPU time that tasks have spent meanwhile, by name.
/// It covers the nodes that [count costs](crate::Node::count_costs), and is zero except on Linux.
///
/// The times differ from run to run, so they are for benchmarks: no event and no verdict may depend
/// on them.
pub async fn cpu_times<T>(work: impl Future<Output = T>) -> (T, BTreeMap<&'static str, Duration>) {
    with_ledger(|ledger| {
        ledger.stopwatch = Some(Stopwatch {
            last_reading: thread_cpu_time(),
            spent: BTreeMap::new(),
        });
    });
    let value = work.await;

    let mut times = BTreeMap::new();
    with_ledger(|ledger| {
        let stopwatch = ledger.stopwatch.take().expect("one measurement at a time");
        for (payer, account) in &ledger.accounts {
            if let Some(spent) = stopwatch.spent.get(account) {
                *times.entry(payer.task).or_default() += *spent;
            }
        }
    });
    (value, times)
}

/// madsim answers for the clocks of the C library. Only on Linux does rustix ask the kernel itself.
fn thread_cpu_time() -> Duration {
    if !cfg!(target_os = "linux") {
        return Duration::ZERO;
    }
    let time = rustix::time::clock_gettime(rustix::time::ClockId::ThreadCPUTime);
    Duration::try_from(time).expect("a CPU time is not negative")
}

/// Lets `account` pay from now on, and returns the one that has paid so far.
fn switch_to(account: Option<Account>) -> Option<Account> {
    let previous = CURRENT.replace(account);
    if previous != account {
        with_ledger(|ledger| ledger.end_lap(previous));
    }
    previous
}

/// Decides who pays for allocations until it is dropped.
pub(crate) struct Charge {
    previous: Option<Account>,
}

impl Charge {
    /// For one turn of a task.
    pub(crate) fn turn_of(payer: Payer) -> Charge {
        let mut paying = None;
        with_ledger(|ledger| {
            let account = ledger.account(payer);
            ledger.costs[account].turns += 1;
            paying = Some(account);
        });
        Charge {
            previous: switch_to(paying),
        }
    }

    /// For the world's own work during a turn.
    pub(crate) fn nobody() -> Charge {
        Charge {
            previous: switch_to(None),
        }
    }
}

impl Drop for Charge {
    fn drop(&mut self) {
        switch_to(self.previous);
    }
}

/// The running task has read `bytes` from a file.
pub(crate) fn count_read(bytes: usize) {
    if let Some(account) = CURRENT.get() {
        with_ledger(|ledger| ledger.costs[account].read_bytes += bytes as u64);
    }
}

fn count_allocation(address: usize, bytes: usize) {
    with_ledger(|ledger| {
        ledger.has_allocator = true;
        let Some(account) = CURRENT.get() else {
            return;
        };

        ledger.owners.insert(address, account);
        let cost = &mut ledger.costs[account];
        cost.allocated_bytes += bytes as u64;
        cost.held_bytes += bytes as u64;
        cost.held_blocks += 1;
    });
}

fn count_release(address: usize, bytes: usize) {
    with_ledger(|ledger| {
        if let Some(account) = ledger.owners.remove(&address) {
            let cost = &mut ledger.costs[account];
            cost.held_bytes -= bytes as u64;
            cost.held_blocks -= 1;
        }
    });
}

/// Does nothing while the ledger itself allocates, or once the thread has dropped it.
fn with_ledger(act: impl FnOnce(&mut Ledger)) {
    if !IS_ON.get() {
        return;
    }

    let _ = LEDGER.try_with(|ledger| {
        if let Ok(mut ledger) = ledger.try_borrow_mut() {
            act(&mut ledger);
        }
    });
}

impl Ledger {
    /// Charges the CPU time since the last change of the payer to `account`.
    fn end_lap(&mut self, account: Option<Account>) {
        let Some(stopwatch) = &mut self.stopwatch else {
            return;
        };

        let now = thread_cpu_time();
        let began = std::mem::replace(&mut stopwatch.last_reading, now);
        if let Some(account) = account {
            *stopwatch.spent.entry(account).or_default() += now - began;
        }
    }

    fn account(&mut self, payer: Payer) -> Account {
        *self.accounts.entry(payer).or_insert_with(|| {
            self.costs.push(Cost::default());
            self.costs.len() - 1
        })
    }
}

/// The usual hasher is slow, and would take random numbers from the run.
#[derive(Default)]
struct AddressHasher(u64);

impl Hasher for AddressHasher {
    fn write(&mut self, _: &[u8]) {
        unreachable!("an address is hashed as a number");
    }

    fn write_usize(&mut self, address: usize) {
        // The low bits of an address are zero, and so are those of the product.
        let product = (address as u64).wrapping_mul(0x9e37_79b9_7f4a_7c15);
        self.0 = product.rotate_left(32);
    }

    fn finish(&self) -> u64 {
        self.0
    }
}
