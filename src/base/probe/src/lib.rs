//! Assertions and marks that the simulator can observe.
//!
//! - `always!` states an invariant that this process establishes, whatever its input.
//! - `verify!` states an invariant of state that came from a peer, a client or a disk. In
//!   production it does not panic, and [`contain`] tells the owner of that state to stop.
//! - `sometimes!` and `reachable!` mark states and lines that a good simulation campaign must
//!   reach.
//! - `expensive!` states an invariant that is checked only in the simulator: it takes too long,
//!   or data that Apache Kafka has written may break it without harm.
//! - `buggify!` marks a place where the simulator may make rare behaviour common.
//! - `audit!` shows the simulator a state that was derived from a log, which it compares with the
//!   history of that log as a [`Digest`].
//! - `tell!` shows the simulator a step that no check needs, for the readers of a run.
//!
//! Only `sim` installs a hook. Without one, `always!` and `verify!` evaluate their condition, and
//! asking for the hook costs one predictable branch. This crate has no dependencies.

mod digest;

use std::any::Any;
use std::cell::RefCell;
use std::fmt;
use std::rc::Rc;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicU64, Ordering};

pub use digest::Digest;

/// The simulator's side of the macros, for the thread that runs a simulation.
pub trait Hook {
    /// A `sometimes!` condition was true, or a `reachable!` line was executed.
    fn mark(&self, name: &'static str);
    /// Whether the `buggify!` site `name` is active now.
    fn buggify(&self, name: &'static str) -> bool;
    /// Whether to run an `expensive!` check now.
    fn expensive(&self) -> bool;
    /// Whether `audit!` has a receiver.
    fn is_audited(&self) -> bool {
        false
    }
    /// An `audit!` shows a state, and the step that led to it.
    fn audit(&self, _state: &dyn Any, _step: &dyn Any) {}
    /// A `tell!` shows a step, and who takes it.
    fn tell(&self, _who: &dyn Any, _step: &dyn Any) {}
    /// Whether a `verify!` fails as in production, although its condition holds.
    fn spoils(&self, _check: Check) -> bool {
        false
    }
}

/// A `verify!` whose condition holds.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Check {
    /// The path of its module.
    pub module: &'static str,
    /// The text of its condition.
    pub condition: &'static str,
    /// Whether a [`contain`] would return its failure.
    pub is_contained: bool,
}

/// A `verify!` whose condition was false.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Violation(Box<str>);

impl fmt::Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

thread_local! {
    static HOOK: RefCell<Option<Rc<dyn Hook>>> = const { RefCell::new(None) };
    /// The innermost [`contain`] that is running.
    static CONTAINER: RefCell<Option<Container>> = const { RefCell::new(None) };
}

struct Container {
    first: Option<Violation>,
}

static REPORT: OnceLock<fn(&Violation)> = OnceLock::new();

/// Makes this process survive a failed `verify!`, and passes its failures to `report`, ever more
/// seldom. A node calls this when it starts. Without it `verify!` panics, so that no unit test
/// misses a failure.
pub fn survive_violations(report: fn(&Violation)) {
    REPORT.get_or_init(|| report);
}

/// Runs `step`, and returns its result with the first `verify!` that failed in it. After a failure
/// the caller must not act on the result, and must stop using the state that `step` worked on.
pub fn contain<T>(step: impl FnOnce() -> T) -> (T, Option<Violation>) {
    let outer = CONTAINER.replace(Some(Container { first: None }));
    let result = step();
    let own = CONTAINER.replace(outer);
    (result, own.and_then(|container| container.first))
}

/// Gives `violation` to the innermost [`contain`], if there is one.
fn keep(violation: Violation) {
    CONTAINER.with_borrow_mut(|container| {
        if let Some(container) = container {
            container.first.get_or_insert(violation);
        }
    });
}

/// The place of one `verify!`.
#[doc(hidden)]
pub struct Site {
    failures: AtomicU64,
}

impl Site {
    #[expect(clippy::new_without_default, reason = "only statics are made")]
    pub const fn new() -> Site {
        Site {
            failures: AtomicU64::new(0),
        }
    }

