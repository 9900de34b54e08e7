//! Counts what a client's connections send and receive. These are plain numbers, so that programs
//! with only a client need no library for metrics.

/// The totals of all connections that share it in their [`super::RpcConfig`].
#[derive(Clone, Copy, Default, Debug)]
pub struct Traffic {
    /// The requests that were sent.
    pub requests: u64,
    /// Their bytes.
    pub request_bytes: u64,
    /// The responses that were received.
    pub responses: u64,
    /// Their bytes, including those of a response that is still arriving.
    pub response_bytes: u64,
}

impl Traffic {
    pub(super) fn count_request(&mut self, bytes: usize) {
        self.requests += 1;
        self.request_bytes += bytes as u64;
    }
}
