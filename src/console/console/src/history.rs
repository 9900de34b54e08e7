//! The last samples of rates, sizes and lags, for plots. Pure.

use std::collections::{BTreeMap, VecDeque};

use milena_types::{NodeId, Timestamp, TopicName};

const SAMPLES_MAX: usize = 180;
const COARSE_STEP_MS: i64 = 5000;
/// Further series have no plot.
const SERIES_MAX: usize = 50_000;

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Scope {
    Cluster,
    Broker(NodeId),
    Topic(TopicName),
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Series {
    /// Records per second.
    Rate(Scope),
    /// The bytes of all replicas.
    Size(Scope),
    /// The lag of a group in one topic, since a user may not see all its topics.
    Lag(String, TopicName),
}

/// The times at which a value changed; `None` while it was unknown. Most topics of a large cluster
/// are idle, and have one entry.
type Changes = VecDeque<(Timestamp, Option<f64>)>;

/// The newest samples, and before them one for every few seconds.
#[derive(Default)]
pub struct Plots {
    fine: History,
    coarse: History,
}

impl Plots {
    pub fn add(&mut self, time: Timestamp, values: BTreeMap<Series, f64>) {
        let last = self.coarse.times.back();
        if last.is_none_or(|last| last.get() / COARSE_STEP_MS != time.get() / COARSE_STEP_MS) {
            self.coarse.add(time, values.clone());
        }
        self.fine.add(time, values);
    }

    /// The known values with their times, oldest first.
    pub fn points(&self, series: &Series) -> Vec<(i64, f64)> {
        let mut points = self.coarse.points(series);
        points.retain(|(time, _)| *time < self.fine.times[0].get());
        points.extend(self.fine.points(series));
        points
    }
}

#[derive(Default)]
struct History {
    times: VecDeque<Timestamp>,
    series: BTreeMap<Series, Changes>,
}

impl History {
    fn add(&mut self, time: Timestamp, mut values: BTreeMap<Series, f64>) {
        // The clock was set back.
        if self.times.back().is_some_and(|last| *last >= time) {
            *self = History::default();
        }

        if self.times.len() == SAMPLES_MAX {
            self.times.pop_front();
        }
        self.times.push_back(time);

        let oldest = self.times[0];
        self.series.retain(|series, changes| {
            let value = values.remove(series);
            if changes.back().is_none_or(|(_, last)| *last != value) {
                changes.push_back((time, value));
            }
            while changes.get(1).is_some_and(|(since, _)| *since <= oldest) {
                changes.pop_front();
            }
            changes.iter().any(|(_, value)| value.is_some())
        });

        let room = SERIES_MAX - self.series.len();
        for (series, value) in values.into_iter().take(room) {
            self.series.insert(series, [(time, Some(value))].into());
        }
    }

    fn points(&self, series: &Series) -> Vec<(i64, f64)> {
        let Some(changes) = self.series.get(series) else {
            return Vec::new();
        };

        let mut points = Vec::new();
        for time in &self.times {
            let earlier = changes.partition_point(|(since, _)| since <= time);
            if let Some((_, Some(value))) = changes.range(..earlier).next_back() {
                points.push((time.get(), *value));
            }
        }
        points
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const RATE: Series = Series::Rate(Scope::Cluster);

    fn history_of(values: impl IntoIterator<Item = Option<f64>>) -> History {
        let mut history = History::default();
        for (time, value) in (0..).zip(values) {
            let values = BTreeMap::from_iter(value.map(|value| (RATE, value)));
            history.add(Timestamp(time), values);
        }
        history
    }

    #[test]
    fn a_sample_each_second_still_covers_fifteen_minutes() {
        let mut plots = Plots::default();
        for second in 0..1000 {
            plots.add(Timestamp(second * 1000), [(RATE, 1.0)].into());
        }

        let seconds = Vec::from_iter(plots.points(&RATE).iter().map(|(time, _)| time / 1000));
        assert_eq!(
            seconds,
            Vec::<i64>::from_iter((100..820).step_by(5).chain(820..1000))
        );
    }

    #[test]
    fn an_unknown_value_has_no_point() {
        let history = history_of([None, Some(1.0), Some(1.0), None, Some(2.0)]);
        assert_eq!(history.points(&RATE), [(1, 1.0), (2, 1.0), (4, 2.0)]);
    }

    #[test]
    fn old_samples_and_series_that_have_ended_are_forgotten() {
        let growing = history_of((0..500).map(|value| Some(f64::from(value))));
        assert_eq!(growing.points(&RATE)[0], (320, 320.0));
        assert_eq!(growing.series[&RATE].len(), SAMPLES_MAX);

        let idle = history_of([Some(0.0); 500]);
        assert_eq!(idle.points(&RATE).len(), SAMPLES_MAX);
        assert_eq!(idle.series[&RATE].len(), 1);

        let ended = history_of([Some(1.0)].into_iter().chain([None; SAMPLES_MAX]));
        assert!(ended.series.is_empty());
    }
}
