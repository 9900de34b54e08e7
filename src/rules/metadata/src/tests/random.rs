//! Random requests in any order: after each batch the image is valid, replaying the log or the
//! image's own records gives an equal image, and epochs never fall.

use milena_security::acl::{AclBinding, CLUSTER_NAME, Operation, ResourceType};
use proptest::prelude::*;

use super::security::{acls_of, allow, deletion, quota, secured, upsertion};
use super::*;
use crate::features::ELIGIBLE_LEADER_REPLICAS;

#[derive(Clone, Debug)]
enum Step {
    Register {
        broker: i32,
        orderly: bool,
    },
    /// The controller learns that the broker's process ended; this was observed for `millis`.
    End {
        broker: i32,
        millis: u64,
    },
    Amend {
        broker: i32,
    },
    Beat {
        broker: i32,
        behind: bool,
        want_fence: bool,
        want_shut_down: bool,
        loses_directory: bool,
    },
    Create {
        name: usize,
        partitions: i32,
        replicas: i16,
        min: Option<u8>,
        unclean: bool,
    },
    Assign {
        name: usize,
        brokers: Vec<i32>,
    },
    Delete {
        name: usize,
    },
    Alter {
        name: usize,
        min: Option<u8>,
        unclean: Option<bool>,
    },
    Allocate {
        broker: i32,
    },
    /// The leader of a topic's first partition requests an ISR, or another broker does, or with
    /// outdated epochs.
    AlterPartition {
        name: usize,
        isr: Vec<i32>,
        asker: Option<i32>,
        behind: i32,
        recovering: bool,
    },
    Elect {
        unclean: bool,
        name: Option<usize>,
    },
    AddPartitions {
        name: usize,
        count: i32,
    },
    Unregister {
        broker: i32,
    },
    /// Enables or disables the ELR (KIP-966).
    Remember {
        eligible: bool,
    },
    /// Reassigns the first partition of a topic, or cancels that.
    Reassign {
        name: usize,
        brokers: Option<Vec<i32>>,
    },
    /// A broker reports the directory of a topic's first partition: one that it has, or one that is
    /// offline.
    Place {
        broker: i32,
        name: usize,
        is_offline: bool,
    },
    Pass {
        millis: u64,
    },
    /// Time passes, and the next requests arrive before the deadlines are handled.
    PassUnnoticed {
        millis: u64,
    },
    Failover,
    /// `user` asks for a change of an ACL, credential, quota or token of `other`.
    Secure {
        kind: u8,
        user: &'static str,
        other: &'static str,
    },
}

const NAMES: [&str; 5] = ["a", "b.c", "b_c", "d", "not/legal"];

fn step() -> impl Strategy<Value = Step> {
    let broker = || 0i32..4;
    prop_oneof![
        4 => (broker(), any::<bool>()).prop_map(|(broker, orderly)| Step::Register { broker, orderly }),
        1 => broker().prop_map(|broker| Step::Amend { broker }),
        1 => (broker(), 0u64..500).prop_map(|(broker, millis)| Step::End { broker, millis }),
        8 => (broker(), prop::bool::weighted(0.1), prop::bool::weighted(0.1), prop::bool::weighted(0.15), prop::bool::weighted(0.1))
            .prop_map(|(broker, behind, want_fence, want_shut_down, loses_directory)| Step::Beat { broker, behind, want_fence, want_shut_down, loses_directory }),
        3 => (0..NAMES.len(), -2i32..5, -2i16..4, prop::option::of(1u8..4), any::<bool>())
            .prop_map(|(name, partitions, replicas, min, unclean)| Step::Create { name, partitions, replicas, min, unclean }),
        2 => (0..NAMES.len(), prop::collection::vec(0i32..5, 0..4))
            .prop_map(|(name, brokers)| Step::Assign { name, brokers }),
        1 => (0..NAMES.len()).prop_map(|name| Step::Delete { name }),
        2 => (0..NAMES.len(), prop::option::of(1u8..4), prop::option::of(any::<bool>()))
            .prop_map(|(name, min, unclean)| Step::Alter { name, min, unclean }),
        1 => broker().prop_map(|broker| Step::Allocate { broker }),
        6 => (0..NAMES.len(), prop::collection::vec(0i32..4, 0..4), prop::option::weighted(0.1, broker()), prop::sample::select(vec![0, 0, 0, 0, 1, -1]), prop::bool::weighted(0.2))
            .prop_map(|(name, isr, asker, behind, recovering)| Step::AlterPartition { name, isr, asker, behind, recovering }),
        2 => (any::<bool>(), prop::option::of(0..NAMES.len())).prop_map(|(unclean, name)| Step::Elect { unclean, name }),
        1 => (0..NAMES.len(), 0i32..5).prop_map(|(name, count)| Step::AddPartitions { name, count }),
        1 => broker().prop_map(|broker| Step::Unregister { broker }),
        2 => prop::bool::weighted(0.7).prop_map(|eligible| Step::Remember { eligible }),
        5 => (0..NAMES.len(), prop::option::weighted(0.8, prop::sample::subsequence(vec![3, 1, 0, 2], 0..4)))
            .prop_map(|(name, brokers)| Step::Reassign { name, brokers }),
        2 => (broker(), 0..NAMES.len(), any::<bool>())
            .prop_map(|(broker, name, is_offline)| Step::Place { broker, name, is_offline }),
        3 => (0u64..6000).prop_map(|millis| Step::Pass { millis }),
        2 => (5000u64..12000).prop_map(|millis| Step::PassUnnoticed { millis }),
        1 => Just(Step::Failover),
        10 => (0u8..8, prop::sample::select(&["admin", "admin", "ann", "bob"]), prop::sample::select(&["ann", "bob"]))
            .prop_map(|(kind, user, other)| Step::Secure { kind, user, other }),
    ]
}