    #[cold]
    #[track_caller]
    pub fn fail(&self, condition: &str, message: fmt::Arguments<'_>) {
        let what = format!("invariant broken: {condition}: {message}");
        let Some(report) = REPORT.get().filter(|_| hook().is_none()) else {
            panic!("{what}");
        };

        let violation = Violation(format!("{what} (at {})", std::panic::Location::caller()).into());
        let count = self.failures.fetch_add(1, Ordering::Relaxed) + 1;
        if count.is_power_of_two() {
            report(&violation);
        }
        keep(violation);
    }
}

/// Installs `hook` for this thread, or removes the current one with `None`.
pub fn install(hook: Option<Rc<dyn Hook>>) {
    HOOK.with(|slot| *slot.borrow_mut() = hook);
}

fn hook() -> Option<Rc<dyn Hook>> {
    HOOK.with(|slot| slot.borrow().clone())
}

#[doc(hidden)]
pub fn mark(name: &'static str) {
    if let Some(hook) = hook() {
        hook.mark(name);
    }
}

#[doc(hidden)]
pub fn fires(name: &'static str) -> bool {
    hook().is_some_and(|hook| hook.buggify(name))
}

#[doc(hidden)]
pub fn is_spoiled(module: &'static str, condition: &'static str) -> bool {
    let Some(hook) = hook() else {
        return false;
    };

    let is_spoiled = hook.spoils(Check {
        module,
        condition,
        is_contained: CONTAINER.with_borrow(Option::is_some),
    });
    if is_spoiled {
        keep(Violation(
            format!("invariant broken: {condition}: a fault of the simulator").into(),
        ));
    }
    is_spoiled
}

#[doc(hidden)]
pub fn checks_expensive() -> bool {
    hook().is_some_and(|hook| hook.expensive())
}

/// Whether `audit!` has a receiver. Always false in production.
pub fn is_audited() -> bool {
    hook().is_some_and(|hook| hook.is_audited())
}

#[doc(hidden)]
pub fn show(state: &dyn Any, step: &dyn Any) {
    if let Some(hook) = hook() {
        hook.audit(state, step);
    }
}

#[doc(hidden)]
pub fn tell(who: &dyn Any, step: &dyn Any) {
    if let Some(hook) = hook() {
        hook.tell(who, step);
    }
}

/// States an invariant, also in production: if it is broken, this panics, which ends the process.
/// If a peer, a client or a disk could break it, use `verify!`.
#[macro_export]
macro_rules! always {
    ($condition:expr $(,)?) => {
        assert!($condition, "invariant broken: {}", stringify!($condition))
    };
    ($condition:expr, $($message:tt)+) => {
        assert!(
            $condition,
            "invariant broken: {}: {}",
            stringify!($condition),
            format_args!($($message)+)
        )
    };
}

/// States an invariant of state that came from a peer, a client or a disk, and returns whether it
/// holds. Every replica gets the same data, so a panic would end them all.
///
/// A failure panics in the simulator and in tests. In production it is logged, the enclosing
/// [`contain`] returns it, and the code goes on: what follows must not panic. To test that, the
/// simulator may let a `verify!` fail whose condition holds ([`Hook::spoils`]).
#[macro_export]
macro_rules! verify {
    ($condition:expr, $($message:tt)+) => {
        if $condition {
            !$crate::is_spoiled(module_path!(), stringify!($condition))
        } else {
            static SITE: $crate::Site = $crate::Site::new();
            SITE.fail(stringify!($condition), format_args!($($message)+));
            false
        }
    };
}

/// Marks a state that a good simulation campaign must reach.
#[macro_export]
macro_rules! sometimes {
    ($name:literal) => {
        $crate::mark($name)
    };
    ($name:literal, $condition:expr) => {
        if $condition {
            $crate::mark($name)
        }
    };
}

/// Marks a line that a good simulation campaign must execute.
#[macro_export]
macro_rules! reachable {
    ($name:literal) => {
        $crate::mark($name)
    };
}

/// Like `always!`, but checked only in the simulator, and only sometimes.
#[macro_export]
macro_rules! expensive {
    ($condition:expr $(, $($message:tt)+)?) => {
        if $crate::checks_expensive() {
            $crate::always!($condition $(, $($message)+)?)
        }
    };
}

/// True if the simulator wants unusual but allowed behaviour here: a small batch, an early timeout,
/// a spurious wake-up. Always false in production.
#[macro_export]
macro_rules! buggify {
    ($name:literal) => {
        $crate::fires($name)
    };
}

/// Shows the simulator a reference to a `state`, and the `step` that it has just taken. Their types
/// select the audit. Production evaluates neither argument.
#[macro_export]
macro_rules! audit {
    ($state:expr, $step:expr $(,)?) => {
        if $crate::is_audited() {
            $crate::show($state, &$step)
        }
    };
}

/// Shows the readers of a simulated run that `who` takes `step`. Both are references.
#[macro_export]
macro_rules! tell {
    ($who:expr, $step:expr $(,)?) => {
        $crate::tell($who, $step)
    };
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::cell::Cell;

    #[derive(Default)]
    struct Spy {
        marks: RefCell<Vec<&'static str>>,
        fires: Cell<bool>,
        checks: RefCell<Vec<Check>>,
    }

    impl Hook for Spy {
        fn mark(&self, name: &'static str) {
            self.marks.borrow_mut().push(name);
        }
        fn buggify(&self, _: &'static str) -> bool {
            self.fires.get()
        }
        fn expensive(&self) -> bool {
            self.fires.get()
        }
        fn spoils(&self, check: Check) -> bool {
            self.checks.borrow_mut().push(check);
            self.fires.get()
        }
    }

    #[test]
    fn without_a_hook_the_macros_do_nothing() {
        sometimes!("without a hook");
        assert!(!buggify!("never"));
        expensive!(false, "never evaluated without a hook");
    }

    #[test]
    fn a_hook_receives_marks_and_controls_sites() {
        let spy = Rc::new(Spy::default());
        install(Some(spy.clone()));
        sometimes!("seen");
        sometimes!("not seen", 1 > 2);
        reachable!("passed");
        assert_eq!(*spy.marks.borrow(), ["seen", "passed"]);
        assert!(!buggify!("site"));
        spy.fires.set(true);
        assert!(buggify!("site"));
        assert!(std::panic::catch_unwind(|| expensive!(1 > 2, "checked now")).is_err());
        install(None);
        assert!(!buggify!("site"));
    }

    #[test]
    fn a_violation_is_contained_in_production_and_panics_under_a_hook() {
        thread_local!(static REPORTS: Cell<u32> = const { Cell::new(0) });
        let is_even = |number: u32| verify!(number.is_multiple_of(2), "{number} is odd");

        assert!(std::panic::catch_unwind(|| is_even(1)).is_err());

        survive_violations(|_| REPORTS.set(REPORTS.get() + 1));
        assert!(!is_even(3));
        assert_eq!(contain(|| is_even(2)), (true, None));

        let (inner, outer) = contain(|| {
            is_even(5);
            is_even(7);
            contain(|| is_even(9)).1
        });
        assert!(
            outer
                .unwrap()
                .to_string()
                .contains("5 is odd (at src/base/probe/")
        );
        assert!(inner.unwrap().to_string().contains("9 is odd"));
        assert_eq!(REPORTS.get(), 3);

        install(Some(Rc::new(Spy::default())));
        assert!(std::panic::catch_unwind(|| contain(|| is_even(1))).is_err());
    }

    #[test]
    fn a_hook_lets_a_true_condition_fail_as_in_production() {
        let is_even = |number: u32| verify!(number.is_multiple_of(2), "{number} is odd");
        let spy = Rc::new(Spy::default());
        install(Some(spy.clone()));
        assert!(is_even(2));

        spy.fires.set(true);
        let (holds, violation) = contain(|| is_even(2));
        assert!(!holds && violation.is_some());

        let checks = spy.checks.take();
        assert_eq!(checks[0].module, "milena_probe::tests");
        assert!(!checks[0].is_contained && checks[1].is_contained);
    }

    #[test]
    #[should_panic(expected = "invariant broken: 1 > 2: one is not more than 2")]
    fn always_reports_the_broken_invariant() {
        always!(1 > 2, "one is not more than {}", 2);
    }
}
