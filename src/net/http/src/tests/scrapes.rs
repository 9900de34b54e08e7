//! Requests for `/metrics`: who may send them, and what a listener says about itself.

use super::with_server;

const HOST: &str = "Host: localhost\n\n";

#[test]
fn metrics_need_the_login_of_their_listener() {
    with_server("milena.http.users=ann:secret", async |server| {
        assert_eq!(server.status("GET /metrics", HOST).await, 401);
    });
}

#[test]
fn open_metrics_open_nothing_else_and_count_what_was_refused() {
    let settings = "milena.http.users=ann:secret\nmilena.metrics.allow.anonymous=true\n\
                    milena.http.max.requests=7";
    with_server(settings, async |server| {
        for line in ["GET /", "DELETE /metrics", "GET /metrics/../subjects"] {
            assert_eq!(server.status(line, HOST).await, 401, "{line}");
        }

        let metrics = server.raw("GET /metrics", HOST).await;
        for line in [
            r#"milena_http_requests_total{code="401"} 3"#,
            "milena_http_request_seconds_count 3",
            r#"milena_limit_used{limit="milena.http.max.requests"} 1"#,
            r#"milena_limit_max{limit="milena.http.max.requests"} 7"#,
        ] {
            assert!(
                metrics.lines().any(|found| found == line),
                "{line}\n{metrics}"
            );
        }
    });
}
