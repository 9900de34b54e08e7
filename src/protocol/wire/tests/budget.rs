//! No input may use more memory than the budget of its frame, for any message at any version. A
//! counting allocator measures the memory of this thread. The input is: lengths that claim
//! gigabytes, alone and at every position of otherwise valid messages, and messages that need as
//! much memory as possible.
#![allow(clippy::disallowed_macros, reason = "a test prints what it measured")]

use std::collections::BTreeMap;

use bytes::Bytes;
use milena_definitions as schema;
use milena_meter::cost;
use milena_samples::messages::{Random, definitions, expensive_bytes, random_bytes};
use milena_wire::{
    BESIDE_BUDGET_BYTES_MAX, BUDGET_BYTES_MIN, DecodeProblem, Decoder, Message, MessageVisitor,
    budget_of, decode_prefix, every_message,
};

/// Decodes `bytes`, and returns the peak memory and whether it succeeded.
fn decoding<M: Message>(bytes: &[u8], version: i16) -> (usize, bool) {
    let mut frame = Bytes::copy_from_slice(bytes);
    let (decoded, cost) = cost(|| decode_prefix::<M>(&mut frame, version));
    (cost.peak, decoded.is_ok())
}

/// Lengths that claim more than there is: compact, 32 bits, 16 bits, and plausible ones.
const BOMBS: [&[u8]; 6] = [
    &[0xff, 0xff, 0xff, 0xff, 0x0f],
    &[0xff, 0xff, 0xff, 0xff, 0x07],
    &[0x7f, 0xff, 0xff, 0xff],
    &[0x00, 0x0f, 0x42, 0x40],
    &[0xc1, 0x84, 0x3d],
    &[0x7f, 0xff],
];

#[derive(Default)]
struct Worst {
    bytes: usize,
    place: String,
}

impl Worst {
    fn note(&mut self, bytes: usize, place: impl FnOnce() -> String) {
        if bytes > self.bytes {
            *self = Worst {
                bytes,
                place: place(),
            };
        }
    }
}

impl Worst {
    /// Checks the budget, and records the used part of it in thousandths.
    fn within_budget<M: Message>(&mut self, held: usize, bytes: &[u8], version: i16) {
        let limit = budget_of(bytes.len());
        let place = || format!("{} version {version}: {bytes:02x?}", M::NAME);
        assert!(
            held <= limit + BESIDE_BUDGET_BYTES_MAX,
            "{} held {held} bytes of {limit}",
            place()
        );
        self.note(held * 1_000 / limit, place);
    }
}

struct FiveBytes {
    versions: usize,
    worst: Worst,
}

impl MessageVisitor for FiveBytes {
    fn visit<M: Message>(&mut self) {
        for version in M::VERSIONS {
            self.versions += 1;

            // zeroes stand for the fields before the first array, whose number depends on the
            // message
            for zeroes in 0..64 {
                for bomb in BOMBS {
                    let mut bytes = vec![0; zeroes];
                    bytes.extend_from_slice(bomb);
                    let (held, _) = decoding::<M>(&bytes, version);
                    let place = || format!("{} version {version}: {bytes:02x?}", M::NAME);
                    assert!(
                        held <= BUDGET_BYTES_MIN + BESIDE_BUDGET_BYTES_MAX,
                        "{} held {held} bytes",
                        place()
                    );
                    self.worst.note(held, place);
                }
            }
        }
    }
}

#[test]
fn a_false_length_allocates_nothing_in_any_message() {
    let mut five = FiveBytes {
        versions: 0,
        worst: Worst::default(),
    };
    every_message(&mut five);
    assert_eq!(five.versions, 744);
    println!(
        "744 message-versions; at most {} bytes were held: {}",
        five.worst.bytes, five.worst.place
    );
}

struct FalseLengths {
    definitions: BTreeMap<String, schema::Message>,
    tried: usize,
    refused: usize,
    worst: Worst,
}

