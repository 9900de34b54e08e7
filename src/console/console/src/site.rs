//! The addresses of a listener: a base path, and below it one console or one for each cluster.
//!
//! Each cluster has its own users. [`Site::route`] alone chooses both the gate and the console of a
//! request, so a login at one cluster never counts at another.

use std::net::SocketAddr;
use std::sync::Arc;

use milena_http::header::{HeaderValue, LOCATION};
use milena_http::{Gate, Head, Refusal, Request, Response, Service, StatusCode, response};
use milena_runtime::BoxFuture;

use crate::service::{self, Console};

const METRICS: &str = "/metrics";

/// The consoles of a listener. It is both the listener's service and its gate.
pub struct Site {
    /// Empty, or such as `/kafka`.
    base: String,
    mounts: Vec<Mount>,
}

/// The console of one cluster.
pub struct Mount {
    /// The name in `clusters/NAME/`. Only a console that is alone has none.
    pub name: Option<String>,
    /// The console.
    pub console: Arc<Console>,
    /// Logs its users in. `None` if it needs no login.
    pub gate: Option<Arc<dyn Gate>>,
}

enum Route<'a> {
    /// With the length of the path in front of the console's own part.
    Console(&'a Mount, usize),
    /// The address is relative, since a proxy may have removed a part of the path.
    Redirect(String),
    Nothing,
}

impl Site {
    /// `base` is `milena.console.base.path`. The error is one sentence.
    pub fn new(base: &str, mounts: Vec<Mount>) -> Result<Site, String> {
        assert!(!mounts.is_empty(), "a site has a console");
        let base = parse_base(base)?.to_owned();
        Ok(Site { base, mounts })
    }

    /// The base path, without a slash at its end.
    pub fn base(&self) -> &str {
        &self.base
    }

    fn prefix(&self, mount: &Mount) -> String {
        match &mount.name {
            Some(name) => format!("{}/clusters/{name}", self.base),
            None => self.base.clone(),
        }
    }

    fn route(&self, path: &str) -> Route<'_> {
        // The metrics are those of the listener, and Prometheus does not come through the proxy.
        let first = &self.mounts[0];
        if path == METRICS {
            let protected = self.mounts.iter().find(|mount| mount.gate.is_some());
            return Route::Console(protected.unwrap_or(first), 0);
        }

        for mount in &self.mounts {
            let prefix = self.prefix(mount);
            match path.strip_prefix(&prefix) {
                Some("") => return redirect(path, &prefix),
                Some(rest) if rest.starts_with('/') => return Route::Console(mount, prefix.len()),
                _ => {}
            }
        }

        if path == "/" || path.strip_suffix('/').unwrap_or(path) == self.base {
            return redirect(path, &self.prefix(first));
        }
        Route::Nothing
    }
}

/// From `path` to the page at `prefix`, which begins with `path`. The page needs the slash at its
/// end to find its files.
fn redirect(path: &str, prefix: &str) -> Route<'static> {
    let folder_length = path.rfind('/').map_or(0, |slash| slash + 1);
    Route::Redirect(format!("{}/", &prefix[folder_length..]))
}

fn parse_base(text: &str) -> Result<&str, String> {
    let is_plain = |segment: &str| {
        let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"-._~".contains(&byte);
        !["", ".", ".."].contains(&segment) && segment.bytes().all(is_allowed)
    };

    let base = text.strip_suffix('/').unwrap_or(text);
    let is_path = base
        .strip_prefix('/')
        .is_some_and(|rest| rest.split('/').all(is_plain));
    if base.is_empty() || is_path {
        return Ok(base);
    }
    Err(format!(
        "milena.console.base.path: `{text}` is not a path such as /kafka, of letters, digits and \
         -._~"
    ))
}

impl Gate for Site {
    fn admit<'a>(
        &'a self,
        peer: SocketAddr,
        head: &'a mut Head,
    ) -> BoxFuture<'a, Result<(), Refusal>> {
        Box::pin(async move {
            let Route::Console(
                Mount {
                    gate: Some(gate), ..
                },
                _,
            ) = self.route(head.uri.path())
            else {
                return Ok(());
            };

            // After a login at the root, a browser would send that password to every cluster. So it
            // is not asked for one. Prometheus sends its password unasked.
            let is_above_clusters = head.uri.path() == METRICS && self.mounts.len() > 1;
            match gate.admit(peer, head).await {
                Err((StatusCode::UNAUTHORIZED, reason)) if is_above_clusters => {
                    Err((StatusCode::FORBIDDEN, reason))
                }
                verdict => verdict,
            }
        })
    }

    fn realm(&self, path: &str) -> Option<&str> {
        // A redirect needs no login, but is as open to host names as the console that it leads to.
        let mount = match self.route(path) {
            Route::Console(mount, _) => mount,
            Route::Redirect(_) | Route::Nothing => &self.mounts[0],
        };

        // In a shared realm, the browser would give one cluster the password for another.
        let gate = mount.gate.as_ref()?;
        mount.name.as_deref().or(gate.realm(path))
    }
}

impl Service for Site {
    fn call(&self, request: Request) -> BoxFuture<'_, Response> {
        Box::pin(async move {
            match self.route(request.uri().path()) {
                Route::Console(mount, prefix_length) => {
                    mount.console.respond(&request, prefix_length).await
                }
                Route::Redirect(address) => {
                    let address =
                        HeaderValue::try_from(address).expect("paths and names are plain");
                    let mut response = response(StatusCode::FOUND, "text/plain", "");
                    response.headers_mut().insert(LOCATION, address);
                    response
                }
                Route::Nothing => self.refusal(
                    StatusCode::NOT_FOUND,
                    "There is no console at this address.",
                ),
            }
        })
    }

    fn refusal(&self, status: StatusCode, message: &str) -> Response {
        service::refusal(status, message)
    }
}
