//! InitProducerId.

use milena_wire::messages::init_producer_id_request::InitProducerIdRequest;

use super::{NEW, SETTINGS, World, init_request};
use crate::Settings;

const LAST_EPOCH: i16 = i16::MAX - 1;

#[test]
fn the_first_producer_gets_a_new_id_and_later_ones_the_next_epoch() {
    let mut w = World::new(2);
    assert_eq!(w.init("a", NEW), "100/0");
    assert_eq!(w.init("a", NEW), "100/1");
    assert_eq!(
        w.init("b", NEW),
        "101/0",
        "the id that the second request brought was not needed"
    );
    assert_eq!(w.describe("a"), "Empty 100/1");
}

#[test]
fn a_producer_goes_on_with_its_id_and_epoch() {
    let mut w = World::new(2);
    w.init("a", NEW);
    assert_eq!(w.init("a", (100, 0)), "100/1");
    assert_eq!(w.init("a", (100, 0)), "100/1", "sent again without a reply");
    w.fail_over();
    assert_eq!(
        w.init("a", (100, 0)),
        "100/1",
        "sent again to the next coordinator"
    );
    assert_eq!(w.init("a", (999, 1)), "PRODUCER_FENCED");

    assert_eq!(w.init("a", NEW), "100/2", "another producer takes over");
    assert_eq!(w.init("a", (100, 1)), "PRODUCER_FENCED");
    let old = InitProducerIdRequest {
        transaction_timeout_ms: 1,
        ..init_request("a", (100, 1))
    };
    assert_eq!(
        w.init_with(3, old),
        "INVALID_PRODUCER_EPOCH",
        "version 3 has no other code"
    );
}

#[test]
fn an_expired_id_starts_again() {
    let mut w = World::new(2);
    assert_eq!(w.init("a", (55, 3)), "100/0");
}

#[test]
fn invalid_requests_are_refused() {
    let mut w = World::new(2);
    assert_eq!(w.init("", NEW), "INVALID_REQUEST");
    assert_eq!(w.init(&"x".repeat(40_000), NEW), "INVALID_REQUEST");
    assert_eq!(w.init("a", (5, -1)), "INVALID_REQUEST");
    assert_eq!(w.init("a", (-1, 5)), "INVALID_REQUEST");

    for transaction_timeout_ms in [0, -1, 900_001] {
        let request = InitProducerIdRequest {
            transaction_timeout_ms,
            ..init_request("a", NEW)
        };
        assert_eq!(w.init_with(5, request), "INVALID_TRANSACTION_TIMEOUT");
    }

    assert!(w.log.is_empty());
}

#[test]
fn two_phase_commit_must_be_allowed() {
    let request = InitProducerIdRequest {
        enable2_pc: true,
        ..init_request("a", NEW)
    };
    let keep = InitProducerIdRequest {
        keep_prepared_txn: true,
        ..init_request("a", NEW)
    };
    let mut w = World::new(2);
    assert_eq!(
        w.init_with(6, request.clone()),
        "TRANSACTIONAL_ID_AUTHORIZATION_FAILED"
    );
    assert_eq!(w.init_with(6, keep), "UNSUPPORTED_VERSION");

    let mut w = World::with(Settings {
        allows_two_phase_commit: true,
        ..SETTINGS
    });
    assert_eq!(w.init_with(6, request), "100/0");
    w.add(5, "a", (100, 0), &[0]);
    w.pass(SETTINGS.id_expiration * 10);
    assert_eq!(
        w.describe("a"),
        "Ongoing 100/0 t[0]",
        "such a transaction has no timeout"
    );
}

#[test]
fn a_new_producer_waits_until_the_open_transaction_is_aborted() {
    for (version, epochs) in [(1, ["100/1", "100/2"]), (2, ["100/1", "100/2"])] {
        let mut w = World::new(version);
        w.init("a", NEW);
        w.add(3, "a", (100, 0), &[0, 1]);
        assert_eq!(w.init("a", NEW), "waits");
        assert_eq!(
            w.describe("a"),
            format!("PrepareAbort {} t[0, 1]", epochs[0])
        );
        assert_eq!(w.add(3, "a", (100, 0), &[2]), "waits");
        w.write_markers();
        assert_eq!(w.describe("a"), format!("Empty {}", epochs[1]));

        let replies: Vec<String> = (0..w.replies.len() as u64)
            .map(|token| w.reply(token))
            .collect();
        assert!(replies.contains(&epochs[1].to_owned()), "{replies:?}");
        assert!(
            replies.contains(&"PRODUCER_FENCED".to_owned()),
            "{replies:?}"
        );
    }
}

#[test]
fn a_fenced_producer_cannot_abort_the_transaction_of_its_successor() {
    let mut w = World::new(2);
    w.init("a", NEW);
    assert_eq!(w.init("a", (100, 0)), "100/1");
    w.add(5, "a", (100, 1), &[0]);
    // the first request arrives again
    assert_eq!(w.init("a", (100, 0)), "PRODUCER_FENCED");
    assert_eq!(w.describe("a"), "Ongoing 100/1 t[0]");
}

#[test]
fn a_producer_gets_a_new_id_when_its_epochs_are_exhausted() {
    let mut w = World::new(2);
    w.init("a", NEW);
    for epoch in 0..LAST_EPOCH {
        assert_eq!(w.init("a", (100, epoch)), format!("100/{}", epoch + 1));
    }

    assert_eq!(
        w.init("a", (100, LAST_EPOCH - 1)),
        format!("100/{LAST_EPOCH}"),
        "sent again"
    );

    let rotated = w.init("a", (100, LAST_EPOCH));
    assert!(rotated.ends_with("/0") && rotated != "100/0", "{rotated}");
    w.fail_over();
    assert_eq!(
        w.init("a", (100, LAST_EPOCH)),
        rotated,
        "sent again to the next coordinator"
    );
    assert_eq!(w.init("a", (100, LAST_EPOCH - 1)), "PRODUCER_FENCED");
}
