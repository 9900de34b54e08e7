//! Tests which permissions a call needs, and which grants allow it.

use milena_access::Operation::{Describe, Read, Write};
use milena_access::{Grants, Need, SubjectUse};
use milena_types::TopicName;

#[test]
fn subjects_follow_their_topic_in_every_context() {
    for (usage, subject, expected) in [
        (SubjectUse::Read, "orders-value", "Describe on topic orders"),
        (
            SubjectUse::Register,
            ":.eu:orders-key",
            "Write or Alter on topic orders",
        ),
        (
            SubjectUse::Delete,
            "a-key-value",
            "Delete or Alter on topic a-key",
        ),
        (
            SubjectUse::Register,
            "com.shop.Order",
            "Alter on the cluster",
        ),
        (
            SubjectUse::Configure,
            ":.orders-value",
            "Alter on the cluster",
        ),
        (
            SubjectUse::Configure,
            ":.orders-value:",
            "Alter on the cluster",
        ),
        (
            SubjectUse::Read,
            "no topic-value",
            "Describe on the cluster",
        ),
        (SubjectUse::Read, "-value", "Describe on the cluster"),
    ] {
        assert_eq!(
            Need::subject(usage, subject).to_string(),
            expected,
            "{subject}"
        );
    }
}

#[test]
fn only_a_known_bit_grants_an_operation() {
    let orders = TopicName::new("orders").unwrap();
    let mut grants = Grants::default();
    let read = Need::topic(Read, &orders);
    let write = Need::topic(Write, &orders);
    assert!(!grants.knows(&read) && !grants.allows(&read));
    grants.learn(Some(orders), 1 << 3 | 1 << 8);
    grants.learn(None, i32::MIN);
    assert!(grants.allows(&read) && !grants.allows(&write) && grants.knows(&write));
    assert!(!grants.allows(&Need::cluster(Describe)) && Grants::UNLIMITED.allows(&write));
}
