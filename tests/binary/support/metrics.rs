//! Reads the metrics of a node.

use super::http;

/// One answer of `/metrics`.
pub struct Scrape {
    pub text: String,
}

impl Scrape {
    /// Asks the `metrics://` listener on this port of the loopback address.
    pub fn of(port: u16) -> Scrape {
        let (status, text) =
            http::send(&format!("127.0.0.1:{port}"), "GET /metrics", "", "").unwrap();
        assert_eq!(status, 200, "{text}");
        Scrape { text }
    }

    /// The value of the series of `name` that has exactly `labels`.
    pub fn value(&self, name: &str, labels: &[(&str, &str)]) -> Option<f64> {
        let series = self.series(name, labels);
        let exact = series.iter().find(|(count, _)| *count == labels.len());
        exact.map(|(_, value)| *value)
    }

    /// The values of all series of `name` that have at least `labels`.
    pub fn values(&self, name: &str, labels: &[(&str, &str)]) -> Vec<f64> {
        let series = self.series(name, labels);
        series.into_iter().map(|(_, value)| value).collect()
    }

    /// The sum of [`Scrape::values`]; `None` if there are none.
    pub fn sum(&self, name: &str, labels: &[(&str, &str)]) -> Option<f64> {
        let values = self.values(name, labels);
        values.into_iter().reduce(|sum, value| sum + value)
    }

    /// The number of labels and the value of each matching series. No label may contain a comma.
    fn series(&self, name: &str, labels: &[(&str, &str)]) -> Vec<(usize, f64)> {
        let mut found = Vec::new();
        for line in self.text.lines().filter(|line| line.starts_with(name)) {
            let (series, value) = line.rsplit_once(' ').expect("a series has a value");
            let (metric, rest) = series.split_once('{').unwrap_or((series, ""));
            let all: Vec<&str> = rest.trim_end_matches('}').split_terminator(',').collect();

            let has_labels = labels
                .iter()
                .all(|(key, value)| all.contains(&format!("{key}=\"{value}\"").as_str()));
            if metric == name && has_labels {
                found.push((all.len(), value.parse().expect("a value is a number")));
            }
        }
        found
    }
}
