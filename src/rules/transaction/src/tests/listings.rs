//! DescribeTransactions and ListTransactions.

use std::time::Duration;

use milena_wire::Str;
use milena_wire::messages::list_transactions_request::ListTransactionsRequest;

use super::{NEW, World};
use crate::Request;

fn list(w: &mut World, request: ListTransactionsRequest) -> String {
    w.ask(Request::ListTransactions(request))
}

fn with_pattern(pattern: &str) -> ListTransactionsRequest {
    ListTransactionsRequest {
        transactional_id_pattern: Some(Str::copy_from(pattern)),
        ..Default::default()
    }
}

#[test]
fn filters_select_transactional_ids() {
    let mut w = World::new(2);
    for id in ["pay-1", "pay-2", "ship-1"] {
        w.init(id, NEW);
    }

    w.add(5, "pay-1", (100, 0), &[0]);
    w.pass(Duration::from_secs(10));
    w.add(5, "ship-1", (102, 0), &[0]);
    let names = |names: &[&'static str]| names.iter().map(|name| Str::from_static(name)).collect();
    let all = ListTransactionsRequest::default();
    assert_eq!(list(&mut w, all.clone()), "pay-1, pay-2, ship-1");

    let state_filters = names(&["Ongoing", "Dead", "nonsense"]);
    let ongoing = ListTransactionsRequest {
        state_filters,
        ..all.clone()
    };
    assert_eq!(
        list(&mut w, ongoing.clone()),
        "pay-1, ship-1, unknown nonsense"
    );

    let old = ListTransactionsRequest {
        duration_filter: 9_999,
        state_filters: names(&["Ongoing"]),
        ..all.clone()
    };
    assert_eq!(list(&mut w, old.clone()), "pay-1");

    assert_eq!(
        list(
            &mut w,
            ListTransactionsRequest {
                duration_filter: 10_000,
                ..old
            }
        ),
        ""
    );

    let one = ListTransactionsRequest {
        producer_id_filters: vec![101, 7],
        ..all
    };
    assert_eq!(list(&mut w, one), "pay-2");
}

#[test]
fn a_pattern_must_match_the_whole_id() {
    let mut w = World::new(2);
    w.init("pay-1", NEW);
    w.init("é1", NEW);

    for (pattern, expected) in [
        ("", "pay-1, é1"),
        ("pay", ""),
        ("pay-.*", "pay-1"),
        ("(?i)PAY-1", "pay-1"),
        ("x|pay-1", "pay-1"),
        ("\\pL1", "é1"),
        ("(?i)\\p{Any}1", "INVALID_REGULAR_EXPRESSION"),
        ("(?iu)é1", "INVALID_REGULAR_EXPRESSION"),
        ("[", "INVALID_REGULAR_EXPRESSION"),
        (")(", "INVALID_REGULAR_EXPRESSION"),
        ("(((a{999}){999}){999})", "INVALID_REGULAR_EXPRESSION"),
    ] {
        assert_eq!(list(&mut w, with_pattern(pattern)), expected, "{pattern}");
    }
}

#[test]
fn unknown_ids_are_reported() {
    let mut w = World::new(2);
    assert_eq!(w.describe(""), "INVALID_REQUEST");
    assert_eq!(w.describe("a"), "TRANSACTIONAL_ID_NOT_FOUND");
}
