//! A run as a single HTML page that loads nothing else. The page only draws: events, causes and
//! layers are computed before.
//!
//! It has two views: the story (`telling.rs`, `story.js`), and the timeline of all events (`page.js`).

mod telling;

use std::collections::BTreeMap;

use milena_world::RunResult;
use serde_json::{Value, json};

use super::cause::is_visible;
use super::{Explanation, Layer, View};
use crate::observation::Stall;

pub use telling::Telling;

/// The most events on a page, so that browsers stay fast.
pub const MOMENTS_MAX: usize = 200_000;

/// The header of a page.
#[derive(Clone, Debug)]
pub struct About {
    /// What was run.
    pub title: String,
    /// The plan, as text.
    pub plan: String,
    /// The commit of the code that ran.
    pub commit: String,
    /// The failure, if there is one.
    pub broken: Option<Explanation>,
    /// The run's hash. A served cluster has none: it cannot be replayed, and nothing checks it.
    pub hash: Option<u64>,
    /// How many events it had.
    pub events: u64,
    /// The duration in virtual time.
    pub simulated_ns: u64,
    /// The longest wait of a client, if waits were measured.
    pub stall: Option<Stall>,
}

impl About {
    /// The header for the run with this result and view.
    pub fn of(
        result: &RunResult,
        view: &View,
        title: String,
        plan: String,
        commit: String,
    ) -> About {
        let failure = result.failure.as_ref();
        About {
            title,
            plan,
            commit,
            broken: failure.map(|failure| Explanation::of(view, failure)),
            hash: Some(result.hash),
            events: result.events,
            simulated_ns: u64::try_from(result.simulated.as_nanos()).unwrap_or(u64::MAX),
            stall: None,
        }
    }
}

/// A page that has only the timeline.
pub fn page(view: &View, about: &About) -> String {
    html(view, about, None)
}

/// A page that opens with the story of the run, and has the timeline as its second view.
pub fn page_with_story(view: &View, about: &About, telling: &Telling) -> String {
    html(view, about, Some(telling))
}

fn html(view: &View, about: &About, telling: Option<&Telling>) -> String {
    let visible: Vec<usize> = (0..view.moments.len())
        .filter(|index| is_visible(&view.moments[*index]))
        .collect();
    let left_out = visible.len().saturating_sub(MOMENTS_MAX);
    let kept = &visible[left_out..];
    let nearest = nearest_shown(view, kept);

    // `</script>` would end the script that contains the data, and `<!--<script>` would keep it open
    let as_script = |data: Value| data.to_string().replace('<', "\\u003c");
    let data = as_script(data(view, about, kept, &nearest, left_out));
    let story = as_script(json!(telling.map(|telling| telling.data(&nearest))));
    let title = about.title.replace('&', "&amp;").replace('<', "&lt;");

    // In the order of the page. What is filled in is not searched, since it can contain any text.
    let parts = [
        ("{{title}}", title.as_str()),
        ("{{css}}", include_str!("page/page.css")),
        ("{{story-css}}", include_str!("page/story.css")),
        ("{{data}}", data.as_str()),
        ("{{story}}", story.as_str()),
        ("{{story-js}}", include_str!("page/story.js")),
        ("{{js}}", include_str!("page/page.js")),
    ];

    let mut page = String::new();
    let mut rest = include_str!("page/page.html");
    for (name, text) in parts {
        let (before, after) = rest.split_once(name).expect("the page has each part");
        page.extend([before, text]);
        rest = after;
    }
    page + rest
}

/// Words by number, since a page has each word only once.
#[derive(Default)]
struct Words(BTreeMap<String, usize>);

impl Words {
    fn number(&mut self, word: &str) -> usize {
        let next = self.0.len();
        *self.0.entry(word.to_owned()).or_insert(next)
    }

