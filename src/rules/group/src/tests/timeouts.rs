//! Deadlines: what happens when clients fail, are slow, or never come back.

use super::SETTINGS;
use super::joining::TWO_MEMBERS;
use super::story::{story, story_with};
use crate::Settings;

#[test]
fn a_group_whose_members_all_fail_is_empty() {
    story(&format!(
        "{TWO_MEMBERS}
        > 10 s pass
        log: g generation 2 is empty"
    ));
}

/// KAFKA-12890: the group must not wait for ever for a leader that fails between join and sync but
/// sends heartbeats.
#[test]
fn members_that_do_not_sync_in_time_are_removed() {
    story(
        "
        > a joins version=3 rebalance=8
        > b joins version=3 rebalance=8
        > 6 s pass
        a: generation 1, range, leader a of a b
        b: generation 1, range, leader a
        > b syncs
        > 5 s pass
        > a beats
        a: ok
        > 3 s pass
        b: REBALANCE_IN_PROGRESS
        > a beats
        a: UNKNOWN_MEMBER_ID
        > b joins
        b: generation 2, range, leader b of b",
    );
}

/// A client that asks for an id and goes away does not keep the others from their rebalance.
#[test]
fn a_client_that_never_joins_is_forgotten() {
    story(&format!(
        "{TWO_MEMBERS}
        > c joins
        c: MEMBER_ID_REQUIRED
        > a joins
        > b joins
        > 10 s pass
        a: generation 2, range, leader a of a b
        b: generation 2, range, leader a
        > c joins
        c: UNKNOWN_MEMBER_ID"
    ));
}

/// New members cannot send heartbeats, so they have a timeout of their own.
#[test]
fn a_new_member_that_waits_too_long_is_removed() {
    story(
        "
        > a joins version=3 rebalance=1000 session=1000
        > 3 s pass
        a: generation 1, range, leader a of a
        > a syncs a=P0
        a: assigned \"P0\"
        log: g generation 1 a=P0
        > b joins version=3 session=6
        > 299 s pass
        > 1 s pass
        b: UNKNOWN_MEMBER_ID
        > a joins rebalance=1000 session=1000
        a: generation 2, range, leader a of a",
    );
}

/// Clients choose their timeouts, and may choose none.
#[test]
fn a_rebalance_timeout_of_zero_harms_only_its_member() {
    story(
        "
        > a joins version=3 rebalance=0 instance=i1
        > 3 s pass
        a: generation 1, range, leader a of a
        > a beats
        a: ok
        > 1 s pass
        log: g generation 2 is empty
        > a beats
        a: UNKNOWN_MEMBER_ID",
    );
}

#[test]
fn without_an_initial_delay_the_first_member_gets_its_answer_at_once() {
    story_with(
        Settings {
            initial_rebalance_delay: std::time::Duration::ZERO,
            ..SETTINGS
        },
        "
        > a joins version=3
        > 0 s pass
        a: generation 1, range, leader a of a",
    );
}

#[test]
fn after_a_lower_limit_the_last_members_are_refused() {
    story(&format!(
        "{TWO_MEMBERS}
        > the limit is 1
        > another broker takes over
        > b joins
        > a joins
        a: GROUP_MAX_SIZE_REACHED
        b: generation 2, range, leader b of b"
    ));
}
