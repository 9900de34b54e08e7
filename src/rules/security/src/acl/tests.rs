//! The decisions in examples, and the index against a plain scan of all ACLs.

use std::collections::BTreeMap;
use std::net::IpAddr;

use milena_types::{ErrorCode, Instant, Uuid};
use milena_wire::ApiKey;
use proptest::prelude::*;
use proptest::sample::select;

use super::Operation::*;
use super::PatternType::{Literal, Prefixed};
use super::Permission::{Allow, Deny};
use super::ResourceType::{Group, Topic};
use super::*;
use crate::Principal;

fn id(number: usize) -> Uuid {
    Uuid((number as u128 + 1).to_be_bytes())
}

/// An ACL for `User:ann` from every host. A name that ends in `…` is a prefix.
fn acl(permission: Permission, operation: Operation, name: &str) -> AclBinding {
    let pattern_type = if name.ends_with('…') {
        Prefixed
    } else {
        Literal
    };

    let name = name.trim_end_matches('…').into();
    let principal = "User:ann".into();
    let host = "*".into();
    AclBinding {
        resource_type: Topic,
        name,
        pattern_type,
        principal,
        host,
        operation,
        permission,
    }
}

fn access(authorizer: &Authorizer, principal: &str, address: &str, list: &[AclBinding]) -> Access {
    let mut acls = Acls::new();
    list.iter()
        .enumerate()
        .for_each(|(number, acl)| acls.insert(id(number), acl.clone()));

    let principal = principal.parse().unwrap();
    let address = address.parse().unwrap();
    Access::new(
        authorizer,
        &acls,
        Caller {
            principal,
            address,
            api: ApiKey::Fetch,
        },
        Instant(0),
    )
}

fn ann(list: &[AclBinding]) -> Access {
    access(&Authorizer::new([], false), "User:ann", "10.0.0.1", list)
}

#[test]
fn dead_letters_leak_to_a_user_who_can_redirect_them_but_may_not_read_their_source() {
    let route = DeadLetterRoute {
        group: "workers",
        source: "jobs",
        target: "dlq.jobs",
    };
    let leak = |allows_without_acls: bool, list: &[&AclBinding]| {
        let mut acls = Acls::new();
        for (number, &binding) in list.iter().enumerate() {
            acls.insert(id(number), binding.clone());
        }
        route.leaks_to(&Authorizer::new([], allows_without_acls), &acls)
    };

    let alters = AclBinding {
        resource_type: Group,
        host: "10.0.0.0/8".into(),
        ..acl(Allow, AlterConfigs, "work…")
    };
    let reads_letters = acl(Allow, Read, "dlq.…");
    let reads_jobs = acl(Allow, Read, "jobs");
    let ann = Some(Principal::user("ann"));

    assert_eq!(leak(false, &[&alters, &reads_letters]), ann);
    assert_eq!(leak(false, &[&alters, &reads_letters, &reads_jobs]), None);
    assert_eq!(leak(false, &[&alters]), None);
    assert_eq!(leak(false, &[&reads_letters]), None);

    assert_eq!(leak(true, &[]), None);
    assert_eq!(leak(true, &[&reads_jobs]), Some(Principal::user("*")));
}

#[test]
fn a_deny_wins_and_implies_nothing() {
    let access = ann(&[acl(Allow, All, "*"), acl(Deny, Read, "pay…")]);
    assert_eq!(
        access.check(Read, Topic, "payments"),
        Err(ErrorCode::TopicAuthorizationFailed)
    );
    assert_eq!(
        access.check(Read, Group, "orders"),
        Err(ErrorCode::GroupAuthorizationFailed)
    );
    assert!(access.allows(Describe, Topic, "payments") && access.allows(Read, Topic, "pa"));
}

