//! The story `waves=1`. While the west mirrors the east, people pause the mirror and change records,
//! settings, groups and ACLs. Then the operator promotes in two waves, and accepts only what a
//! refusal asks for. A producer that nobody has restarted writes on. Data may get lost here, but never
//! in silence.

use std::cell::RefCell;
use std::num::NonZeroU64;
use std::time::Duration;

use milena_client::{OffsetSpec, Permission};
use milena_mirror_admin::{Kind, Terms, audit_promotion, promote, verify};
use milena_mirror_rules::Options;
use milena_types::Isolation::ReadUncommitted;
use milena_types::Offset;

use super::checks::WRITES;
use super::claims::{Claim, GROUPS, USERS};
use super::lab::{Lab, TERMS, everything, say};
use super::{COMPACTED, admin};
use crate::site::partition;

const TOPICS: [&str; 3] = ["first", "second", "table"];

pub async fn story(lab: &Lab, span: Duration) {
    let Lab {
        context,
        east,
        west,
    } = lab;
    east.create("first", 1, &[]).await;
    east.create("second", 1, &[]).await;
    east.create("table", 1, &COMPACTED).await;
    lab.mirror(usual()).await;
    for topic in TOPICS {
        lab.until(topic, |_| true).await;
    }

    lab.under_faults(async {
        let end = context.world.now() + span * 2;
        while context.world.now() < end {
            Box::pin(step(lab)).await;
            context.pause(1_000).await;
        }
    })
    .await;

    // From here on nothing expires at the source, so that it can be the measure.
    for topic in TOPICS {
        admin::set(east, topic, "retention.ms", "-1").await;
    }
    admin::write(east, &partition("first", 0), "last", Some("last")).await;
    admin::alter(lab, usual()).await;
    context.pause(8_000).await;
    admin::resume(lab, false).await;
    context.world.sleep(Duration::from_secs(4)).await;
    confirm_verify(lab).await;

    let claim = lab.under_faults(take_over(lab, Some("first"))).await;
    claim.confirm("first").await;
    context.did("mirror: promoted a wave");

    let is_late = context.draw(4) == 0;
    if is_late {
        admin::write(east, &partition("first", 0), "late", Some("late")).await;
    }
    let (written, claim) = lab
        .under_faults(async {
            let written = straggle(lab).await;
            admin::write(east, &partition("second", 0), "more", Some("more")).await;
            (written, take_over(lab, None).await)
        })
        .await;
    claim.confirm("second").await;
    claim.confirm("table").await;
    context.confirm(
        "promote",
        !is_late
            || claim.findings.iter().any(|finding| {
                finding.text.starts_with("first-0") && finding.text.ends_with("only in the source")
            }),
        "the first wave has a late write",
    );

    let kept = west.values(&partition("first", 0)).await;
    let lost = written.iter().find(|value| !kept.contains(value));
    context.require(
        WRITES,
        lost.is_none(),
        format!("{lost:?} was acknowledged, and is missing"),
    );
}

fn usual() -> Options {
    Options {
        acls: true,
        ..everything()
    }
}

