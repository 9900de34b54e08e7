//! Prints mirrors, and the results of their procedures.

use std::collections::BTreeMap;

use milena_client::Client;
use milena_mirror_admin::{Audit, Covered, Outcome, Reversal};
use milena_mirror_rules::{MirrorReport, PartitionReport, Phase};
use milena_terminal::{Problem, output};
use serde_json::{Value, json};

use crate::command::dry_run::DryRun;

pub fn list(mirrors: &BTreeMap<String, MirrorReport>, is_json: bool) {
    if is_json {
        output::json_array(mirrors.iter().map(|(name, report)| summary(name, report)));
        return;
    }

    let mut rows = Vec::new();
    for (name, report) in mirrors {
        rows.push(vec![
            name.clone(),
            report.mirror.source.servers.join(","),
            report.mirror.phase.name().to_owned(),
            report.topics.len().to_string(),
            report.lag().to_string(),
            problems(report).len().to_string(),
            seconds(report.lag_ms()),
        ]);
    }
    output::table(
        &[
            "MIRROR", "SOURCE", "PHASE", "TOPICS", "LAG", "PROBLEMS", "BEHIND",
        ],
        &rows,
    );
}

pub fn describe(name: &str, report: &MirrorReport, is_json: bool) {
    if is_json {
        return print_json(&details(name, report));
    }

    let mirror = &report.mirror;
    print(&format!(
        "mirror {name} of `{}` from {}: {}",
        mirror.options.topics,
        mirror.source.servers.join(","),
        mirror.phase.name()
    ));

    let number = |value: Option<i64>| value.map_or("-".to_owned(), |value| value.to_string());
    let mut rows = Vec::new();
    for (topic, index, reported) in report.partitions() {
        rows.push(vec![
            topic.to_owned(),
            index.to_string(),
            number(reported.map(PartitionReport::copied_end)),
            number(reported.and_then(source_end)),
            number(reported.and_then(PartitionReport::lag)),
            state(report.phase_of(topic), reported).to_owned(),
            seconds(reported.and_then(|reported| reported.progress.lag_ms)),
        ]);
    }
    output::table(
        &[
            "TOPIC",
            "PARTITION",
            "COPIED",
            "SOURCE",
            "LAG",
            "STATE",
            "BEHIND",
        ],
        &rows,
    );
    for sentence in problems(report).iter().chain(&losses(report)) {
        print(sentence);
    }
}

/// Fails if the source has changed after it seemed to stand still.
pub fn outcome(name: &str, outcome: &Outcome, is_json: bool) -> Result<(), Problem> {
    if is_json {
        let mut value = details(name, &outcome.report);
        value["late"] = json!(outcome.late);
        value["notes"] = Value::from_iter(
            outcome
                .audit
                .findings
                .iter()
                .map(|finding| finding.text.as_str()),
        );
        value["audit"] = audit_json(&outcome.audit);
        print_json(&value);
    } else {
        describe(name, &outcome.report, false);
        audit(&outcome.audit, false);
        for sentence in &outcome.late {
            print(sentence);
        }
    }

    if !outcome.late.is_empty() {
        return Err("the topics take writes, but the source got late writes or commits".to_owned());
    }
    Ok(())
}

/// Fails if the two sides differ.
pub fn verification(result: &Audit, is_json: bool) -> Result<(), Problem> {
    let findings = result.differences();
    if is_json {
        let partitions = result.partitions.iter().map(|compared| {
            json!({
                "topic": compared.partition.topic.as_str(),
                "partition": compared.partition.partition.get(),
                "compared_start": compared.shared.start.get(),
                "compared_end": compared.shared.end.get(),
                "source_start": compared.source.start.get(),
                "source_end": compared.source.end.get(),
                "difference": compared.difference,
            })
        });
        print_json(&json!({
            "partitions": Vec::from_iter(partitions),
            "differences": findings,
            "audit": audit_json(result),
        }));
    } else {
        let mut rows = Vec::new();
        for compared in &result.partitions {
            let verdict = if compared.difference.is_some() {
                "differs"
            } else if compared.shared == compared.source {
                "equal"
            } else {
                "equal where compared"
            };
            rows.push(vec![
                compared.partition.to_string(),
                format!("{}..{}", compared.source.start, compared.source.end),
                format!("{}..{}", compared.shared.start, compared.shared.end),
                verdict.to_owned(),
            ]);
        }
        output::table(&["PARTITION", "SOURCE", "COMPARED", "RESULT"], &rows);
        audit(result, false);
    }

    if !findings.is_empty() {
        return Err("the copy differs from its source".to_owned());
    }
    Ok(())
}

/// Prints the findings, and what the audit has covered.
pub fn audit(audit: &Audit, is_json: bool) {
    if is_json {
        return print_json(&json!({ "audit": audit_json(audit) }));
    }

    for finding in &audit.findings {
        print(&finding.to_string());
    }
    let Covered {
        partitions,
        groups,
        queues,
        settings,
        acls,
    } = audit.covered;
    print(&format!(
        "compared with the source: partitions {partitions} (batch by batch {}), groups {groups}, \
         queues {queues}, settings {settings}, ACLs {acls}",
        audit.partitions.len()
    ));
    print("not compared: users, quotas, and what the login cannot see");
}