#[test]
fn authorized_operations_include_the_implied_ones() {
    let access = ann(&[
        acl(Allow, Write, "a"),
        acl(Allow, AlterConfigs, "b"),
        acl(Allow, Create, "c"),
    ]);
    let operations = ["a", "b", "c", "d"].map(|name| access.authorized_operations(Topic, name));
    assert_eq!(operations, [1 << 4 | 1 << 8, 1 << 10 | 1 << 11, 1 << 5, 0]);
    assert_eq!(Access::OPEN.authorized_operations(Topic, "a"), 3576);
    assert_eq!(
        Access::OPEN.authorized_operations(ResourceType::Cluster, CLUSTER_NAME),
        8096
    );
}

#[test]
fn super_users_and_resources_without_acls() {
    let authorizer = Authorizer::new(["User:root".to_owned()], true);
    let list = [
        AclBinding {
            principal: WILDCARD_PRINCIPAL.into(),
            ..acl(Deny, All, "a")
        },
        acl(Allow, Write, "b"),
    ];

    let readable = |principal| {
        let access = access(&authorizer, principal, "10.0.0.1", &list);
        ["a", "b", "c"].map(|name| access.allows(Read, Topic, name))
    };
    assert_eq!(readable("User:root"), [true; 3]);
    assert_eq!(readable("Service:registry"), [true; 3]);
    for other in ["User:bob", "Group:root", "User:Service:registry"] {
        assert_eq!(readable(other), [false, false, true], "{other}");
    }
}

#[test]
fn hosts_are_addresses_as_java_prints_them_or_ranges() {
    for (host, address, expected) in [
        ("10.0.0.1", "10.0.0.1", true),
        ("10.0.0.1", "::ffff:10.0.0.1", true),
        ("10.0.0.1", "10.0.0.10", false),
        ("0:0:0:0:0:0:0:1", "::1", true),
        ("::1", "::1", false),
        ("localhost", "127.0.0.1", false),
        ("10.0.0.0/8", "10.255.255.255", true),
        ("10.0.0.9/31", "10.0.0.8", true),
        ("10.0.0.9/32", "10.0.0.8", false),
        ("10.0.0.0/8", "11.0.0.0", false),
        ("0.0.0.0/0", "200.1.1.1", true),
        ("0.0.0.0/0", "::1", false),
        ("2001:db8::/32", "2001:db8:ffff::1", true),
        ("2001:db8::/33", "2001:db8:ffff::1", false),
        ("10.0.0.0/33", "10.0.0.0", false),
        ("10.0.0.0/", "10.0.0.0", false),
    ] {
        let list = [AclBinding {
            host: host.into(),
            ..acl(Allow, Read, "a")
        }];
        let access = access(&Authorizer::new([], false), "User:ann", address, &list);
        assert_eq!(
            access.allows(Read, Topic, "a"),
            expected,
            "{address} in {host}"
        );
    }
}

#[test]
fn an_idempotent_producer_needs_one_topic_that_is_not_denied() {
    let writes = |list: &[AclBinding]| ann(list).allows_any(Write, Topic);
    assert!(writes(&[
        acl(Allow, Write, "ab…"),
        acl(Deny, Write, "abc…"),
        acl(Deny, Write, "ab")
    ]));
    assert!(!writes(&[acl(Allow, Write, "ab…"), acl(Deny, All, "a…")]));
    assert!(!writes(&[acl(Allow, Write, "ab"), acl(Deny, Write, "*")]));
    assert!(!writes(&[acl(Allow, Read, "ab")]));
}

#[test]
fn unknown_codes_are_kept_and_allow_nothing() {
    let record = AclBinding {
        operation: Operation::from_code(99),
        ..acl(Allow, Read, "a")
    }
    .to_record(id(0));
    assert_eq!(record.operation, 99);

    let list = [AclBinding::from_record(&record)];
    assert_eq!(list[0].to_record(id(0)), record);
    assert!(
        !access(&Authorizer::new([], true), "User:ann", "10.0.0.1", &list).allows(Read, Topic, "a")
    );
}

