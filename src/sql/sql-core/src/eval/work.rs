//! What ends an evaluation early: a limit on its work, and the end of its query.

use std::cell::Cell;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use super::Env;
use crate::EvalError;
use crate::value::check_size;

/// Tells the evaluations of a query, from another thread, that nobody waits for them any more.
/// Clones share it.
#[derive(Clone, Debug, Default)]
pub struct Stop(Arc<AtomicBool>);

impl Stop {
    /// From now on, every evaluation with this in its [`Env`] fails, also one that has begun.
    pub fn request(&self) {
        self.0.store(true, Ordering::Relaxed);
    }

    #[inline]
    pub(crate) fn is_requested(&self) -> bool {
        self.0.load(Ordering::Relaxed)
    }
}

/// The work of one evaluation: the bytes that it makes, those that it reads inside lambdas, and the
/// steps of its patterns. The limit bounds time and memory, and gives the same outcome on a slow
/// machine as on a fast one.
pub(crate) struct Work<'a> {
    env: &'a Env,
    limit: usize,
    spent: Cell<usize>,
}

impl<'a> Work<'a> {
    #[inline]
    pub fn new(env: &'a Env, limit: usize) -> Self {
        Self {
            env,
            limit,
            spent: Cell::new(0),
        }
    }

    #[inline]
    pub fn spend(&self, amount: usize) -> Result<(), EvalError> {
        self.spent.set(self.spent.get().saturating_add(amount));
        if self.is_used_up() {
            return Err(EvalError::new(format!(
                "The expression processes more than {} MiB.",
                self.limit >> 20
            )));
        }
        self.env.check_stop()
    }

    /// Fails if a result of this size would be refused. For functions that make much out of little.
    pub fn check_room(&self, bytes: usize) -> Result<(), EvalError> {
        check_size(bytes)?;
        if bytes > self.left() {
            // Spending more than is left gives the error.
            self.spend(bytes)
        } else {
            Ok(())
        }
    }

    pub fn left(&self) -> usize {
        self.limit.saturating_sub(self.spent.get())
    }

    #[inline]
    pub fn is_used_up(&self) -> bool {
        self.spent.get() > self.limit
    }

    /// An error that fails the whole expression: no call around it reads it as NULL.
    pub fn give_up(&self, message: String) -> EvalError {
        self.spent.set(usize::MAX);
        EvalError::new(message)
    }
}
