//! Static members (KIP-345) restart without a rebalance.

use super::SETTINGS;
use super::story::{story, story_with};
use crate::Settings;

/// A group with the static members `a` and `b`, where `a` leads.
const STATIC_MEMBERS: &str = "
    > a joins instance=i1
    > b joins instance=i2
    > 6 s pass
    a: generation 1, range, leader a of a b
    b: generation 1, range, leader a
    > b syncs
    > a syncs a=P0 b=P1
    a: assigned \"P0\"
    b: assigned \"P1\"
    log: g generation 1 a=P0 b=P1
";

#[test]
fn a_static_member_that_restarts_keeps_its_assignment() {
    story(&format!(
        "{STATIC_MEMBERS}
        > b restarts
        > b joins
        b: generation 1, range, leader a
        log: g generation 1 a=P0 b#2=P1
        > b syncs
        b: assigned \"P1\"
        > a beats
        a: ok"
    ));
}

/// KIP-814: the leader learns that it must not assign again.
#[test]
fn a_leader_that_restarts_skips_the_assignment() {
    story(&format!(
        "{STATIC_MEMBERS}
        > a restarts
        > a joins
        a: generation 1, range, leader a#2 of a#2 b, skip the assignment
        log: g generation 1 a#2=P0 b=P1
        > a syncs
        a: assigned \"P0\"
        > a restarts
        > a joins version=8
        a: generation 1, range, leader a#2
        log: g generation 1 a#3=P0 b=P1"
    ));
}

#[test]
fn the_predecessor_of_a_static_member_is_fenced() {
    story(&format!(
        "{STATIC_MEMBERS}
        > c joins instance=i2
        c: generation 1, range, leader a
        log: g generation 1 a=P0 c=P1
        > b beats
        b: FENCED_INSTANCE_ID
        > b syncs
        b: FENCED_INSTANCE_ID
        > b joins
        b: FENCED_INSTANCE_ID
        > b commits orders-0=1
        b: FENCED_INSTANCE_ID
        > b leaves
        b: FENCED_INSTANCE_ID
        > c beats
        c: ok"
    ));
}

#[test]
fn waiting_requests_of_a_predecessor_are_fenced() {
    story(&format!(
        "{STATIC_MEMBERS}
        > a joins
        > b joins protocols=range
        a: generation 2, range, leader a of a b
        b: generation 2, range, leader a
        > b syncs
        > c joins instance=i2
        b: FENCED_INSTANCE_ID
        > d joins instance=i2
        c: FENCED_INSTANCE_ID
        > a joins
        a: generation 3, range, leader a of a d
        d: generation 3, range, leader a"
    ));
}

#[test]
fn a_static_member_that_changes_the_selected_protocol_starts_a_rebalance() {
    story(
        "
        > a joins instance=i1 protocols=range,sticky
        > 3 s pass
        a: generation 1, range, leader a of a
        > a syncs a=P0
        a: assigned \"P0\"
        log: g generation 1 a=P0
        > a restarts
        > a joins protocols=sticky,range
        a: generation 2, sticky, leader a#2 of a#2",
    );
}

/// It comes back soon, so its partitions wait for it. But not for ever.
#[test]
fn a_static_member_may_miss_a_rebalance() {
    story(&format!(
        "{STATIC_MEMBERS}
        > b joins topics=orders,payments
        > b beats
        b: REBALANCE_IN_PROGRESS
        > 9 s pass
        > a beats
        a: REBALANCE_IN_PROGRESS
        > 9 s pass
        > a beats
        a: REBALANCE_IN_PROGRESS
        > 9 s pass
        > a beats
        a: REBALANCE_IN_PROGRESS
        > 11 s pass
        b: generation 2, range, leader b of b"
    ));
}

/// The group waits for one of them, or until their sessions end.
#[test]
fn a_group_of_absent_static_members_waits() {
    story(
        "
        > a joins instance=i1 session=100 rebalance=20
        > 3 s pass
        a: generation 1, range, leader a of a
        > a syncs a=P0
        a: assigned \"P0\"
        log: g generation 1 a=P0
        > b joins rebalance=20
        b: MEMBER_ID_REQUIRED
        > b joins rebalance=20
        > b leaves
        b: UNKNOWN_MEMBER_ID
        b: ok
        > 50 s pass
        > a restarts
        > a joins
        a: generation 2, range, leader a#2 of a#2",
    );
}

#[test]
fn an_administrator_removes_static_members() {
    story(&format!(
        "{STATIC_MEMBERS}
        > admin leaves
        admin: UNKNOWN_MEMBER_ID
        > b restarts
        > b leaves
        b: ok
        > a joins
        a: generation 2, range, leader a of a"
    ));
}

#[test]
fn a_static_member_restarts_in_a_full_group() {
    story_with(
        Settings {
            max_size: 2,
            ..SETTINGS
        },
        &format!(
            "{STATIC_MEMBERS}
            > c joins instance=i3
            c: GROUP_MAX_SIZE_REACHED
            > b restarts
            > b joins
            b: generation 1, range, leader a
            log: g generation 1 a=P0 b#2=P1"
        ),
    );
}

#[test]
fn static_members_survive_a_failover() {
    story(&format!(
        "{STATIC_MEMBERS}
        > another broker takes over
        > b restarts
        > b joins
        b: generation 1, range, leader a
        log: g generation 1 a=P0 b#2=P1"
    ));
}