impl MessageVisitor for FalseLengths {
    fn visit<M: Message>(&mut self) {
        let definition = self
            .definitions
            .remove(M::NAME)
            .expect("every message has a definition");

        for version in M::VERSIONS {
            for seed in 0..4 {
                let mut random =
                    Random::new(seed << 32 | (version as u64) << 16 | M::NAME.len() as u64);
                let whole = random_bytes(&mut random, &definition, version);
                for at in 0..whole.len().min(200) {
                    let bomb = BOMBS[random.below(BOMBS.len())];
                    let mut bytes = whole.clone();
                    bytes.splice(at..(at + bomb.len()).min(whole.len()), bomb.iter().copied());
                    let (held, accepted) = decoding::<M>(&bytes, version);
                    self.tried += 1;
                    self.refused += usize::from(!accepted);
                    self.worst.within_budget::<M>(held, &bytes, version);
                }
            }
        }
    }
}

#[test]
fn a_false_length_at_any_position_stays_within_the_budget() {
    let mut false_lengths = FalseLengths {
        definitions: definitions(),
        tried: 0,
        refused: 0,
        worst: Worst::default(),
    };
    every_message(&mut false_lengths);
    assert!(
        false_lengths.tried > 100_000 && false_lengths.refused > 30_000,
        "{} {}",
        false_lengths.tried,
        false_lengths.refused
    );
    println!(
        "{} inputs, {} refused; the worst took {}/1000 of what it may",
        false_lengths.tried, false_lengths.refused, false_lengths.worst.bytes
    );
}

/// Decodes expensive messages with budgets of exactly the memory they need, and less.
struct Expensive {
    definitions: BTreeMap<String, schema::Message>,
    refused: usize,
    worst: Worst,
}

impl MessageVisitor for Expensive {
    fn visit<M: Message>(&mut self) {
        let definition = self
            .definitions
            .remove(M::NAME)
            .expect("every message has a definition");

        for version in M::VERSIONS {
            for seed in 0..6 {
                let mut random =
                    Random::new(seed << 32 | (version as u64) << 16 | M::NAME.len() as u64);
                let bytes = expensive_bytes(&mut random, &definition, version);
                let (peak, accepted) = decoding::<M>(&bytes, version);
                assert!(
                    accepted,
                    "{} version {version}: no valid message is too dear",
                    M::NAME
                );
                self.worst.within_budget::<M>(peak, &bytes, version);
                self.charged_exactly::<M>(Bytes::from(bytes), version, peak);
            }
        }
    }
}

impl Expensive {
    fn charged_exactly<M: Message>(&mut self, frame: Bytes, version: i16, peak: usize) {
        let within = |budget: usize| {
            let (decoded, cost) =
                cost(|| M::decode(&mut Decoder::with_budget(&frame, budget), version));
            let place = || format!("{} version {version}, {} bytes", M::NAME, frame.len());
            assert!(
                cost.peak <= budget + BESIDE_BUDGET_BYTES_MAX,
                "{}: {cost:?} of {budget}",
                place()
            );
            decoded.map_err(|error| error.problem().clone())
        };

        assert!(
            within(peak).is_ok(),
            "{} version {version}: charged more than the {peak} it takes",
            M::NAME
        );

        for share in [1, 5, 9] {
            let budget = peak * share / 10;
            if peak - budget > BESIDE_BUDGET_BYTES_MAX {
                let refused = within(budget);
                assert!(
                    matches!(refused, Err(DecodeProblem::Budget { .. })),
                    "{refused:?}"
                );
                self.refused += 1;
            }
        }
    }
}

#[test]
fn the_budget_charges_exactly_the_used_memory() {
    let mut expensive = Expensive {
        definitions: definitions(),
        refused: 0,
        worst: Worst::default(),
    };
    every_message(&mut expensive);

    let Expensive { refused, worst, .. } = expensive;
    println!(
        "the dearest took {}/1000 of what it may: {:.90}",
        worst.bytes, worst.place
    );
    assert!(refused > 3_000, "{refused}: a vacuous test");
}
