//! The names under which a listener answers.

use super::*;
use crate::own_hosts::OwnHosts;

#[test]
fn an_open_loopback_listener_answers_only_to_its_own_names() {
    let settings =
        "milena.http.allowed.hosts=Proxy.test\nmilena.http.allowed.origins=https://ui.test:8443/";
    with_server(settings, async |server| {
        for (host, status) in [
            ("localhost:8083", 200),
            ("LOCALHOST.", 200),
            ("connect.localhost", 200),
            ("127.0.0.1:1", 200),
            ("[::1]:8083", 200),
            ("proxy.test:80", 200),
            ("ui.test", 200),
            ("site.test:8083", 403),
            ("localhost.site.test", 403),
            ("127.0.0.1.site.test", 403),
            ("notlocalhost", 403),
            ("localhost@site.test", 403),
            ("sïte.test", 403),
            ("localhost\nHost: site.test", 403),
        ] {
            for line in ["GET /", "HEAD /", "POST /"] {
                assert_eq!(
                    server.status(line, &format!("Host: {host}\n\n")).await,
                    status,
                    "{line} at {host}"
                );
            }
        }

        assert_eq!(
            server
                .status("GET http://site.test/", "Host: localhost\n\n")
                .await,
            403
        );
    });
}

#[test]
fn a_list_of_names_holds_at_any_address() {
    let at = Endpoint::parse("0.0.0.0:8083").unwrap();
    let answers = |settings: &str, host: &str| {
        let (settings, _) = Settings::from(parse_properties(settings, "test").unwrap()).unwrap();
        let config = HttpConfig::new(&settings).unwrap();
        let (head, ()) = hyper::Request::get("/")
            .header("Host", host)
            .body(())
            .unwrap()
            .into_parts();
        let own = OwnHosts::of_listener(&at, at.host.parse().unwrap(), &config);
        own.is_none_or(|own| own.are_named_by(&head))
    };
    assert!(answers("", "site.test"));
    assert!(answers("milena.http.allowed.hosts=connect", "connect:8083"));
    assert!(!answers("milena.http.allowed.hosts=connect", "site.test"));
}

#[test]
fn the_authority_of_http2_counts_as_the_host() {
    with_server("", async |server| {
        let mut client = server.http2().await;
        for (url, status) in [("http://localhost/", 200), ("http://site.test/", 403)] {
            let request = hyper::Request::get(url).body(EmptyBody::ended()).unwrap();
            assert_eq!(
                client.send_request(request).await.unwrap().status(),
                status,
                "{url}"
            );
        }
    });
}

#[test]
fn a_password_or_a_star_allows_every_name() {
    for settings in ["milena.http.users=ann:pw", "milena.http.allowed.hosts=*"] {
        with_server(settings, async |server| {
            let headers = "Host: site.test\nAuthorization: Basic YW5uOnB3\n\n";
            assert_eq!(server.status("GET /", headers).await, 200, "{settings}");
        });
    }
}
