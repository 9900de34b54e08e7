//! The API of the console with the real binary. The tests of its pages need a browser, and are part
//! of `cargo xtask qualify`.

mod records;
mod secured;
mod sql;

use std::path::Path;

use milena_config::HttpUser;
use milena_http::Credentials;
use serde_json::{Value, json};

use crate::security::run;
use crate::support::{ANY_PORT, Scratch, Server, Starting, http, milena};

const ALLOW_CHANGES: &str = "--set=milena.console.allow.changes=true";

/// Sends requests as the console's pages do.
struct Browser {
    address: String,
    /// Each ends with a line break.
    headers: String,
}

impl Browser {
    fn of(server: &mut Server) -> Browser {
        let line = server.wait_for("console at ");
        Browser {
            address: line.split_once("http://").unwrap().1.to_owned(),
            headers: String::new(),
        }
    }

    fn with(&self, header: &str) -> Browser {
        Browser {
            address: self.address.clone(),
            headers: format!("{header}\r\n"),
        }
    }

    fn as_user(&self, name: &str) -> Browser {
        let credentials = Credentials::Password(HttpUser {
            name: name.to_owned(),
            password: format!("{name}-pw"),
        });
        self.with(&format!("Authorization: {}", credentials.header()))
    }

    /// The status and the body of the response.
    fn send(&self, method: &str, target: &str, body: &str) -> (u16, String) {
        let headers = format!("{}Content-Type: application/json\r\n", self.headers);
        http::send(&self.address, &format!("{method} {target}"), &headers, body).unwrap()
    }

    /// The JSON of a response, or the status of an error.
    fn call(&self, method: &str, route: &str, body: &str) -> Result<Value, u16> {
        let (status, body) = self.send(method, &format!("/api/{route}"), body);
        let json: Value = serde_json::from_str(&body).unwrap();
        if status == 200 {
            return Ok(json);
        }

        assert!(json["error"].is_string(), "{body}");
        Err(status)
    }

    fn get(&self, route: &str) -> Result<Value, u16> {
        self.call("GET", route, "")
    }

    fn preview(&self, kind: &str, body: &Value) -> Result<Value, u16> {
        self.call("POST", &format!("changes/{kind}"), &body.to_string())
    }

    fn apply(&self, kind: &str, body: &Value) -> Result<Value, u16> {
        self.preview(&format!("{kind}?apply=true"), body)
    }

    fn names(&self, route: &str) -> Vec<String> {
        let page = self.get(route).unwrap();
        let items = page["items"].as_array().unwrap().iter();
        items
            .map(|item| item["name"].as_str().unwrap().to_owned())
            .collect()
    }
}

/// A node with its own console, which allows changes.
fn start(data: &Scratch) -> (Server, Browser) {
    let settings = [
        "--set=http.listeners=console://127.0.0.1:0",
        "--set=group.initial.rebalance.delay.ms=0",
        "--set=offsets.topic.num.partitions=1",
        ALLOW_CHANGES,
    ];
    let mut server = Server::start(data.path(), ANY_PORT, &settings);
    let browser = Browser::of(&mut server);
    (server, browser)
}

fn command(server: &Server, line: &str, input: &str) -> String {
    let mut command = milena(&["-b", &server.address]);
    run(command.args(line.split(' ')), Path::new("."), input).unwrap()
}

#[test]
fn a_preview_changes_nothing_and_the_change_does_what_it_said() {
    let data = Scratch::new("console-changes");
    let (server, browser) = start(&data);

    let create = json!({ "name": "orders", "partitions": 1 });
    let preview = browser.preview("create-topic", &create).unwrap();
    assert_eq!(browser.get("topic?name=orders"), Err(404));
    let applied = browser.apply("create-topic", &create).unwrap();
    assert_eq!(preview["rows"], applied["rows"]);
    assert_eq!(browser.preview("create-topic", &create), Err(400));

    let retention = || {
        let topic = browser.get("topic?name=orders").unwrap();
        let mut settings = topic["settings"].as_array().unwrap().iter();
        let found = settings.find(|setting| setting["name"] == "retention.ms");
        found.unwrap()["value"].clone()
    };
    let settings = json!({ "retention.ms": "99999" });
    let alter = |count: i32| json!({ "name": "orders", "partitions": count, "settings": settings });
    browser.preview("alter-topic", &alter(2)).unwrap();
    assert_eq!(browser.apply("alter-topic", &alter(0)), Err(400));
    assert_eq!(retention(), "604800000");
    browser.apply("alter-topic", &alter(2)).unwrap();
    assert_eq!(retention(), "99999");

    let record = json!({ "name": "orders", "partition": 1, "value": "first" });
    browser.preview("produce", &record).unwrap();
    browser.apply("produce", &record).unwrap();
    let consume = "consume orders --group readers --from beginning --exit";
    assert_eq!(command(&server, consume, ""), "first\n");

    let reset = json!({ "name": "readers", "to": "oldest" });
    browser.preview("reset-group", &reset).unwrap();
    assert_eq!(browser.get("group?name=readers").unwrap()["lag"], 0);
    browser.apply("reset-group", &reset).unwrap();
    assert_eq!(browser.get("group?name=readers").unwrap()["lag"], 1);
}

#[test]
fn it_is_read_only_unless_allowed_and_closed_to_other_sites() {
    let data = Scratch::new("console-guards");
    let (server, own) = start(&data);
    let create = json!({ "name": "orders" });

    let mut beside = milena(&["console", "-b", &server.address, "--listen=127.0.0.1:0"]);
    let mut beside = Starting::of(&mut beside).started();
    let read_only = Browser::of(&mut beside);
    assert_eq!(read_only.send("GET", "/", "").0, 200);
    assert_eq!(read_only.apply("create-topic", &create), Err(403));
    let drop = json!({ "statement": "SHOW STREAMS; DROP STREAM s;" }).to_string();
    assert_eq!(read_only.call("POST", "sql", &drop), Err(403));

    let other_site = own.with("Origin: http://other.test");
    assert_eq!(other_site.apply("create-topic", &create), Err(403));
    for header in ["Sec-Fetch-Site: cross-site", "Host: other.test"] {
        assert_eq!(own.with(header).get("topics"), Err(403), "{header}");
    }
    assert!(read_only.names("topics").is_empty());

    for route in [
        "topic?name=a/b",
        "topics?limit=1001",
        "records?name=a&cursor=x",
        "group",
    ] {
        assert_eq!(own.get(route), Err(400), "{route}");
    }
}
