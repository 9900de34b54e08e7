//! Tests the validation of a connector's settings.

use milena_connect_api::{Config, Key, KeyType};

#[test]
fn each_wrong_value_is_reported_under_its_full_name() {
    let keys = [
        Key::required("file", KeyType::String, ""),
        Key::optional("size", KeyType::Int, "").at_least(1).or("5"),
        Key::optional("mode", KeyType::String, "").one_of(&["a", "b"]),
    ];

    let messages = |pairs: &[(&str, &str)]| -> Vec<String> {
        let config: Config = pairs.iter().copied().collect();
        config
            .problems("x.", &keys)
            .into_iter()
            .map(|problem| problem.message)
            .collect()
    };
    assert!(messages(&[("x.file", "f"), ("x.size", " 1 "), ("x.mode", "B")]).is_empty());

    assert_eq!(
        messages(&[("x.size", "0"), ("x.mode", "c")]),
        [
            "Missing required configuration \"x.file\" which has no default value.",
            "Invalid value 0 for configuration x.size: Value must be at least 1",
            "Invalid value c for configuration x.mode: String must be one of: a, b",
        ]
    );

    assert!(messages(&[("x.file", "f"), ("x.size", "2147483648")])[0].ends_with("of type INT"));
    assert_eq!(Config::default().with_defaults(&keys).parse("size"), Ok(5));
}
