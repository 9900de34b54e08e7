//! Reads and writes single frames before authentication. Nothing is read beyond a frame, so the
//! requests that follow the login stay in the socket.

use bytes::Bytes;
use milena_runtime::io::AsyncReadExt;
use milena_runtime::{ReadHalf, WriteHalf};

use super::audit::Rejection;
use super::login::SMALL_FRAME_BYTES;
use crate::frame::{Claimed, checked_len};
use crate::outbox::Outbox;
use crate::reply::Answer;
use crate::{Reply, RequestMemory};

/// The next frame, of at most `max` bytes. A large one waits for `memory`, and holds it until it is
/// dropped.
pub(super) async fn read(
    from: &mut dyn ReadHalf,
    max: usize,
    memory: &RequestMemory,
) -> Result<Bytes, Rejection> {
    let length_field = from.read_i32().await.map_err(|_| Rejection::Left)?;
    let len = checked_len(length_field, max)
        .map_err(|error| Rejection::Protocol(format!("during SASL, {error}")))?;
    let permit = if len > SMALL_FRAME_BYTES {
        Some(memory.claim(len).await)
    } else {
        None
    };

    let mut frame = vec![0; len];
    from.read_exact(&mut frame)
        .await
        .map_err(|_| Rejection::Left)?;
    Ok(Claimed::wrap(frame.into(), permit))
}

/// Sends and flushes `reply`.
pub(super) async fn write(to: &mut dyn WriteHalf, reply: Reply) -> Result<(), Rejection> {
    let mut outbox = Outbox::default();
    outbox.push(Answer::Ready(reply));

    while !outbox.is_empty() {
        let sent = std::future::poll_fn(|cx| match outbox.poll_gather(cx, |_| {}) {
            Some(reason) => std::task::Poll::Ready(Err(Rejection::Protocol(reason))),
            None => outbox.poll_send(cx, to).map_err(|_| Rejection::Left),
        });
        sent.await?;
    }

    Ok(())
}
