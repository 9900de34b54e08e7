//! Compares the assignors with Kafka's own answers, and checks their promises for random groups.

use proptest::prelude::*;

use super::*;

/// Written by `tests/golden/Assignors.java`.
const GOLDEN: &str = include_str!("../../../tests/golden/assignors.txt");

fn partitions(text: &str) -> BTreeSet<TopicPartition> {
    let one = |text: &str| {
        let (topic, index) = text.split_once(':').unwrap();
        partition(&TopicName::new(topic).unwrap(), index.parse().unwrap())
    };
    text.split(',')
        .filter(|text| !text.is_empty())
        .map(one)
        .collect()
}

fn member(text: &str) -> (String, Member) {
    let [id, instance, generation, topics, owned] = text.split('/').collect::<Vec<_>>()[..] else {
        panic!("{text}")
    };

    let subscription = Subscription {
        topics: topics
            .split(',')
            .map(|topic| TopicName::new(topic).unwrap())
            .collect(),
        owned: partitions(owned),
        generation: generation.parse().unwrap(),
        rack: None,
    };

    (
        id.to_owned(),
        Member {
            instance: Some(instance.to_owned()).filter(|text| text != "-"),
            subscription,
        },
    )
}

/// The assignor, what it was asked, and Kafka's answer.
fn golden() -> Vec<(Assignor, Members, PartitionCounts, Assignment)> {
    let parse = |line: &str| {
        let [counts, members, answer] = line.split(" ; ").collect::<Vec<_>>()[..] else {
            return None;
        };

        let mut counts = counts.split(' ');
        let assignor = Assignor::from_name(counts.next().unwrap()).unwrap();
        let count = |text: &str| {
            let (topic, count) = text.split_once(':').unwrap();
            (TopicName::new(topic).unwrap(), count.parse().unwrap())
        };
        let answer = answer
            .split(' ')
            .map(|entry| entry.split_once('=').unwrap());
        let answer = answer
            .map(|(id, assigned)| (id.to_owned(), partitions(assigned)))
            .collect();
        Some((
            assignor,
            members.split(' ').map(member).collect(),
            counts.map(count).collect(),
            answer,
        ))
    };
    GOLDEN.lines().filter_map(parse).collect()
}

/// The assignment after all members have given up what moves, with the number of rebalances.
fn settled(mut members: Members, counts: &PartitionCounts) -> (Assignment, usize) {
    for rounds in 1..10 {
        let assigned = assign(Assignor::CooperativeSticky, &members, counts);
        check(&members, counts, &assigned);

        let mut has_changed = false;
        for (id, member) in &mut members {
            member.subscription.generation = 1000 + rounds as i32;
            has_changed |= member.subscription.owned != assigned[id];
            member.subscription.owned.clone_from(&assigned[id]);
        }

        if !has_changed {
            return (assigned, rounds);
        }
    }

    panic!("the assignment never settles: {members:?}");
}

/// No partition has two owners, or an owner that did not subscribe to it, or one beside a member
/// that still has it.
fn check(members: &Members, counts: &PartitionCounts, assigned: &Assignment) {
    assert!(assigned.keys().eq(members.keys()));
    let mut seen = BTreeSet::new();
    for (id, partitions) in assigned {
        for at in partitions {
            assert!(seen.insert(at), "{at} has two owners");
            assert!(
                members[id].subscription.topics.contains(&at.topic),
                "{id} did not subscribe to {at}"
            );
            assert!(
                at.partition.get() < counts[&at.topic],
                "{at} does not exist"
            );
        }
    }
}

/// How many partitions the members keep.
fn kept(members: &Members, assigned: &Assignment) -> usize {
    members
        .iter()
        .map(|(id, member)| {
            member
                .subscription
                .owned
                .intersection(&assigned[id])
                .count()
        })
        .sum()
}

fn sizes(assigned: &Assignment) -> Vec<usize> {
    let mut sizes: Vec<usize> = assigned.values().map(BTreeSet::len).collect();
    sizes.sort_unstable();
    sizes
}

#[test]
fn range_and_round_robin_answer_like_kafka() {
    let mut compared = 0;
    for (assignor, members, counts, expected) in golden() {
        if assignor != Assignor::CooperativeSticky {
            assert_eq!(
                assign(assignor, &members, &counts),
                expected,
                "{assignor} {counts:?} {members:?}"
            );
            compared += 1;
        }
    }

    assert_eq!(compared, 120);
}

#[test]
fn the_sticky_assignor_is_as_balanced_and_sticky_as_kafkas() {
    let mut compared = 0;
    for (_, members, counts, expected) in golden()
        .into_iter()
        .filter(|(assignor, ..)| *assignor == Assignor::CooperativeSticky)
    {
        let (assigned, _) = settled(members.clone(), &counts);
        let show = format!("{counts:?} {members:?}\nhere {assigned:?}\nkafka {expected:?}");
        let spread = |assigned: &Assignment| {
            sizes(assigned)
                .iter()
                .map(|size| size * size)
                .sum::<usize>()
        };
        assert!(
            spread(&assigned) <= spread(&expected),
            "less balanced: {show}"
        );

        if spread(&assigned) == spread(&expected) {
            assert!(
                kept(&members, &assigned) >= kept(&members, &expected),
                "less sticky: {show}"
            );
        }

        let is_new = |member: &Member| member.subscription.owned.is_empty();
        let topics: BTreeSet<_> = members
            .values()
            .map(|member| &member.subscription.topics)
            .collect();
        if topics.len() == 1 && members.values().all(is_new) {
            assert_eq!(assigned, expected, "a new group: {show}");
        }

        compared += 1;
    }

    assert_eq!(compared, 160);
}