async fn step(lab: &Lab) {
    let Lab {
        context,
        east,
        west,
    } = lab;
    let one_of = |all: &[&'static str]| all[context.draw(all.len() as u64) as usize];
    let topic = one_of(&TOPICS);
    let at = &partition(topic, 0);
    let serial = context.world.serial().to_string();

    // Now and then somebody works on the copy.
    let site = if context.draw(6) == 0 { west } else { east };
    match context.draw(32) {
        0..8 => admin::write(east, at, &serial, Some(&serial)).await,
        8..14 => {
            let value = (context.draw(2) == 0).then_some(serial.as_str());
            admin::write(
                east,
                &partition("table", 0),
                one_of(&["a", "b", "c"]),
                value,
            )
            .await;
        }
        14..18 => {
            let end = site.offset(at, OffsetSpec::Latest, ReadUncommitted).await;
            let offset = Offset(context.draw(end.get().unsigned_abs() + 1) as i64);
            admin::commit(site, one_of(&GROUPS), at, offset).await;
        }
        18 => admin::delete_group(east, one_of(&GROUPS)).await,
        19..22 => admin::set(east, topic, "retention.ms", one_of(&["4000", "4000", "-1"])).await,
        22 => {
            admin::set(
                east,
                "table",
                "delete.retention.ms",
                one_of(&["500", "500", "3600000"]),
            )
            .await
        }
        23..25 => {
            admin::create_acl(
                site,
                admin::reading(Permission::Allow, one_of(&USERS), topic),
            )
            .await
        }
        25 => {
            admin::create_acl(
                east,
                admin::reading(Permission::Deny, one_of(&USERS), &format!("{topic}-s")),
            )
            .await
        }
        26 => admin::delete_acls(east).await,
        27..29 => {
            admin::pause(lab).await;
            context.did("mirror: paused");
        }
        29..31 => admin::resume(lab, false).await,
        _ => {
            let mut options = usual();
            match context.draw(3) {
                0 => options.throttle = NonZeroU64::new(200),
                1 => options.follow_deletions = true,
                _ => options.settings = [("retention.ms".to_owned(), "2000".to_owned())].into(),
            }
            admin::alter(lab, options).await;
        }
    }
}

async fn confirm_verify(lab: &Lab) {
    let audit = lab
        .west
        .eventually("verifying", async || verify(lab.pair(), &say).await)
        .await;
    if !audit.differences().is_empty() {
        return lab.context.did("mirror: verify failed");
    }

    let claim = Claim {
        lab,
        command: "verify",
        findings: Vec::from_iter(audit.findings),
        accepted: vec![
            Kind::WiderRight,
            Kind::InUse,
            Kind::Behind,
            Kind::Pending,
            Kind::Note,
        ],
    };
    for topic in TOPICS {
        claim.confirm(topic).await;
    }
}

/// Repeats `promote`, each time with the cure that its last refusal has named.
async fn take_over<'a>(lab: &'a Lab, topics: Option<&str>) -> Claim<'a> {
    let claim = RefCell::new(Claim {
        lab,
        command: "promote",
        findings: Vec::new(),
        accepted: vec![Kind::Note],
    });

    lab.interrupted(async || {
        let accepted = claim.borrow().accepted.clone();
        let terms = Terms {
            topics,
            accepted: &accepted,
            ..TERMS
        };

        // The audit of a command that is interrupted after its cut-over is never printed.
        let dry_run = audit_promotion(lab.pair(), terms, &say).await?;
        claim.borrow_mut().findings.extend(dry_run.findings);

        let error = match promote(lab.pair(), terms, &say).await {
            Ok(outcome) => {
                lab.context.confirm(
                    "promote",
                    outcome.late.iter().all(|late| late.starts_with("first-0")),
                    outcome.late.join("; "),
                );
                claim.borrow_mut().findings.extend(outcome.audit.findings);
                return Ok(());
            }
            Err(error) => error,
        };

        let refusal = error.to_string();
        if refusal.contains("resume --accept-loss") {
            admin::resume(lab, true).await;
            return Err(error);
        }
        for (kind, flag, what) in [
            (Kind::Loss, "--accept-loss", "mirror: refused a loss"),
            (
                Kind::WiderRight,
                "--accept-wider-rights",
                "mirror: refused a wider right",
            ),
            (Kind::Split, "--accept-split", "mirror: refused a split"),
            (
                Kind::InUse,
                "--allow-active-groups",
                "mirror: refused a group",
            ),
        ] {
            if refusal.contains(flag) {
                lab.context.did(what);
                claim.borrow_mut().accepted.push(kind);
            }
        }
        Err(error)
    })
    .await;
    claim.into_inner()
}

/// Producers of the east reach the west, beside new ones. Returns the acknowledged values.
async fn straggle(lab: &Lab) -> Vec<String> {
    let at = &partition("first", 0);
    let mut written = Vec::new();
    for producer in lab.east.producers(at).await.into_iter().take(3) {
        // The second is a producer of the west from before the mirror, with the same id.

        for who in ["straggler", "namesake"] {
            let value = format!("{who} {}", producer.id);
            if lab
                .west
                .produce(at, Some(&producer), &[&value])
                .await
                .is_ok()
            {
                written.push(value);
            }
        }

        let value = format!("new beside {}", producer.id);
        admin::write(&lab.west, at, &value, Some(&value)).await;
        written.push(value);
        lab.context.did("mirror: met a straggler");
    }
    written
}