impl World {
    fn take_step(&mut self, step: Step) {
        match step {
            Step::Register { broker, orderly } => {
                let epoch = self
                    .controller
                    .image()
                    .broker(NodeId(broker))
                    .map(|broker| broker.epoch.get());
                let request = self.registration(broker, epoch.filter(|_| orderly).unwrap_or(-1));

                // brokers with odd ids behave like Kafka's
                self.register(if broker % 2 == 0 {
                    syncing(request)
                } else {
                    request
                });
            }
            Step::End { broker, millis } => self.end_process(broker, millis),
            Step::Amend { broker } => self.amend(broker),
            Step::Beat {
                broker,
                behind,
                want_fence,
                want_shut_down,
                loses_directory,
            } => {
                let mut request = BrokerHeartbeatRequest {
                    want_fence,
                    want_shut_down,
                    ..self.heartbeat(broker)
                };
                request.offline_log_dirs = loses_directory
                    .then(|| directory_of(broker))
                    .into_iter()
                    .collect();
                request.current_metadata_offset -= if behind { 1000 } else { 0 };
                self.beat(request);
            }
            Step::Create {
                name,
                partitions,
                replicas,
                min,
                unclean,
            } => {
                let min = min.map(|min| min.to_string());
                let mut configs = vec![(
                    "unclean.leader.election.enable",
                    Some(if unclean { "true" } else { "false" }),
                )];
                configs.extend(min.as_deref().map(|min| ("min.insync.replicas", Some(min))));
                self.create(vec![with_config(
                    topic(NAMES[name], partitions, replicas),
                    &configs,
                )]);
            }
            Step::Assign { name, brokers } => {
                self.create(vec![assigned(NAMES[name], &[(0, &brokers), (1, &brokers)])]);
            }
            Step::Delete { name } => {
                self.ask(delete(&[NAMES[name]], &[]));
            }
            Step::Alter { name, min, unclean } => {
                let min = min.map(|min| min.to_string());
                let unclean = unclean.map(|unclean| unclean.to_string());
                self.ask(super::configs::setting(
                    NAMES[name],
                    &[
                        ("min.insync.replicas", min.as_deref()),
                        ("unclean.leader.election.enable", unclean.as_deref()),
                    ],
                ));
            }
            Step::Allocate { broker } => {
                let epoch = self.heartbeat(broker).broker_epoch;
                self.ask(allocate(broker, epoch));
            }
            Step::AlterPartition {
                name,
                isr,
                asker,
                behind,
                recovering,
            } => {
                self.request_isr(NAMES[name], isr, asker, behind, recovering);
            }
            Step::Elect { unclean, name } => {
                self.elect(i8::from(unclean), name.map(|name| (NAMES[name], 0)));
            }
            Step::AddPartitions { name, count } => {
                drop(self.add_partitions(NAMES[name], count, None))
            }
            Step::Unregister { broker } => drop(self.unregister(broker)),
            Step::Remember { eligible } => self.set_elr_feature(eligible),
            Step::Reassign { name, brokers } => {
                self.reassign_at_random(NAMES[name], brokers.as_deref())
            }
            Step::Place {
                broker,
                name,
                is_offline,
            } => {
                let directory = directory_of(if is_offline { 70 } else { broker });
                self.assign(broker, directory, NAMES[name], &[0]);
            }
            Step::Pass { millis } => self.pass(Duration::from_millis(millis)),
            Step::PassUnnoticed { millis } => {
                self.now = self.now.after(Duration::from_millis(millis))
            }
            Step::Failover => self.fail_over(),
            Step::Secure { kind, user, other } => self.change_security(kind, user, other),
        }
    }
}