#[test]
fn a_clone_does_not_see_later_changes() {
    let mut acls = Acls::new();
    (0..5_000).for_each(|number| acls.insert(id(number), acl(Allow, Read, &format!("t{number}…"))));
    let before = acls.clone();
    assert!(acls.remove(id(4)) && !acls.remove(id(4)));

    let authorizer = Authorizer::new([], false);
    let ann = Principal::user("ann");
    let reads = |acls| {
        authorizer.allows(
            acls,
            (&ann, IpAddr::from([10, 0, 0, 1])),
            Read,
            Topic,
            "t4x",
        )
    };
    assert_eq!((reads(&before), reads(&acls)), (true, false));
    assert_ne!(before.fingerprint(), acls.fingerprint());
}

#[test]
fn an_audit_line_is_one_short_line() {
    let principal = Principal::user("a\nb\" x");
    let address = IpAddr::from([10, 0, 0, 1]);
    let line = |action: &str| {
        audit::line(
            "denied",
            "Fetch",
            (&principal, address),
            3,
            format_args!("{action}"),
        )
    };

    assert_eq!(
        line("Read\r\n\u{1b}[0m\u{2028}"),
        r#"denied api=Fetch host=10.0.0.1 suppressed=3 principal="User:a\nb\" x": Read\r\n\u{1b}[0m\u{2028}"#
    );
    assert!(line(&"x".repeat(100_000)).len() < 1200);
}

#[test]
fn denials_are_limited_and_counted() {
    let limit = DenialLimit::default();
    let ann = Principal::user("ann");
    let bob = Principal::user("bob");
    let at = |seconds: u64| Instant(seconds * 1_000_000_000);
    assert_eq!(
        (0..100).filter_map(|_| limit.admit(&ann, at(5))).count(),
        20
    );
    assert_eq!(limit.admit(&bob, at(5)), Some(80));
    assert_eq!(limit.admit(&ann, at(5)), None);
    assert_eq!(limit.admit(&ann, at(6)), Some(1));
}

const PRINCIPALS: [&str; 4] = ["User:ann", "User:an", "User:*", "Group:ann"];

fn name() -> impl Strategy<Value = String> {
    // é and è share their first byte
    "[abéè*]{0,3}"
}

fn any_acl() -> impl Strategy<Value = AclBinding> {
    let pattern = (
        select(&[Topic, Topic, Group][..]),
        name(),
        select(&[Literal, Prefixed, PatternType::Unknown(9)][..]),
    );
    let sender = (
        select(&PRINCIPALS[..]),
        select(&["*", "*", "10.0.0.1", "10.0.0.2", "10.0.0.0/30"][..]),
    );
    let verdict = (
        select(&[All, Read, Write, Describe][..]),
        select(&[Allow, Allow, Deny][..]),
    );

    (pattern, sender, verdict).prop_map(
        |((resource_type, name, pattern_type), (principal, host), (operation, permission))| {
            let principal = principal.to_owned();
            let host = host.to_owned();
            AclBinding {
                resource_type,
                name,
                pattern_type,
                principal,
                host,
                operation,
                permission,
            }
        },
    )
}

fn any_filter() -> impl Strategy<Value = AclFilter> {
    let types = (
        select(&[Topic, ResourceType::Any][..]),
        select(PatternType::KNOWN),
    );
    let texts = (
        prop::option::of(name()),
        prop::option::of(select(&PRINCIPALS[..]).prop_map(str::to_owned)),
    );

    (types, texts).prop_map(
        |((resource_type, pattern_type), (name, principal))| AclFilter {
            resource_type,
            pattern_type,
            name,
            principal,
            ..AclFilter::ANY
        },
    )
}

/// The ACLs on topics for `User:ann` at 10.0.0.1.
fn of_ann<'a>(all: &[&'a AclBinding]) -> Vec<&'a AclBinding> {
    let is_ann = |acl: &AclBinding| {
        matches!(&*acl.principal, "User:ann" | "User:*") && acl.host != "10.0.0.2"
    };
    all.iter()
        .copied()
        .filter(|acl| acl.resource_type == Topic && is_ann(acl))
        .collect()
}

