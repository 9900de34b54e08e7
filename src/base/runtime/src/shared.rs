//! State that several tasks change. In production it is a plain lock, which is held only during a
//! closure and never across an await. Only a few files may use a lock directly, and this is one of
//! them.
//!
//! In `sim`, a task may yield before [`Shared::with`], as a thread may be preempted there. It cannot
//! yield before [`Shared::with_now`], so `cargo xtask tidy` refuses that call in async code. A
//! synchronous function or closure still hides it: no seed separates such an access from what the
//! task did before. Only a test that switches threads at [`Interleave::before_lock`] does.

#![allow(
    clippy::disallowed_types,
    reason = "other code uses this type instead of a lock"
)]

use std::fmt;
use std::sync::{Arc, Mutex, PoisonError};

use crate::BoxFuture;

/// Decides in `sim` whether a task yields before it accesses shared state.
pub trait Interleave: Send + Sync + 'static {
    /// A wait before the access, or `None` to continue at once.
    fn before_entry(&self) -> Option<BoxFuture<'static, ()>>;

    /// Called before every access, also a synchronous one. The caller may hold another `Shared`.
    fn before_lock(&self) {}

    /// Called after every access.
    fn after_unlock(&self) {}

    /// The number of the thread that the running task seems to have, for [`crate::PerCore`].
    fn thread(&self) -> usize {
        0
    }
}

/// A value behind a lock, accessible only in closures. Clones share the value.
pub struct Shared<T> {
    value: Arc<Mutex<T>>,
    interleave: Option<Arc<dyn Interleave>>,
}

impl<T> Clone for Shared<T> {
    fn clone(&self) -> Self {
        Shared {
            value: self.value.clone(),
            interleave: self.interleave.clone(),
        }
    }
}

impl<T: Send> Shared<T> {
    pub(crate) fn new(value: T, interleave: Option<Arc<dyn Interleave>>) -> Self {
        Shared {
            value: Arc::new(Mutex::new(value)),
            interleave,
        }
    }

    /// Runs `enter` with exclusive access to the value. It must be short, and cannot await.
    ///
    /// In `sim` the caller can be cancelled here. So a change that belongs together with this one
    /// must follow it, and not precede it.
    pub async fn with<R>(&self, enter: impl FnOnce(&mut T) -> R) -> R {
        if let Some(interleave) = &self.interleave
            && let Some(wait) = interleave.before_entry()
        {
            wait.await;
        }

        self.with_now(enter)
    }

    /// Like [`Shared::with`], for code that cannot await (`Drop`, poll functions, synchronous
    /// callbacks).
    pub fn with_now<R>(&self, enter: impl FnOnce(&mut T) -> R) -> R {
        if let Some(interleave) = &self.interleave {
            interleave.before_lock();
        }

        // a panic ends the process, so a poisoned lock can only occur while the process is ending
        let mut value = self.value.lock().unwrap_or_else(PoisonError::into_inner);
        let result = enter(&mut value);
        drop(value);

        if let Some(interleave) = &self.interleave {
            interleave.after_unlock();
        }
        result
    }
}

impl<T> fmt::Debug for Shared<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Shared")
    }
}
