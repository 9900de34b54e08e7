//! Assertions and marks that the simulator can observe.
//!
//! - `always!` states an invariant.
//! - `sometimes!` and `reachable!` mark states and lines that a good simulation campaign must
//!   reach.
//! - `expensive!` states an invariant that is too expensive to check outside the simulator.
//! - `buggify!` marks a place where the simulator may make rare behaviour common.
//! - `audit!` shows the simulator a state that was derived from a log, which it compares with the
//!   history of that log as a [`Digest`].
//!
//! Only `sim` installs a hook. Without one, every macro except `always!` costs one predictable
//! branch. This crate has no dependencies and never changes what production code does.

mod digest;

use std::any::Any;
use std::cell::RefCell;
use std::rc::Rc;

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
}

thread_local! {
    static HOOK: RefCell<Option<Rc<dyn Hook>>> = const { RefCell::new(None) };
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

/// States an invariant, also in production: if it is broken, this panics, which ends the process.
/// Do not use it on external input that is not validated yet.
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

#[cfg(test)]
mod tests {
    use super::*;
    use std::cell::Cell;

    #[derive(Default)]
    struct Spy {
        marks: RefCell<Vec<&'static str>>,
        fires: Cell<bool>,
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
    #[should_panic(expected = "invariant broken: 1 > 2: one is not more than 2")]
    fn always_reports_the_broken_invariant() {
        always!(1 > 2, "one is not more than {}", 2);
    }
}
