//! Members join, get an assignment, and leave.

use super::SETTINGS;
use super::story::{story, story_with};
use crate::Settings;

/// A group with the members `a` and `b`, where `a` leads.
pub(super) const TWO_MEMBERS: &str = "
    > a joins
    a: MEMBER_ID_REQUIRED
    > a joins
    > b joins
    b: MEMBER_ID_REQUIRED
    > b joins
    > 10 s pass
    a: generation 1, range, leader a of a b
    b: generation 1, range, leader a
    > b syncs
    > a syncs a=P0 b=P1
    a: assigned \"P0\"
    b: assigned \"P1\"
    log: g generation 1 a=P0 b=P1
";

#[test]
fn two_members_share_the_partitions() {
    story(TWO_MEMBERS);
}

#[test]
fn a_new_member_starts_a_rebalance_that_all_members_join() {
    story(&format!(
        "{TWO_MEMBERS}
        > c joins
        c: MEMBER_ID_REQUIRED
        > c joins
        > a beats
        a: REBALANCE_IN_PROGRESS
        > a joins
        > b joins
        a: generation 2, range, leader a of a b c
        b: generation 2, range, leader a
        c: generation 2, range, leader a
        > a syncs a=P0 b=P1 c=P2
        a: assigned \"P0\"
        log: g generation 2 a=P0 b=P1 c=P2
        > c syncs
        c: assigned \"P2\"
        > b syncs
        b: assigned \"P1\"
        > b beats
        b: ok"
    ));
}

#[test]
fn the_others_share_the_partitions_of_a_member_that_leaves() {
    story(&format!(
        "{TWO_MEMBERS}
        > a leaves
        a: ok
        > b joins
        b: generation 2, range, leader b of b
        > b syncs b=P0P1
        b: assigned \"P0P1\"
        log: g generation 2 b=P0P1
        > b leaves
        b: ok
        log: g generation 3 is empty
        > b leaves
        b: UNKNOWN_MEMBER_ID"
    ));
}

#[test]
fn old_clients_join_without_an_id() {
    story(
        "
        > a joins version=3
        > 3 s pass
        a: generation 1, range, leader a of a
        > a syncs a=P0
        a: assigned \"P0\"
        log: g generation 1 a=P0",
    );
}

/// KIP-134: a group waits for more members, and longer if some come, but not longer than the
/// rebalance timeout.
#[test]
fn an_empty_group_waits_for_more_members() {
    story(
        "
        > a joins version=3 rebalance=8
        > 2 s pass
        > b joins version=3 rebalance=8
        > 2 s pass
        > c joins version=3 rebalance=8
        > 2 s pass
        > d joins version=3 rebalance=8
        > 1 s pass
        > 1 s pass
        a: generation 1, range, leader a of a b c d
        b: generation 1, range, leader a
        c: generation 1, range, leader a
        d: generation 1, range, leader a",
    );
}

#[test]
fn the_protocol_with_the_most_votes_is_selected_among_the_common_ones() {
    story(
        "
        > a joins version=3 protocols=sticky,range,roundrobin
        > b joins version=3 protocols=range,roundrobin
        > c joins version=3 protocols=roundrobin,range
        > 6 s pass
        a: generation 1, range, leader a of a b c
        b: generation 1, range, leader a
        c: generation 1, range, leader a",
    );
}

#[test]
fn members_without_a_common_protocol_are_refused() {
    story(&format!(
        "{TWO_MEMBERS}
        > c joins protocols=sticky
        c: INCONSISTENT_GROUP_PROTOCOL
        > c joins type=connect
        c: INCONSISTENT_GROUP_PROTOCOL
        > a beats
        a: ok
        > b syncs protocol=sticky
        b: INCONSISTENT_GROUP_PROTOCOL
        > b syncs type=connect
        b: INCONSISTENT_GROUP_PROTOCOL
        > b syncs type=consumer protocol=range
        b: assigned \"P1\""
    ));
}

#[test]
fn a_member_that_joins_again_unchanged_gets_the_current_generation() {
    story(&format!(
        "{TWO_MEMBERS}
        > b joins
        b: generation 1, range, leader a
        > b syncs
        b: assigned \"P1\"
        > a beats
        a: ok
        > b joins topics=orders,payments
        > a beats
        a: REBALANCE_IN_PROGRESS"
    ));
}