fn scan(all: &[&AclBinding], is_open: bool, operation: Operation, name: &str) -> bool {
    let says = |permission, implied| {
        let is_about =
            |acl: &AclBinding| implied || acl.operation == All || acl.operation == operation;
        of_ann(all)
            .iter()
            .any(|acl| acl.permission == permission && acl.applies_to(name) && is_about(acl))
    };

    let has_acls = all
        .iter()
        .any(|acl| acl.resource_type == Topic && acl.applies_to(name));
    !says(Deny, false) && (says(Allow, operation == Describe) || (is_open && !has_acls))
}

fn scan_for_any_write(all: &[&AclBinding], is_open: bool) -> bool {
    let writes = |permission| {
        let is_write = move |acl: &&AclBinding| {
            acl.permission == permission && matches!(acl.operation, All | Write)
        };
        of_ann(all)
            .into_iter()
            .filter(is_write)
            .filter(|acl| !acl.pattern_type.is_unknown())
    };

    let is_wildcard = |acl: &AclBinding| acl.pattern_type == Literal && acl.name == "*";
    let covers = |deny: &AclBinding, allow: &AclBinding| match deny.pattern_type {
        Literal => is_wildcard(deny) || (allow.pattern_type == Literal && allow.name == deny.name),
        _ => !is_wildcard(allow) && allow.name.starts_with(&deny.name),
    };
    scan(all, is_open, Write, "hardcode")
        || writes(Allow).any(|allow| !writes(Deny).any(|deny| covers(deny, allow)))
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(300))]

    #[test]
    fn the_index_answers_as_a_scan_of_all_acls(
        changes in prop::collection::vec((0..24usize, prop::option::weighted(0.85, any_acl())), 0..40),
        names in prop::collection::vec(name(), 6),
        filters in prop::collection::vec(any_filter(), 6),
        probe in any_acl(),
        is_open: bool,
    ) {
        let mut acls = Acls::new();
        let mut plain = BTreeMap::new();
        for (number, change) in changes {
            match change {
                Some(acl) => {
                    acls.insert(id(number), acl.clone());
                    plain.insert(id(number), acl);
                }
                None => prop_assert_eq!(acls.remove(id(number)), plain.remove(&id(number)).is_some()),
            }
        }
        let all: Vec<&AclBinding> = plain.values().collect();
        prop_assert!(all.iter().all(|acl| acls.contains(acl)));
        prop_assert_eq!(acls.contains(&probe), all.contains(&&probe));
        let authorizer = Authorizer::new([], is_open);
        let ann = Principal::user("ann");
        let sender = (&ann, IpAddr::from([10, 0, 0, 1]));
        for (name, operation) in names.iter().flat_map(|name| [(name, Read), (name, Describe)]) {
            let expected = scan(&all, is_open, operation, name);
            prop_assert_eq!(authorizer.allows(&acls, sender, operation, Topic, name), expected, "{} {}", operation, name);
        }
        prop_assert_eq!(authorizer.allows_any(&acls, sender, Write, Topic), scan_for_any_write(&all, is_open));
        for filter in filters {
            let mut found = acls.matching(&filter);
            found.sort();
            let expected = plain.iter().filter(|(_, acl)| filter.matches(acl)).map(|(id, acl)| (*id, acl));
            prop_assert_eq!(found, expected.collect::<Vec<_>>(), "{:?}", filter);
        }
    }

    #[test]
    fn any_text_is_a_range_or_an_error(text in "[0-9a-f:./+-]{0,20}|\\PC{0,20}|10\\.0\\.0\\.1/[0-9]{1,12}") {
        if let Ok(range) = text.parse::<Cidr>() {
            let network: IpAddr = text.split('/').next().unwrap().parse().unwrap();
            prop_assert!(range.contains(network) || network != network.to_canonical());
        }
    }
}
