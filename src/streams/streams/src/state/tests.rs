//! Stores on a real disk, compared with a map. Blocks and sections are tiny in tests.
#![allow(
    clippy::disallowed_methods,
    reason = "the tests make and damage their own files"
)]

use std::ops::{Bound, RangeBounds};
use std::path::PathBuf;

use bytes::Bytes;
use futures_util::FutureExt;
use milena_host::{Host, HostOptions};
use milena_streams_core::Store;
use proptest::prelude::*;

use super::table::SmallBytes;
use super::*;

type Model = BTreeMap<Vec<u8>, Vec<u8>>;

/// A state directory that is removed at the end.
struct Place {
    host: Host,
    runtime: Runtime,
    path: PathBuf,
}

impl Place {
    fn new() -> Place {
        let host = Host::new(HostOptions {
            data_threads: Some(2),
        })
        .unwrap();

        // the host's hook would end the process before a failed property prints its seed
        drop(std::panic::take_hook());
        let runtime = host.runtime();
        let path =
            std::env::temp_dir().join(format!("milena-state-{:x}", runtime.entropy.next_u64()));
        Place {
            host,
            runtime,
            path,
        }
    }

    async fn open(&self) -> Result<Arc<State>, StreamsError> {
        let runtime = self.runtime.clone();
        let hour = Duration::from_secs(3600);
        let path = self.path.to_str().unwrap().to_owned();
        let options = StateOptions {
            path,
            table_bytes: 6000,
            index_bytes: 1000,
            save_interval: hour,
            cleanup_delay: hour,
        };
        State::open(&runtime, &Arc::new(Control::new(&runtime)), options).await
    }

    /// Saves a store with 300 keys, in one run.
    async fn fill(&self) {
        let state = self.open().await.unwrap();
        let claim = state.claim("s", Role::Active).await;
        let entry = |n: u64| {
            (
                SmallBytes::new(&n.to_be_bytes()),
                Some(SmallBytes::new(b"value")),
            )
        };
        claim.apply((0..300).map(entry), 0, Some((0, 300)));
        drop(claim);
        state.close().await;
    }

    fn runs(&self) -> Vec<PathBuf> {
        let all = std::fs::read_dir(&self.path)
            .unwrap()
            .map(|entry| entry.unwrap().path());
        all.filter(|path| path.is_dir()).collect()
    }
}

impl Drop for Place {
    fn drop(&mut self) {
        _ = std::fs::remove_dir_all(&self.path);
    }
}

#[derive(Clone, Debug)]
enum Step {
    Write(Vec<(Vec<u8>, Option<Vec<u8>>)>),
    Scan(Bound<Vec<u8>>, Bound<Vec<u8>>, bool, usize),
    Commit,
    Abort,
    Restart,
}

fn key() -> impl Strategy<Value = Vec<u8>> + Clone {
    // short and long keys that are prefixes of each other
    (
        prop::sample::select(&[0, 15, 21][..]),
        prop::collection::vec(0..4_u8, 0..4),
    )
        .prop_map(|(zeros, end)| [vec![0; zeros], end].concat())
}

fn step() -> impl Strategy<Value = Step> {
    let bound = || {
        prop_oneof![
            Just(Bound::Unbounded),
            key().prop_map(Bound::Included),
            key().prop_map(Bound::Excluded)
        ]
    };

    let value = prop::option::weighted(0.6, prop::collection::vec(any::<u8>(), 0..40));
    prop_oneof![
        8 => prop::collection::vec((key(), value), 1..40).prop_map(Step::Write),
        8 => (bound(), bound(), any::<bool>(), 1..60_usize).prop_map(|(from, to, reverse, limit)| Step::Scan(from, to, reverse, limit)),
        6 => Just(Step::Commit),
        1 => Just(Step::Abort),
        1 => Just(Step::Restart),
    ]
}

async fn compare(
    view: &View,
    model: &Model,
    range: (Bound<Vec<u8>>, Bound<Vec<u8>>),
    reverse: bool,
    limit: usize,
) {
    let mut expected: Vec<_> = model
        .iter()
        .filter(|(key, _)| range.contains(*key))
        .collect();
    if reverse {
        expected.reverse();
    }

    let expected: Vec<(Bytes, Bytes)> = expected
        .into_iter()
        .take(limit)
        .map(|(key, value)| (key.clone().into(), value.clone().into()))
        .collect();
    let [from, to] = [&range.0, &range.1].map(|bound| bound.as_ref().map(Vec::as_slice));
    assert_eq!(view.scan(from, to, reverse, limit).await.unwrap(), expected);
}

