//! `sim hunt`: runs new seeds, and variations of the plans that reached rare marks, on all cores for
//! a given time, and reports the results.

use std::sync::{Mutex, PoisonError};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use clap::Args;
use serde_json::json;

use super::drawing::Drawing;
use super::failures::Failures;
use super::output::ProgressBar;
use super::{Problem, commit, jobs, root};
use crate::campaign::marks::{Unreached, unreached};
use crate::campaign::{Pool, Search, Tally};

/// Run new seeds for a given time
#[derive(Args)]
#[command(after_help = "\
Examples:
  cargo sim hunt --for 10m              ten minutes on all cores, with new seeds
  cargo sim hunt --for 8h --jobs 1      a night on one core
  cargo sim hunt --for 1h --focus sql   an hour on one subject
  cargo sim hunt --for 90s --json       the report as one JSON value")]
pub(super) struct Hunt {
    /// How long: a number with s, m or h, such as 10m.
    #[arg(long = "for", value_name = "TIME", value_parser = span)]
    time: Duration,
    /// The first seed; from the clock if not given.
    #[arg(long)]
    from: Option<u64>,
    #[command(flatten)]
    drawing: Drawing,
    /// How many seeds run at a time [default: the number of cores]
    #[arg(long)]
    jobs: Option<usize>,
    /// Print one JSON object.
    #[arg(long)]
    json: bool,
}

pub(super) fn span(text: &str) -> Result<Duration, String> {
    let wrong = || format!("`{text}` is not a time; expected a number with s, m or h, such as 10m");
    milena_sim_cluster::span::span(text).ok_or_else(wrong)
}

pub(super) fn hunt(hunt: &Hunt) -> Result<bool, Problem> {
    hunt.drawing.check()?;
    let from = match hunt.from {
        Some(from) => from,
        None => {
            let now = SystemTime::now().duration_since(UNIX_EPOCH)?;
            u64::try_from(now.as_nanos() % (1 << 48))?
        }
    };

    let mut tally = Tally::default();
    let mut failures = Failures::new(&root(), commit());
    let mut pool = Pool::new(jobs(hunt.jobs))?;
    super::output::mention_optimised_build();
    let progress = ProgressBar::new(hunt.time.as_secs(), "seconds", hunt.json);

    let search = Mutex::new(Search::new(from));
    let search = || search.lock().unwrap_or_else(PoisonError::into_inner);
    let fresh = |number| hunt.drawing.request(from.wrapping_add(number));

    // the pool stops asking for seeds when the time is up
    let begun = std::time::Instant::now();
    let work =
        std::iter::from_fn(|| (begun.elapsed() < hunt.time).then(|| search().next_run(fresh)));

    pool.run(work, |number, report| {
        search().take_in(number, &report);
        tally.take_in(&report);
        let can_go_on = failures.take_in(&report, &[], &progress);
        let reported = format!("{} seeds, {} failed", tally.runs, failures.len());
        progress.at(progress.elapsed().as_secs(), reported);
        can_go_on
    })?;

    progress.clear();
    failures.check_saved()?;

    let varied = search().varied();
    let marks = unreached(&root(), &tally)?;
    print_summary(
        hunt,
        from,
        varied,
        &tally,
        &failures,
        marks,
        progress.elapsed(),
    );
    Ok(failures.is_empty())
}

fn print_summary(
    hunt: &Hunt,
    from: u64,
    varied: u64,
    tally: &Tally,
    failures: &Failures,
    marks: Option<Unreached>,
    elapsed: Duration,
) {
    let seconds = elapsed.as_secs_f64().max(0.001);
    let (virtual_seconds, _) = tally.get("virtual seconds");
    let per_second = tally.runs as f64 / seconds;
    let hours_an_hour = virtual_seconds as f64 / seconds;

    if hunt.json {
        let summary = json!({
            "from": from,
            "runs": tally.runs,
            "varied": varied,
            "seconds": seconds,
            "seeds_per_second": per_second,
            "simulated_hours_per_hour": hours_an_hour,
            "failures": failures.json(),
            "marks": marks,
            "sums": super::run::sums_json(tally),
        });
        say!("{summary}");
        return;
    }

    say!("marks, in how many of 1000 runs:");
    for (name, sum, runs) in tally.iter() {
        if let Some(mark) = name.strip_prefix("mark: ") {
            let per_1000 = runs * 1000 / tally.runs.max(1);
            say!("{per_1000:>5}  {mark} ({sum} times)");
        }
    }

    if let Some(marks) = marks {
        say!("{marks}");
    }

    for line in failures.by_fingerprint() {
        say!("{line}");
    }
    failures.explain_first();

    say!("{varied} runs varied a plan that had reached a rare mark");
    say!(
        "{} seeds from {from}, {} failed; {seconds:.0} s, {per_second:.1} seeds a second, \
         {hours_an_hour:.0} simulated hours an hour",
        tally.runs,
        failures.len()
    );
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_are_read_with_their_unit() {
        assert_eq!(span("90s"), Ok(Duration::from_secs(90)));
        assert_eq!(span("10m"), Ok(Duration::from_secs(600)));
        assert_eq!(span("2h"), Ok(Duration::from_secs(7_200)));
        for wrong in ["", "m", "10", "10 m", "-1s", "99999999999999999999h", "1d"] {
            assert!(span(wrong).unwrap_err().contains("expected"), "{wrong}");
        }
    }
}
