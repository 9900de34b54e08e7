//! Notifies waiting tasks that a condition may have changed, in the order in which they started to
//! wait. It replaces `tokio::sync::watch`, whose wake order comes from process-wide state that the
//! simulator's seed does not control.

use tokio::sync::Notify;

/// Wakes all tasks that wait for a condition.
#[derive(Default, Debug)]
pub struct Signal(Notify);

impl Signal {
    /// A signal without waiting tasks.
    pub fn new() -> Signal {
        Signal::default()
    }

    /// Makes every waiting task check its condition again.
    pub fn raise(&self) {
        self.0.notify_waiters();
    }

    /// Waits until `condition` is true. It is checked now and after every [`Signal::raise`]. A
    /// raise during the check is not missed.
    pub async fn until(&self, mut condition: impl FnMut() -> bool) {
        loop {
            let mut raised = std::pin::pin!(self.0.notified());
            raised.as_mut().enable();
            if condition() {
                return;
            }
            raised.await;
        }
    }
}
