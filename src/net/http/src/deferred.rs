//! Responses that a service makes later than the server's timeout allows.

use milena_runtime::sync::oneshot;
use milena_runtime::{Runtime, Shared};

use crate::{Response, StatusCode, response};

/// The extension in which a [`deferred`] response carries the real one to the server.
#[derive(Clone)]
struct Later(Shared<Option<oneshot::Receiver<Response>>>);

/// A response that stands for the one that the sender gets. The server waits for that without a
/// limit on time, and does not count the request as in progress meanwhile. So the service must
/// limit both.
pub fn deferred(runtime: &Runtime) -> (Response, oneshot::Sender<Response>) {
    let (sender, receiver) = oneshot::channel();

    // The client gets this one if the sender is dropped.
    let mut placeholder = response(
        StatusCode::SERVICE_UNAVAILABLE,
        "text/plain",
        "The request did not end",
    );
    let later = Later(runtime.shared(Some(receiver)));
    placeholder.extensions_mut().insert(later);
    (placeholder, sender)
}

/// The response itself, or the one that it stands for.
pub(crate) async fn resolve(mut response: Response) -> Response {
    let later = response.extensions_mut().remove::<Later>();
    match later.and_then(|Later(receiver)| receiver.with_now(Option::take)) {
        Some(receiver) => receiver.await.unwrap_or(response),
        None => response,
    }
}
