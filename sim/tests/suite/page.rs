//! Tests the page of a run in a real browser without a window: it tells the story, searches, and
//! shows the same causes of an event as the simulator. Skipped if there is no Chromium in the path.

use std::path::PathBuf;

use milena_sim::draw::draw;
use milena_sim::view::{About, Telling, View, browser, dump, page, page_with_story};
use serde_json::Value;

use crate::explain::FAILING_PLAN;
use crate::support::{recorded, sim};

fn page_of(seed: u64) -> (View, String) {
    let (outcome, view) = recorded(draw(seed));
    let title = format!("seed {seed} <&> \u{e9}");
    let plan = "</script><script>document.title = 'broken out'</script><!--<script>".to_owned();
    let mut about = About::of(&outcome.result, &view, title, plan, "0123".to_owned());
    about.stall = outcome.counts.longest_stall;
    let telling = Telling::of(&outcome.result.trace, outcome.result.failure.as_ref());
    let page = page_with_story(&view, &about, &telling);
    (view, page)
}

/// The page that a command writes for a scenario. Its files last as long as it does.
struct ScenarioPage {
    folder: PathBuf,
}

impl ScenarioPage {
    /// Runs `command`, which must exit with `code`, on a file with this name and text.
    fn of(command: &str, name: &str, text: &str, code: i32) -> ScenarioPage {
        let unique = format!("milena-{command}-{name}-{}", std::process::id());
        let folder = std::env::temp_dir().join(unique);
        let scenario = folder.join(format!("{name}.txt"));
        std::fs::create_dir_all(&folder).unwrap();
        std::fs::write(&scenario, text).unwrap();

        let page = ScenarioPage { folder };
        let file = page.file();
        let paths = [&scenario, &file].map(|path| path.to_str().unwrap());
        sim(&[command, paths[0], "--html", paths[1]], code);
        page
    }

    fn file(&self) -> PathBuf {
        self.folder.join("run.html")
    }

