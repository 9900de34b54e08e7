//! Mistakes in a topology, a query or a test get one clear message.

use milena_streams_core::*;

use crate::support::{ms, raw, stream, table, topology};

fn mistake(build: impl FnOnce(&Builder)) -> String {
    let builder = Builder::new("app");
    build(&builder);
    builder.build().unwrap_err().0
}

fn count<W: Windowing>(windows: W, store: Materialized<i64>) -> String {
    mistake(|b| {
        _ = stream(b, "a")
            .group_by_key()
            .windowed_by(windows)
            .count(store)
    })
}

#[track_caller]
fn says(message: String, part: &str) {
    assert!(message.contains(part), "{message}");
}

#[test]
fn a_missing_serde_names_the_place_and_the_type() {
    says(
        mistake(|b| stream(b, "a").map_values(|v| v.len()).to("out")),
        "the topic out needs a serde for its values of type usize: use `with_value_serde`",
    );

    says(
        mistake(|b| {
            _ = stream(b, "a")
                .group_by(|_, v| v.len())
                .windowed_by(SlidingWindows::of(ms(5)))
                .count("n")
        }),
        "the store n needs a serde for its keys of type usize",
    );

    let lengths = |b: &Builder| table(b, "a").map_values(String::len);
    says(
        mistake(|b| {
            _ = lengths(b).join_on(&table(b, "b"), |k, _| Some(k.clone()), |_, _| 1, "link")
        }),
        "the left table of link-subscription-registration-processor needs a serde for its values",
    );

    // none is needed where nothing is stored
    topology(|b| {
        stream(b, "a")
            .map_values(|v| v.len())
            .to_table(Materialized::default())
            .to_stream()
            .foreach(|_, _| {})
    });

    topology(|b| {
        b.default_serde(Serde::<usize>::json());
        stream(b, "a").map_values(|v| v.len()).to("out");
    });
}

#[test]
fn invalid_windows_are_refused() {
    says(
        count(TimeWindows::tumbling(ms(0)), "n".into()),
        "n: the size of windows must be at least 1 ms",
    );
    says(
        count(SlidingWindows::of(ms(0)), "n".into()),
        "at least 1 ms",
    );
    says(
        count(SessionWindows::with_gap(ms(0)), "n".into()),
        "the gap of sessions",
    );
    says(
        count(TimeWindows::hopping(ms(5), ms(6)), "n".into()),
        "must advance by 1 to 5 ms, not by 6 ms",
    );
    says(
        count(TimeWindows::hopping(ms(200_000), ms(1)), "n".into()),
        "200000 windows; the limit is 100000",
    );

    let short = || Materialized::named("n").retention(ms(9));
    says(
        count(TimeWindows::tumbling(ms(5)).grace(ms(5)), short()),
        "for 9 ms, but they need 10 ms",
    );
    says(count(Unwindowed, short()), "has no windows");

    let windowed = |b: &Builder| {
        b.table(
            "a",
            Serde::session_windowed(Serde::string()),
            Serde::long(),
            "t",
        )
    };

    says(
        mistake(|b| _ = windowed(b).suppress_until_window_closes("s")),
        "no windowed aggregation precedes it",
    );

    let counts = |b: &Builder| {
        stream(b, "a")
            .group_by_key()
            .windowed_by(TimeWindows::tumbling(ms(5)))
            .count("n")
    };
    says(
        mistake(|b| _ = counts(b).suppress_until_window_closes(Buffer::named("s").emit_early())),
        "cannot emit early",
    );
}

#[test]
fn invalid_and_repeated_names_are_refused() {
    says(
        Builder::new("../app").build().unwrap_err().to_string(),
        "the application id \"../app\"",
    );
    says(mistake(|_| {}), "it reads no topic");
    says(
        mistake(|b| stream(b, "a b").to("out")),
        "\"a b\" is not a valid topic name",
    );

    for name in ["../n", "..", "", &"n".repeat(240)] {
        says(
            count(Unwindowed, name.into()),
            "must fit in that of a topic",
        );
    }

    says(
        mistake(|b| _ = (stream(b, "a"), table(b, "a"))),
        "the topic a is read twice",
    );
    says(
        mistake(|b| _ = ["a", "b"].map(|topic| stream(b, topic).group_by_key().count("n"))),
        "two stores have the name n",
    );
    says(
        mistake(|b| _ = ["a", "b"].map(|topic| stream(b, topic).repartition("r"))),
        "app-r-repartition: give each a name",
    );
    says(
        mistake(|b| stream(b, "a").repartition("r").to("app-r-repartition")),
        "writes to the internal topic",
    );
    says(
        mistake(|b| _ = table(b, "a").materialize(Materialized::default())),
        "needs a name for the store",
    );
}

#[test]
fn parts_that_do_not_fit_together_are_refused() {
    let other = Builder::new("other");
    let foreign_stream = stream(&other, "b").filter(|_, _| true);
    let foreign_table = table(&other, "c");
    let global = other.global_table("g", Serde::string(), Serde::string(), "g");
    says(
        mistake(|b| _ = stream(b, "a").merge(&foreign_stream)),
        "another builder",
    );
    says(
        mistake(|b| _ = stream(b, "a").join(&foreign_stream, JoinWindows::of(ms(1)), |_, _| 1)),
        "another builder",
    );
    says(
        mistake(|b| _ = stream(b, "a").join_table(&foreign_table, |_, _| 1)),
        "another builder",
    );
    says(
        mistake(|b| _ = table(b, "a").join(&foreign_table, |_, _| 1)),
        "another builder",
    );
    says(
        mistake(|b| _ = stream(b, "a").join_global(&global, |k, _| k.cloned(), |_, _| 1)),
        "another builder",
    );

    says(
        mistake(|b| {
            _ = stream(b, "a")
                .filter(|_, _| true)
                .timestamps(|_, _, time| time)
        }),
        "must directly follow",
    );

    says(
        mistake(|b| _ = b.key_value_store("s", Serde::long(), Serde::long())),
        "no processor uses the store s",
    );

    let split = |b: &Builder, topic, count| {
        stream(b, topic).repartition(Repartitioned::named(topic).partitions(count))
    };
    says(
        mistake(|b| _ = split(b, "a", 0)),
        "cannot have 0 partitions",
    );
    says(
        mistake(|b| _ = split(b, "a", 2).join(&split(b, "b", 3), JoinWindows::of(ms(1)), |_, _| 1)),
        "app-a-repartition has 2 partitions and app-b-repartition has 3, but they are joined",
    );
}

#[test]
fn queries_and_tests_are_told_what_the_topology_has() {
    let topology = topology(|b| {
        stream(b, "a")
            .group_by_key()
            .count("n")
            .to_stream()
            .to("out")
    });

    says(
        topology.key_value_view::<String, i64>("m").unwrap_err().0,
        "no store m; its stores are [n]",
    );
    says(
        topology.key_value_view::<String, i32>("n").unwrap_err().0,
        "values of type i64, not",
    );
    says(
        topology.window_view::<String, i64>("n").unwrap_err().0,
        "n is a key-value store, not a window store",
    );

    let mut driver = TestDriver::new(&topology);
    says(
        driver
            .send_raw("b", raw("k", "v", 0))
            .unwrap_err()
            .to_string(),
        "does not read the topic b",
    );

    says(
        driver.send("a", 1, 2, 0).unwrap_err().to_string(),
        "the topic a has keys of type alloc::string::String",
    );
    says(
        driver.read::<String, i64>("a").unwrap_err().to_string(),
        "does not write the topic a",
    );
}