#[test]
fn a_member_passes_a_partition_on_so_that_all_have_as_many() {
    let members = ["x/-/1/a/a:0,a:1,a:2", "y/-/1/a,b/b:0,b:1", "z/-/1/b/b:2"].map(member);
    let counts = ["a", "b"].map(|topic| (TopicName::new(topic).unwrap(), 3));
    let (assigned, _) = settled(members.into(), &counts.into());
    assert_eq!(sizes(&assigned), [2, 2, 2]);
}

fn group() -> impl Strategy<Value = (Members, PartitionCounts)> {
    let topic = |index: usize| TopicName::new(["a", "b", "c", "d"][index]).unwrap();
    let owned = prop::collection::btree_set((0..4usize, 0..6i32), 0..8);
    let member = (
        prop::collection::btree_set(0..4usize, 0..4),
        owned,
        -1..3i32,
        any::<bool>(),
    );

    let members = prop::collection::btree_map("[a-h]", member, 1..7);
    (members, prop::collection::vec(0..7i32, 4)).prop_map(move |(members, counts)| {
        let member = |(id, (topics, owned, generation, is_static)): (String, _)| {
            let topics: BTreeSet<usize> = topics;
            let owned: BTreeSet<(usize, i32)> = owned;
            let subscription = Subscription {
                topics: topics.into_iter().map(topic).collect(),
                owned: owned
                    .into_iter()
                    .map(|(at, index)| partition(&topic(at), index))
                    .collect(),
                generation,
                rack: None,
            };

            (
                id.clone(),
                Member {
                    instance: if is_static { Some(id) } else { None },
                    subscription,
                },
            )
        };

        let counts = counts
            .into_iter()
            .enumerate()
            .map(|(at, count)| (topic(at), count));
        (members.into_iter().map(member).collect(), counts.collect())
    })
}

proptest! {
    #[test]
    fn each_partition_gets_one_subscribed_owner((members, counts) in group()) {
        for assignor in [Assignor::Range, Assignor::RoundRobin] {
            let assigned = assign(assignor, &members, &counts);
            check(&members, &counts, &assigned);
            prop_assert_eq!(sizes(&assigned).iter().sum::<usize>(), all(&members, &counts));
        }
        let (assigned, rounds) = settled(members.clone(), &counts);
        prop_assert!(rounds <= 3, "members may have to give up partitions once: {} rounds", rounds);
        prop_assert_eq!(sizes(&assigned).iter().sum::<usize>(), all(&members, &counts));
    }

    #[test]
    fn a_partition_moves_only_after_its_owner_gave_it_up((members, counts) in group()) {
        let assigned = assign(Assignor::CooperativeSticky, &members, &counts);
        for (id, partitions) in &assigned {
            for (other, member) in members.iter().filter(|(other, _)| *other != id) {
                let own = &members[id].subscription;
                for at in partitions.intersection(&member.subscription.owned) {
                    // a claim of an older generation, or of a topic that the other does not read,
                    // is void
                    let theirs = &member.subscription;
                    let is_void = own.generation > theirs.generation || !theirs.topics.contains(&at.topic);
                    prop_assert!(own.owned.contains(at) && is_void, "{} moves from {} to {}", at, other, id);
                }
            }
        }
    }

    #[test]
    fn sticky_assignments_are_balanced((members, counts) in group()) {
        let (assigned, _) = settled(members.clone(), &counts);
        for (id, partitions) in &assigned {
            for (other, theirs) in &assigned {
                let can_move = theirs.iter().any(|at| members[id].subscription.topics.contains(&at.topic));
                prop_assert!(!can_move || theirs.len() <= partitions.len() + 1, "{} to {}", other, id);
            }
        }
    }
}

/// The number of partitions of subscribed topics.
fn all(members: &Members, counts: &PartitionCounts) -> usize {
    subscribed_topics(members)
        .iter()
        .map(|topic| counts[topic] as usize)
        .sum()
}

#[test]
fn a_large_group_is_assigned_quickly() {
    let topics: Vec<TopicName> = (0..1000)
        .map(|at| TopicName::new(&format!("t{at}")).unwrap())
        .collect();
    let counts: PartitionCounts = topics.iter().map(|topic| (topic.clone(), 30)).collect();
    let subscription = Subscription {
        topics: topics.into_iter().collect(),
        ..Subscription::default()
    };

    let member = |at: usize| {
        (
            format!("m{at}"),
            Member {
                instance: None,
                subscription: subscription.clone(),
            },
        )
    };

    let mut members: Members = (0..300).map(member).collect();
    for assignor in Assignor::ALL {
        let assigned = assign(assignor, &members, &counts);
        assert_eq!(sizes(&assigned).iter().sum::<usize>(), 30_000, "{assignor}");
        for (id, member) in &mut members {
            member.subscription.owned.clone_from(&assigned[id]);
        }
    }
}