/// The leader assigns anew when topics have more partitions.
#[test]
fn a_leader_that_joins_again_starts_a_rebalance() {
    story(&format!(
        "{TWO_MEMBERS}
        > a joins
        > b beats
        b: REBALANCE_IN_PROGRESS
        > b joins
        a: generation 2, range, leader a of a b
        b: generation 2, range, leader a"
    ));
}

#[test]
fn a_member_that_missed_the_answer_to_its_join_gets_it_again() {
    story(
        "
        > a joins version=3
        > 3 s pass
        a: generation 1, range, leader a of a
        > a joins
        a: generation 1, range, leader a of a
        > a syncs a=P0
        a: assigned \"P0\"
        log: g generation 1 a=P0",
    );
}

#[test]
fn only_the_last_of_repeated_requests_waits() {
    story(&format!(
        "{TWO_MEMBERS}
        > a joins
        > a joins
        a: REBALANCE_IN_PROGRESS
        > b joins
        a: generation 2, range, leader a of a b
        b: generation 2, range, leader a
        > b syncs
        > b syncs
        b: REBALANCE_IN_PROGRESS
        > a syncs a=P0 b=P1
        a: assigned \"P0\"
        b: assigned \"P1\"
        log: g generation 2 a=P0 b=P1"
    ));
}

#[test]
fn requests_of_another_generation_or_member_are_refused() {
    story(&format!(
        "{TWO_MEMBERS}
        > a beats generation=2
        a: ILLEGAL_GENERATION
        > a syncs generation=0
        a: ILLEGAL_GENERATION
        > stranger beats
        stranger: UNKNOWN_MEMBER_ID
        > stranger syncs
        stranger: UNKNOWN_MEMBER_ID
        > stranger leaves
        stranger: UNKNOWN_MEMBER_ID
        > a beats group=other
        a: UNKNOWN_MEMBER_ID
        > a joins group=other
        a: UNKNOWN_MEMBER_ID"
    ));
}

#[test]
fn a_member_that_joins_before_the_assignment_makes_all_join_again() {
    story(
        "
        > a joins version=3
        > b joins version=3
        > 6 s pass
        a: generation 1, range, leader a of a b
        b: generation 1, range, leader a
        > b syncs
        > c joins version=3
        b: REBALANCE_IN_PROGRESS
        > a syncs a=P0 b=P1
        a: REBALANCE_IN_PROGRESS
        > a joins
        > b joins
        a: generation 2, range, leader a of a b c
        b: generation 2, range, leader a
        c: generation 2, range, leader a",
    );
}

#[test]
fn after_a_failover_members_go_on_in_their_generation() {
    story(&format!(
        "{TWO_MEMBERS}
        > another broker takes over
        > 9 s pass
        > a beats
        a: ok
        > b beats
        b: ok
        > 9 s pass
        > b syncs
        b: assigned \"P1\""
    ));
}

/// Its members were only in the memory of the old coordinator.
#[test]
fn after_a_failover_a_rebalance_begins_again() {
    story(&format!(
        "{TWO_MEMBERS}
        > c joins version=3
        > a joins
        > b joins
        a: generation 2, range, leader a of a b c
        b: generation 2, range, leader a
        c: generation 2, range, leader a
        > another broker takes over
        > a syncs a=P0 b=P1 c=P2
        a: ILLEGAL_GENERATION
        > c beats
        c: UNKNOWN_MEMBER_ID
        > a joins
        > b joins
        a: generation 2, range, leader a of a b
        b: generation 2, range, leader a"
    ));
}

#[test]
fn a_full_group_refuses_new_members() {
    story_with(
        Settings {
            max_size: 2,
            ..SETTINGS
        },
        &format!(
            "{TWO_MEMBERS}
            > c joins version=3
            c: GROUP_MAX_SIZE_REACHED
            > a joins
            > c joins version=3
            > b joins
            b: GROUP_MAX_SIZE_REACHED
            a: generation 2, range, leader a of a c
            c: generation 2, range, leader a"
        ),
    );
}