async fn play(place: &Place, steps: Vec<Step>) {
    let mut committed = Model::new();
    let mut commits = 0;
    let mut steps = steps.into_iter().peekable();
    while steps.peek().is_some() {
        let state = place.open().await.unwrap();
        let claim = state.claim("s", Role::Active).await;
        assert_eq!(
            claim.position().offsets.get(&0).copied().unwrap_or(0),
            commits
        );

        // A second claim waits, and leaves the role to the first.
        assert!(state.claim("s", Role::Standby).now_or_never().is_none());
        assert_eq!(claim.store().role(), Some(Role::Active));

        let mut view = claim.working_view();
        let mut working = committed.clone();
        for step in steps.by_ref() {
            match step {
                Step::Write(writes) => {
                    for (key, value) in writes {
                        assert_eq!(
                            view.get(&key).await.unwrap().as_deref(),
                            working.get(&key).map(Vec::as_slice)
                        );
                        view.put(&key, value.as_deref());
                        working.remove(&key);
                        working.extend(value.map(|value| (key, value)));
                    }
                }
                Step::Scan(from, to, reverse, limit) => {
                    compare(&view, &working, (from, to), reverse, limit).await
                }
                Step::Commit => {
                    committed = working.clone();
                    commits += 1;
                    claim.apply(
                        view.take_changes().table.into_entries(),
                        0,
                        Some((0, commits)),
                    );
                    state.until_room().await;
                    assert!(state.memory() <= 7000);
                }
                Step::Abort => {
                    view = claim.working_view();
                    working = committed.clone();
                }
                Step::Restart => break,
            }
        }

        let all = (Bound::Unbounded, Bound::Unbounded);
        compare(
            &View::committed(claim.store().clone()),
            &committed,
            all,
            false,
            usize::MAX,
        )
        .await;

        drop((view, claim));
        state.close().await;
        state.common.control.outcome().unwrap();
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 4, max_shrink_iters: 50, ..ProptestConfig::default() })]

    #[test]
    fn a_store_behaves_like_a_map_through_saves_merges_and_restarts(steps in prop::collection::vec(step(), 80..120)) {
        let place = Place::new();
        place.host.block_on(play(&place, steps));
    }
}

#[test]
fn stores_that_are_restored_together_keep_the_memory_limit_and_all_their_keys() {
    const KEYS: u64 = 40;
    let names = ["a", "b", "c", "d", "e", "f"];

    let place = Place::new();
    place.host.block_on(async {
        let state = place.open().await.unwrap();
        let mut claims = Vec::new();
        for name in names {
            claims.push(state.claim(name, Role::Restoring).await);
        }

        for key in 0..KEYS {
            for (claim, name) in claims.iter().zip(names) {
                let value = SmallBytes::new(name.as_bytes());
                let entry = (SmallBytes::new(&key.to_be_bytes()), Some(value));
                claim.apply([entry].into_iter(), 0, Some((0, key.cast_signed() + 1)));
                state.until_room().await;
                assert!(state.memory() <= 7000);
            }
        }

        // Saves may be running now, and the next instance needs the directory at once.
        drop(claims);
        state.close().await;
        state.common.control.outcome().unwrap();

        let state = place.open().await.unwrap();
        for name in names {
            let entries = (0..KEYS).map(|key| (key.to_be_bytes().to_vec(), name.into()));
            let view = View::committed(state.store(name));
            let all = (Bound::Unbounded, Bound::Unbounded);
            compare(&view, &entries.collect(), all, false, usize::MAX).await;
        }
        state.close().await;
    });
}

#[test]
fn a_damaged_block_fails_the_instance_and_the_next_start_has_no_state() {
    let place = Place::new();
    place.host.block_on(async {
        place.fill().await;
        let segment = place.runs()[0].join("00000000000000000000.log");
        let mut bytes = std::fs::read(&segment).unwrap();
        bytes[80] ^= 1;
        std::fs::write(&segment, bytes).unwrap();

        let state = place.open().await.unwrap();
        let error = View::committed(state.store("s"))
            .get(&[0; 8])
            .await
            .unwrap_err();
        assert!(error.0.contains("damaged"), "{error}");
        assert!(state.common.control.outcome().is_err());
        state.close().await;

        let state = place.open().await.unwrap();
        assert!(state.find("s").is_none() && place.runs().is_empty());
        state.close().await;
    });
}

#[test]
fn expired_segments_leave_the_disk_and_a_second_instance_is_refused() {
    let place = Place::new();
    place.host.block_on(async {
        place.fill().await;
        let state = place.open().await.unwrap();
        assert!(
            place
                .open()
                .await
                .err()
                .unwrap()
                .to_string()
                .contains("its own state.dir")
        );

        let claim = state.claim("s", Role::Active).await;
        claim.apply(std::iter::empty(), 300, None);
        while !place.runs().is_empty() {
            place.runtime.sleep(Duration::from_millis(10)).await;
        }

        assert_eq!(claim.position().offsets[&0], 300);
        state.close().await;
    });
}