impl World {
    /// Only a user that may alter the cluster changes ACLs and credentials.
    fn change_security(&mut self, kind: u8, user: &str, other: &str) {
        let may_alter = |(_, acl): (Uuid, &AclBinding)| acl.principal == format!("User:{user}");
        let is_allowed = user == "admin" || self.replayed.acls().iter().any(may_alter);
        let rate = |value| {
            vec![quota(
                &[("user", Some(other))],
                &[("producer_byte_rate", value)],
            )]
        };
        self.take_fresh();
        self.log_in(user);

        match kind {
            0 | 1 => drop(self.create_acls(vec![allow(
                other,
                Operation::All,
                ResourceType::Cluster,
                CLUSTER_NAME,
            )])),
            2 => drop(self.delete_acls(vec![acls_of(Some(other))])),
            3 => drop(self.alter_users(vec![], vec![upsertion(other, 1, 4096)])),
            4 => drop(self.alter_users(vec![deletion(other, 1)], vec![])),
            5 => drop(self.alter_quotas(rate(Some(9.0)), false)),
            6 => drop(self.alter_quotas(rate(None), false)),
            _ => drop(self.create_token(Some(other), "User")),
        }

        self.requester = None;
        let may_change = if kind == 7 {
            user == "admin" || user == other
        } else {
            is_allowed
        };
        assert!(
            may_change || self.take_fresh().is_empty(),
            "{user} made change {kind}"
        );
        assert!(self.replayed.acls().len() <= 2, "an ACL is stored twice");
    }

    fn set_elr_feature(&mut self, is_enabled: bool) {
        let (level, how) = if is_enabled { (1, 1) } else { (0, 2) };
        drop(self.update(&[(ELIGIBLE_LEADER_REPLICAS, level, how)]));
    }

    /// The same incarnation registers again.
    fn amend(&mut self, broker: i32) {
        let known = self
            .controller
            .image()
            .broker(NodeId(broker))
            .map(|broker| broker.incarnation);
        let Some(incarnation_id) = known else { return };
        let request = BrokerRegistrationRequest {
            incarnation_id,
            ..self.registration(broker, -1)
        };
        assert_eq!(self.register(request).error_code, 0);
    }

    /// The controller learns that the broker's process ended some time ago.
    fn end_process(&mut self, broker: i32, millis: u64) {
        let since = Instant(self.now.0.saturating_sub(millis * 1_000_000));
        let known = self
            .controller
            .image()
            .broker(NodeId(broker))
            .map(|broker| broker.epoch);
        let Some(epoch) = known else { return };
        let ended = self.controller.process_ended(NodeId(broker), epoch, since);
        self.pass(SESSION / 4 + Duration::from_nanos(1));

        let fenced = self
            .controller
            .image()
            .broker(NodeId(broker))
            .is_some_and(|known| known.fenced);
        assert!(
            !ended || fenced,
            "a broker whose process ended is not fenced"
        );
    }