/// Prints what the patterns of a mirror match at its source.
pub async fn patterns(source: &Client, report: &MirrorReport) {
    match milena_mirror_admin::patterns(source, report).await {
        Ok(found) => {
            for sentence in &found.matches {
                output::progress(output::printable(sentence));
            }
            for warning in &found.warnings {
                output::problem(output::printable(warning));
            }
        }
        Err(error) => output::problem(format_args!("the patterns were not tried: {error}")),
    }
}

pub fn reversal(reversal: &Reversal, dry_run: DryRun) {
    // A real reversal has shown its findings before it changed anything.
    if dry_run.is_on {
        audit(&reversal.audit, false);
    }

    for tail in &reversal.tails {
        let topic = &tail.topic;
        let saved_in = &tail.saved_in;
        print(&match (tail.replaced_because, dry_run.is_on) {
            (Some(reason), true) => {
                format!("would copy {topic} anew, and keep its tail in {saved_in} ({reason})")
            }
            (Some(reason), false) => {
                format!("{topic} is copied anew; its tail is in {saved_in} ({reason})")
            }
            (None, true) => format!("would cut {topic}, and keep its tail in {saved_in}"),
            (None, false) => format!("{topic} is cut; its tail is in {saved_in}"),
        });
    }
}

fn audit_json(audit: &Audit) -> Value {
    let findings = audit
        .findings
        .iter()
        .map(|finding| json!({ "kind": finding.kind.name(), "text": finding.text }));
    json!({
        "findings": Vec::from_iter(findings),
        "partitions": audit.covered.partitions,
        "partitions_read": audit.partitions.len(),
        "groups": audit.covered.groups,
        "queues": audit.covered.queues,
        "settings": audit.covered.settings,
        "acls": audit.covered.acls,
    })
}

fn seconds(millis: Option<i64>) -> String {
    millis.map_or("-".to_owned(), |millis| format!("{}s", millis / 1_000))
}

fn summary(name: &str, report: &MirrorReport) -> Value {
    json!({
        "name": name,
        "source": report.mirror.source,
        "options": report.mirror.options,
        "phase": report.mirror.phase.name(),
        "topics": report.topics.len(),
        "lag": report.lag(),
        "lag_ms": report.lag_ms(),
        "problems": problems(report),
    })
}

fn details(name: &str, report: &MirrorReport) -> Value {
    let mut partitions = Vec::new();
    for (topic, index, reported) in report.partitions() {
        partitions.push(json!({
            "topic": topic,
            "partition": index,
            "copied_end": reported.map(PartitionReport::copied_end),
            "source_end": reported.and_then(source_end),
            "lag": reported.and_then(PartitionReport::lag),
            "lag_ms": reported.and_then(|reported| reported.progress.lag_ms),
            "state": state(report.phase_of(topic), reported),
        }));
    }

    let mut value = summary(name, report);
    value["partitions"] = Value::Array(partitions);
    value["losses"] = json!(losses(report));
    value
}

fn source_end(reported: &PartitionReport) -> Option<i64> {
    reported
        .state
        .cut
        .as_ref()
        .map_or(reported.progress.source_end, |cut| cut.source_end)
}

fn state(phase: Phase, reported: Option<&PartitionReport>) -> &'static str {
    let Some(reported) = reported else {
        return "unknown";
    };
    match &reported.progress.error {
        _ if reported.is_writable() => "writable",
        _ if phase == Phase::CutOver => "opening",
        _ if phase == Phase::Restoring => "restoring",
        Some(error) if error.is_stop() => "stopped",
        _ if phase != Phase::Following => "paused",
        _ if reported.progress.is_checked => "following",
        _ => "waiting",
    }
}

fn problems(report: &MirrorReport) -> Vec<String> {
    let mut problems = report.problems.clone();
    for (topic, index, reported) in report.partitions() {
        let Some(reported) = reported else {
            problems.push(format!("{topic}-{index}: no leader answers"));
            continue;
        };
        if let Some(error) = &reported.progress.error
            && (error.is_stop() || !reported.is_writable())
        {
            problems.push(format!("{topic}-{index}: {error}"));
        }
    }
    problems
}

/// What a cut-over has left out or torn.
fn losses(report: &MirrorReport) -> Vec<String> {
    let mut losses = Vec::new();
    for (topic, index, reported) in report.partitions() {
        let Some(cut) = reported.and_then(|reported| reported.state.cut.as_ref()) else {
            continue;
        };

        if let Some(source_end) = cut.source_end.filter(|end| *end > cut.end) {
            losses.push(format!(
                "{topic}-{index}: offsets {} to {} of the source are missing",
                cut.end,
                source_end - 1
            ));
        }
        for open in &cut.aborted {
            losses.push(format!(
                "{topic}-{index}: aborted the transaction of producer {} from offset {}; it may be \
                 committed in the source and in other partitions",
                open.producer_id, open.first_offset
            ));
        }
        if cut.aborted_count > cut.aborted.len() {
            losses.push(format!(
                "{topic}-{index}: aborted {} transactions in all",
                cut.aborted_count
            ));
        }
    }
    losses
}

fn print(sentence: &str) {
    output::line(output::printable(sentence));
}

fn print_json(value: &Value) {
    output::line(output::printable_json(&value.to_string()));
}
