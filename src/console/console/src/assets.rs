//! The files that the browser gets. They are part of the binary.

use milena_http::{Response, StatusCode, response};

macro_rules! assets {
    ($($name:literal),* $(,)?) => {
        &[$(($name, include_str!(concat!("../assets/", $name)))),*]
    };
}

const ASSETS: &[(&str, &str)] = assets![
    "access.js",
    "acls.js",
    "api.js",
    "app.js",
    "base.css",
    "changes.js",
    "checkup.js",
    "cluster.js",
    "connectors.js",
    "copies.js",
    "deletions.js",
    "dom.js",
    "explain.js",
    "format.js",
    "groups.js",
    "healing.js",
    "icon.svg",
    "index.html",
    "json.js",
    "keys.js",
    "layout.js",
    "list.js",
    "offsets.js",
    "page.js",
    "parts.css",
    "plot.js",
    "position.js",
    "record.js",
    "record-decoders.js",
    "record-send.js",
    "records.css",
    "records.js",
    "schemas.js",
    "settings.js",
    "sql.js",
    "table.js",
    "topic.js",
    "topics.js",
    "transactions.js",
];

/// The file `name`, if there is one.
pub fn get(name: &str) -> Option<Response> {
    let (_, content) = ASSETS.iter().find(|(known, _)| *known == name)?;
    let media_type = match name.rsplit_once('.')?.1 {
        "html" => "text/html; charset=utf-8",
        "css" => "text/css; charset=utf-8",
        "js" => "text/javascript; charset=utf-8",
        "svg" => "image/svg+xml",
        _ => "application/octet-stream",
    };
    Some(response(StatusCode::OK, media_type, *content))
}