    /// A rejected request changes nothing, and an accepted one sets exactly the requested ISR.
    fn request_isr(
        &mut self,
        name: &str,
        mut isr: Vec<i32>,
        asker: Option<i32>,
        behind: i32,
        recovering: bool,
    ) {
        let Some(before) = self
            .controller
            .image()
            .topic(name)
            .map(|_| self.partition(name, 0).clone())
        else {
            return;
        };

        let Some(leader) = asker.or(before.leader.map(NodeId::get)) else {
            return;
        };

        // usually the ISR contains the sender
        if behind == 0 && !isr.contains(&leader) {
            isr.push(leader);
        }

        isr.sort_unstable();
        isr.dedup();
        let mut data = self.isr_request(name, 0, &isr);
        data.partition_epoch -= behind;
        data.leader_recovery_state = i8::from(recovering);

        let request = self.alteration(leader, name, data);
        let response = self.alter_partition(request);
        let after = self.partition(name, 0);
        let granted = response.error_code == 0 && response.topics[0].partitions[0].error_code == 0;

        if before.is_reassigning() {
            // the request may have completed the reassignment and changed the leader
            let is_valid = after
                .isr
                .iter()
                .all(|replica| isr.contains(&replica.get()) || before.isr.contains(replica));
            assert!(
                is_valid,
                "the ISR has an unexpected member: {before:?} {after:?}"
            );
        } else if granted {
            assert_eq!(
                after
                    .isr
                    .iter()
                    .map(|replica| replica.get())
                    .collect::<Vec<i32>>(),
                isr
            );

            assert_eq!(
                (before.leader, after.leader),
                (Some(NodeId(leader)), Some(NodeId(leader)))
            );
            assert_eq!(
                after.leader_epoch, before.leader_epoch,
                "an ISR change keeps the leader epoch"
            );
        } else {
            assert_eq!(*after, before);
        }
    }
}

impl World {
    /// Committed records stay on as many replicas as acknowledgements promise.
    fn reassign_at_random(&mut self, name: &str, brokers: Option<&[i32]>) {
        let image = self.controller.image();
        let before = image.topic(name).map(|_| self.partition(name, 0).clone());
        let min = image.min_insync_replicas(name);
        let code = self.reassign(name, 0, brokers, true).0;

        if brokers.is_some() {
            self.take_fresh();
            assert_eq!(self.reassign(name, 0, brokers, true).0, code);
            assert_eq!(
                self.take_fresh(),
                [],
                "a repeated reassignment changes nothing"
            );
        }

        let Some(before) = before else { return };
        let after = self.partition(name, 0);
        if code != 0 {
            assert_eq!(*after, before, "a rejected reassignment changes nothing");
            return;
        }

        let have_all: Vec<NodeId> = before
            .isr
            .iter()
            .copied()
            .filter(|replica| after.replicas.contains(replica))
            .collect();
        let promised = min.min(before.isr.len()).min(after.replicas.len());
        let unclean = is_recovering(after) && !is_recovering(&before);
        assert!(
            unclean || have_all.len() >= promised,
            "{before:?} became {after:?}, with min.insync.replicas {min}"
        );
    }
}

/// The leader of each partition and leader epoch, with its incarnation.
type Leaders = BTreeMap<(Uuid, i32, i32), (i32, i64)>;

/// Checks that each leader epoch has one leader and one incarnation of it.
fn check_leaders(image: &Image, leaders: &mut Leaders) {
    for topic in image.topics() {
        for (index, partition) in &topic.partitions {
            let Some(leader) = partition.leader else {
                continue;
            };

            let incarnation = image
                .broker(leader)
                .expect("a leader is registered")
                .epoch
                .get();
            let key = (topic.id, index.get(), partition.leader_epoch.get());
            let known = leaders.entry(key).or_insert((leader.get(), incarnation));
            assert_eq!(
                *known,
                (leader.get(), incarnation),
                "two leaders of {}-{index} in one epoch",
                topic.name
            );
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 200, ..ProptestConfig::default() })]

    #[test]
    fn random_requests_keep_the_image_valid(steps in prop::collection::vec(step(), 1..60)) {
        let mut world = World::with(secured());
        let mut leaders = Leaders::new();
        for step in steps {
            world.take_step(step);
            check_leaders(world.controller.image(), &mut leaders);
        }
        let image = world.controller.image();
        let mut restored = Image::new();
        for (offset, record) in (0..).zip(image.to_records()) {
            let bytes = record.encode_at(record.version_newest()).expect("the record can be encoded");
            let read = MetadataRecord::decode(bytes).expect("an encoded record can be decoded");
            restored.apply(&read, Offset(offset));
        }
        prop_assert!(restored.has_same_state(image), "C11: {:?}\n{:?}", restored, image);
        prop_assert_eq!(restored.check(), Ok(()));
        prop_assert!(restored.acls().iter().eq(image.acls().iter()) && restored.tokens().eq(image.tokens()));
        prop_assert!(restored.scram_credentials_from("").eq(image.scram_credentials_from("")));
        prop_assert_eq!(restored.client_quotas(), image.client_quotas());
    }
}
