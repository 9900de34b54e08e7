//! A client of the `metrics://` listener of a node.

use std::collections::BTreeMap;
use std::time::Duration;

use milena_http::{HttpClient, Method};
use milena_runtime::Runtime;

use crate::plan::METRICS_PORT;

/// Prometheus' default for a scrape.
const TIMEOUT: Duration = Duration::from_secs(10);

/// The body of the answer for `path` at `node`. Any other status than 200 is an error.
pub(crate) async fn get(runtime: &Runtime, node: &str, path: &str) -> Result<String, String> {
    let url = format!("http://{node}:{METRICS_PORT}").parse();
    let client = HttpClient::new(runtime, url.expect("it is a URL"), TIMEOUT);

    let response = client.send(Method::GET, path, None).await;
    let response = response.map_err(|error| error.to_string())?;
    let body = String::from_utf8_lossy(response.body()).into_owned();
    if response.status().is_success() {
        Ok(body)
    } else {
        Err(format!("{node} answers {path} with `{}`", body.trim_end()))
    }
}

/// The series in an answer of `/metrics`, by their names with labels.
pub(crate) fn series(text: &str) -> BTreeMap<&str, f64> {
    let mut all = BTreeMap::new();
    for line in text.lines().filter(|line| !line.starts_with('#')) {
        let (name, value) = line.rsplit_once(' ').expect("a series has a value");
        let earlier = all.insert(name, value.parse().expect("a value is a number"));

        // Prometheus would drop the second one, or the whole scrape.
        assert!(earlier.is_none(), "a node reports {name} twice");
    }
    all
}