    fn in_order(&self) -> Vec<&str> {
        let mut words: Vec<(&str, usize)> = self
            .0
            .iter()
            .map(|(word, number)| (word.as_str(), *number))
            .collect();
        words.sort_by_key(|(_, number)| *number);
        words.into_iter().map(|(word, _)| word).collect()
    }
}

fn data(
    view: &View,
    about: &About,
    kept: &[usize],
    nearest: &[Option<usize>],
    left_out: usize,
) -> Value {
    let mut columns = Columns::default();
    for index in kept {
        columns.push(view, *index, nearest);
    }

    let simulated_us = about.simulated_ns / 1_000;
    let stall = about.stall.map(|stall| {
        let from = stall.from.as_micros() as u64;
        let to = (stall.from + stall.span).as_micros() as u64;
        json!({ "from": from, "to": to, "text": stall.to_string() })
    });

    let evidence: Vec<usize> = about
        .broken
        .iter()
        .flat_map(|broken| &broken.events)
        .filter_map(|index| nearest[*index])
        .collect();

    json!({
        "about": {
            "title": about.title,
            "plan": about.plan,
            "commit": about.commit,
            "broken": about.broken.as_ref().map(Explanation::summary),
            "evidence": evidence,
            "hash": about.hash.map(|hash| format!("{hash:016x}")),
            "events": about.events,
            "simulated": simulated_us,
            "left_out": left_out,
            "stall": stall,
        },
        "nodes": columns.nodes.in_order(),
        "kinds": columns.kinds.in_order(),
        "subjects": columns.subjects.in_order(),
        "layers": Layer::ALL.map(|layer| layer.to_string()),
        "t": columns.times,
        "s": columns.steps,
        "n": columns.node,
        "k": columns.kind,
        "l": columns.layer,
        "u": columns.subject,
        "d": columns.details,
        "c": columns.causes,
        "o": columns.offsets,
        "g": columns.origins,
    })
}

/// For each moment the index of the shown moment that it is, or that led to it; `None` if there is
/// none.
fn nearest_shown(view: &View, kept: &[usize]) -> Vec<Option<usize>> {
    let mut nearest: Vec<Option<usize>> = Vec::with_capacity(view.moments.len());
    let mut numbers = (0..).zip(kept).peekable();
    for (index, moment) in view.moments.iter().enumerate() {
        let shown = match numbers.next_if(|(_, kept)| **kept == index) {
            Some((number, _)) => Some(number),
            None => moment.causes.first().and_then(|cause| nearest[*cause]),
        };
        nearest.push(shown);
    }
    nearest
}

/// The shown moments as one array for each field.
#[derive(Default)]
struct Columns {
    nodes: Words,
    kinds: Words,
    subjects: Words,
    times: Vec<u64>,
    steps: Vec<u64>,
    node: Vec<usize>,
    kind: Vec<usize>,
    layer: Vec<usize>,
    subject: Vec<usize>,
    details: Vec<String>,
    causes: Vec<Vec<usize>>,
    offsets: Vec<Value>,
    origins: Vec<i64>,
}

impl Columns {
    fn push(&mut self, view: &View, index: usize, nearest: &[Option<usize>]) {
        let moment = &view.moments[index];
        self.times.push(moment.at_ns / 1_000);
        self.steps.push(moment.step);
        self.node.push(self.nodes.number(&moment.node));
        self.kind.push(self.kinds.number(&moment.kind));
        self.layer.push(moment.layer as usize);
        self.subject.push(self.subjects.number(&moment.subject));
        self.details.push(moment.detail.clone());

        let causes = moment.causes.iter().filter_map(|cause| nearest[*cause]);
        self.causes.push(causes.collect());
        self.offsets.push(match moment.offsets {
            Some((low, high)) => json!([low, high]),
            None => json!(0),
        });
        let origin = moment.origin.and_then(|origin| nearest[origin]);
        self.origins.push(origin.map_or(-1, |origin| origin as i64));
    }
}
