//! Reads the bodies of requests, so that memory stays bounded and slow clients do not hold up
//! others.
//!
//! The start of a body is read at once; the limits on connections and their streams bound that
//! memory. Most bodies end there, and never wait. To read on, a body needs one of
//! `milena.http.max.requests` permits. While others wait for a permit, a body that has almost
//! stopped arriving loses its own.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use http_body_util::BodyExt;
use hyper::body::{Body, Incoming};
use milena_config::HttpConfig;
use milena_runtime::sync::{OwnedSemaphorePermit, Semaphore};
use milena_runtime::{Runtime, Shared};

use crate::{Refusal, StatusCode};

/// The largest body that needs no permit.
const SMALL_BYTES_MAX: usize = 16 * 1024;
/// While others wait, a body with a permit must grow by this much in each [`PROGRESS_INTERVAL`].
const PROGRESS_BYTES_MIN: usize = 64 * 1024;
const PROGRESS_INTERVAL: Duration = Duration::from_secs(1);

/// The bodies that one listener is reading.
pub(crate) struct Uploads {
    runtime: Runtime,
    bytes_max: usize,
    timeout: Duration,
    permits: Arc<Semaphore>,
    /// How many bodies wait for a permit.
    waiting: Shared<usize>,
}

/// A whole body.
pub(crate) struct Upload {
    pub bytes: Bytes,
    /// Set for a large one. It stands for the body's memory, so it is kept until the request is
    /// handled.
    pub permit: Option<OwnedSemaphorePermit>,
}

impl Uploads {
    pub fn new(runtime: &Runtime, config: &HttpConfig) -> Uploads {
        Uploads {
            runtime: runtime.clone(),
            bytes_max: config.max_request_bytes,
            timeout: config.timeout,
            permits: Arc::new(Semaphore::new(config.max_requests)),
            waiting: runtime.shared(0),
        }
    }

    pub async fn read(&self, mut body: Incoming) -> Result<Upload, Refusal> {
        let mut bytes = Vec::new();
        let start = read_beyond(&mut body, &mut bytes, SMALL_BYTES_MAX, self.bytes_max);
        match self.runtime.timeout(self.timeout, start).await {
            Ok(result) => result?,
            Err(_) => return Err(too_late(self.timeout)),
        }
        if bytes.len() <= SMALL_BYTES_MAX {
            return Ok(Upload {
                bytes: bytes.into(),
                permit: None,
            });
        }

        let permit = self.wait_for_permit().await?;

        let deadline = self.runtime.clock.now().after(self.timeout);
        let interval = PROGRESS_INTERVAL.min(self.timeout);
        loop {
            let length_before = bytes.len();
            let rest = read_beyond(&mut body, &mut bytes, self.bytes_max, self.bytes_max);
            if let Ok(result) = self.runtime.timeout(interval, rest).await {
                result?;
                return Ok(Upload {
                    bytes: bytes.into(),
                    permit: Some(permit),
                });
            }

            if self.runtime.clock.now() >= deadline {
                return Err(too_late(self.timeout));
            }
            let is_stalled = bytes.len() - length_before < PROGRESS_BYTES_MIN;
            if is_stalled && self.waiting.with(|waiting| *waiting > 0).await {
                let message =
                    "The body arrived too slowly while others waited (milena.http.max.requests)";
                return Err((StatusCode::REQUEST_TIMEOUT, message.to_owned()));
            }
        }
    }

    async fn wait_for_permit(&self) -> Result<OwnedSemaphorePermit, Refusal> {
        if let Ok(permit) = self.permits.clone().try_acquire_owned() {
            return Ok(permit);
        }

        let _waiter = Waiter::new(&self.waiting);
        let acquiring = self.permits.clone().acquire_owned();
        let Ok(Ok(permit)) = self.runtime.timeout(self.timeout, acquiring).await else {
            let message = "Too many large requests are in progress (milena.http.max.requests)";
            return Err((StatusCode::SERVICE_UNAVAILABLE, message.to_owned()));
        };
        Ok(permit)
    }
}

/// Counts as waiting until it is dropped, which also happens if the client disconnects.
struct Waiter<'a>(&'a Shared<usize>);

impl<'a> Waiter<'a> {
    fn new(waiting: &'a Shared<usize>) -> Waiter<'a> {
        waiting.with_now(|waiting| *waiting += 1);
        Waiter(waiting)
    }
}

impl Drop for Waiter<'_> {
    fn drop(&mut self) {
        self.0.with_now(|waiting| *waiting -= 1);
    }
}

pub(crate) fn too_late(timeout: Duration) -> Refusal {
    let message = format!("The body did not arrive within {} ms", timeout.as_millis());
    (StatusCode::REQUEST_TIMEOUT, message)
}

pub(crate) fn broken(error: hyper::Error) -> Refusal {
    let message = format!("The body is broken: {error}");
    (StatusCode::BAD_REQUEST, message)
}

/// Appends to `bytes` until the body ends, or they are more than `enough`. A body of more than
/// `max` bytes is an error, also if it only announces them. Dropping the future loses nothing.
pub(crate) async fn read_beyond(
    body: &mut Incoming,
    bytes: &mut Vec<u8>,
    enough: usize,
    max: usize,
) -> Result<(), Refusal> {
    loop {
        let announced = body.size_hint().lower().saturating_add(bytes.len() as u64);
        if announced > max as u64 {
            let message = format!("The body has more than {max} bytes");
            return Err((StatusCode::PAYLOAD_TOO_LARGE, message));
        }
        if bytes.len() > enough {
            return Ok(());
        }

        match body.frame().await {
            None => return Ok(()),
            Some(Ok(frame)) => bytes.extend_from_slice(&frame.into_data().unwrap_or_default()),
            Some(Err(error)) => return Err(broken(error)),
        }
    }
}