    /// The data in the script called `id`.
    fn data(&self, id: &str) -> Value {
        let page = std::fs::read_to_string(self.file()).unwrap();
        let opening = format!(r#"<script id="{id}" type="application/json">"#);
        serde_json::from_str(between(&page, &opening, "</script>")).unwrap()
    }
}

impl Drop for ScenarioPage {
    fn drop(&mut self) {
        let _ = std::fs::remove_dir_all(&self.folder);
    }
}

const START: &str =
    "start n1\n----\nn1 serves\n\ncreate-topic orders\n----\norders has 1 partition\n\n";

fn skip_without_browser() {
    println!("missing program: chromium (Debian: apt-get install chromium)");
    assert_ne!(std::env::var("MILENA_REQUIRE_PROGRAMS").as_deref(), Ok("1"));
}

#[test]
fn a_page_loads_nothing_else() {
    let (_, page) = page_of(3);
    for outside in ["http://", "https://", "src=", "@import", "url("] {
        let from = page.split(r#"<script id="run""#).next().unwrap();
        let code = page.split_once(r#"<script type="module">"#).unwrap().1;
        assert!(
            !from.contains(outside) && !code.contains(outside),
            "{outside}"
        );
    }

    assert_eq!(
        page.matches("</script>").count(),
        4,
        "the text of a plan cannot end a script"
    );
    assert!(!page.contains("<!--"), "nor can it keep one open");
}

#[test]
fn a_browser_searches_and_shows_causes() {
    let Some(browser) = browser() else {
        return skip_without_browser();
    };

    let (view, page) = page_of(42);
    let file = std::env::temp_dir().join(format!("milena-page-{}.html", std::process::id()));
    std::fs::write(&file, page).unwrap();
    let dom = |fragment: &str| dump(&browser, &file, fragment).expect("the browser runs");
    let loaded = dom("");
    assert!(
        loaded.contains("seed 42 &lt;&amp;&gt; \u{e9}</span>")
            && loaded.contains("nothing was broken"),
        "{}",
        tail(&loaded)
    );
    let (_, stall) = loaded.split_once(r#"<span id="stall">"#).unwrap();
    let (stall, _) = stall.split_once("</span>").unwrap();
    assert!(
        stall.starts_with("longest stall: ") && stall.contains(" waited "),
        "{stall}"
    );
    assert!(
        !loaded.contains("<title>broken out"),
        "a plan is shown as text"
    );

    // the third acknowledgement, found by searching for its kind
    let wanted = (0..view.moments.len())
        .filter(|at| view.moments[*at].kind == "acknowledged")
        .nth(2)
        .unwrap();

    let step = view.moments[wanted].step;
    for fragment in ["q=acknowledged&hit=3".to_owned(), format!("step={step}")] {
        let shown = dom(&fragment);
        let kinds: Vec<String> = items(&shown, "why");
        let expected: Vec<String> = view
            .why(wanted)
            .iter()
            .map(|at| view.moments[*at].kind.clone())
            .collect();
        assert_eq!(kinds, expected, "{fragment}");
        assert!(shown.contains(&format!("step {step}")));
    }

    // a click on the cause selects it, and the chain stays
    let moved = dom(&format!("step={step}&cause=2"));
    assert!(moved.contains(&format!("step {}", view.moments[view.why(wanted)[2]].step)));
    assert_eq!(items(&moved, "why").len(), view.why(wanted).len());
    let _ = std::fs::remove_file(&file);
}

#[test]
fn a_page_opens_at_the_failure() {
    let Some(browser) = browser() else {
        return skip_without_browser();
    };

    let (outcome, view) = recorded(FAILING_PLAN.parse().unwrap());
    let blank = String::new;
    let about = About::of(&outcome.result, &view, blank(), blank(), blank());
    let file = std::env::temp_dir().join(format!("milena-failure-{}.html", std::process::id()));
    std::fs::write(&file, page(&view, &about)).unwrap();
    let shown = dump(&browser, &file, "").expect("the browser runs");
    std::fs::remove_file(&file).unwrap();

    let mut expected = vec!["failure".to_owned()];
    for index in about.broken.unwrap().events.into_iter().rev() {
        expected.push(view.moments[index].kind.clone());
    }
    assert_eq!(items(&shown, "why"), expected);
}

#[test]
fn the_page_of_a_failed_scenario_says_why_it_failed() {
    let cases = [
        (
            "untrue",
            "expect leader orders-0 n2\n",
            "`expect leader orders-0 n2`",
        ),
        (
            "output",
            "produce orders-0 tea\n----\nrefused\n",
            "+ acknowledged at orders-0@0",
        ),
    ];
    for command in ["scenario", "replay"] {
        for (name, last, reason) in cases {
            let page = ScenarioPage::of(command, name, &format!("{START}{last}"), 1);
            let broken = &page.data("run")["about"]["broken"];
            assert!(
                broken.as_str().is_some_and(|why| why.contains(reason)),
                "{command} {name}: {broken}"
            );
        }

        let page = ScenarioPage::of(command, "passes", START, 0);
        assert_eq!(page.data("run")["about"]["broken"], Value::Null);
    }
}

#[test]
fn a_page_has_more_faults_than_fit_in_a_story() {
    let faults = "cut c1 n1\n\ntick 1s\n\nheal\n\ntick 1s\n\n".repeat(30);
    let page = ScenarioPage::of("scenario", "faults", &format!("{START}{faults}"), 0);
    let story = page.data("story-data");

    let lines = story["lines"].as_array().unwrap();
    assert_eq!(
        lines
            .iter()
            .filter(|line| line["fault"].is_string())
            .count(),
        30
    );

    // The timeline shows each cut on the lanes of both machines, until it is healed.
    let cuts = story["cuts"].as_array().unwrap();
    assert_eq!(cuts.len(), 60);
    assert!(
        cuts.iter()
            .all(|cut| cut["from"].as_u64() < cut["to"].as_u64())
    );
}

#[test]
fn a_page_opens_with_the_story_and_its_comments() {
    let Some(browser) = browser() else {
        return skip_without_browser();
    };

    let text = format!(
        "{START}# Before <u>it.\nproduce orders-0 <u>tea\n----\nacknowledged at orders-0@0\n\n# After it.\n"
    );
    let page = ScenarioPage::of("scenario", "{{data}}", &text, 0);
    let dom = |fragment: &str| dump(&browser, &page.file(), fragment).expect("the browser runs");

    let opened = dom("");
    assert!(opened.contains(r#"<section id="timeline" aria-label="Timeline" hidden"#));
    assert!(!opened.contains("<u>"), "users' text stays text");

    let lines = between(&opened, r#"<ol id="lines">"#, "</ol>");
    let places = [
        "is created",
        "Before &lt;u&gt;it.",
        "acknowledges “&lt;u&gt;tea”",
        "After it.",
    ]
    .map(|words| {
        lines
            .find(words)
            .unwrap_or_else(|| panic!("no `{words}` in {lines}"))
    });
    assert!(places.is_sorted(), "{lines}");

    // The replicas are those at the cursor.
    let has_record =
        |dom: &str| between(dom, r#"<div id="replicas""#, r#"<p id="legend""#).contains("tea");
    let acknowledged = dom("line=2");
    assert!(!has_record(&opened) && has_record(&acknowledged));

    // A line leads to its event on the timeline.
    let link = between(&acknowledged, r##"<a id="event" href="#"##, "\"").replace("&amp;", "&");
    let timeline = dom(&link);
    assert!(timeline.contains(r#"<section id="story" aria-label="Story" hidden"#));
    assert!(between(&timeline, r#"<div id="what">"#, "</p>").contains("Produce"));
}

fn between<'t>(text: &'t str, start: &str, end: &str) -> &'t str {
    let (_, rest) = text
        .split_once(start)
        .unwrap_or_else(|| panic!("no `{start}`"));
    rest.split_once(end)
        .unwrap_or_else(|| panic!("no `{end}`"))
        .0
}

/// The kinds in the list called `id`.
fn items(dom: &str, id: &str) -> Vec<String> {
    let from = dom
        .find(&format!(r#"<ol id="{id}">"#))
        .expect("the page has the list");
    let list = &dom[from..from + dom[from..].find("</ol>").expect("a list ends")];
    list.split("<b>")
        .skip(1)
        .map(|item| item.split("</b>").next().unwrap_or_default().to_owned())
        .collect()
}

fn tail(text: &str) -> &str {
    &text[text.len().saturating_sub(2_000)..]
}
