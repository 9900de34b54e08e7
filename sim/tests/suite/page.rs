//! Tests the page of a run in a real browser without a window: it loads, searches, and shows the
//! same causes of an event as the simulator. Skipped if there is no Chromium in the path.

use milena_sim::draw::draw;
use milena_sim::view::{About, View, browser, dump, page};

use crate::explain::FAILING_PLAN;
use crate::support::recorded;

fn page_of(seed: u64) -> (View, String) {
    let (outcome, view) = recorded(draw(seed));
    let title = format!("seed {seed} <&> \u{e9}");
    let plan = "</script><script>document.title = 'broken out'</script><!--<script>".to_owned();
    let mut about = About::of(&outcome.result, &view, title, plan, "0123".to_owned());
    about.stall = outcome.counts.longest_stall;
    let page = page(&view, &about);
    (view, page)
}

fn skip_without_browser() {
    println!("missing program: chromium (Debian: apt-get install chromium)");
    assert_ne!(std::env::var("MILENA_REQUIRE_PROGRAMS").as_deref(), Ok("1"));
}

#[test]
fn a_page_loads_nothing_else() {
    let (_, page) = page_of(3);
    for outside in ["http://", "https://", "src=", "@import", "url("] {
        let from = page.split(r#"<script id="run""#).next().unwrap();
        let code = page.rsplit("<script>").next().unwrap();
        assert!(
            !from.contains(outside) && !code.contains(outside),
            "{outside}"
        );
    }

    assert_eq!(
        page.matches("</script>").count(),
        2,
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
    assert!(
        loaded.contains(r#"<span id="stall">longest stall: a "#),
        "{}",
        tail(&loaded)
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
