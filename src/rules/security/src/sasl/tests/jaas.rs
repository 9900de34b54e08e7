//! JAAS text as people paste it, and the settings that name Java classes.

use proptest::prelude::*;

use super::*;

const MODULE: &str = "org.apache.kafka.common.security.plain.PlainLoginModule";

/// The user and password that a client takes from `jaas`, with a colon between them.
fn sent(jaas: &str) -> Result<String, String> {
    let client = SaslClient::new(&with_jaas("PLAIN", jaas)).map_err(|error| error.0)?;
    let (_, message) = ready(client.start(NOW, [0; 4])).unwrap();
    Ok(String::from_utf8(message).unwrap()[1..].replace('\0', ":"))
}

#[test]
fn pasted_forms_are_accepted() {
    for text in [
        r#"M required username="ann" password="a#b";"#,
        "M required username='ann' password='a#b'",
        "M REQUIRED username=ann password=a#b",
        "M required username=“ann” password=‘a#b’;",
        r#"M required username=\"ann\" password=\"a#b\";"#,
        "M required \\\n  username = \"ann\" \\\r\n  password=\"a#b\" ;",
        r#"M required \ username="ann" \ password="a#b";;"#,
        r#"'M required username="ann" password="a#b";'"#,
        r#""M required username='ann' password='a#b';""#,
        "/* one */ M required // two\n username=\"ann\" # three\n password=\"a\\43b\";",
        r#"kafkashaded.M required "username"="ann" password="a#b";"#,
        r#"PlainLoginModule username="ann"password="a#b";"#,
        r#"org.apache.kafka.common.security.scram.ScramLoginModule required username="ann" password="a#b";"#,
        "\u{feff}Client { a.Digest required password=\"no\"; };\nKafkaClient {\n M required username=ann password=\"a#b\"\n}",
    ] {
        assert_eq!(
            sent(&text.replace("M ", &format!("{MODULE} "))).as_deref(),
            Ok("ann:a#b"),
            "{text}"
        );
    }
}

#[test]
fn errors_give_a_place_and_no_secret() {
    for (text, expected) in [
        (
            "M required\n username=ann password=\"hunter2",
            "does not end on its line starts at line 2, column 24",
        ),
        (
            "M required username=ann password=my hunter2;",
            "expected a login module",
        ),
        (
            "M required username=ann password=\"my\"hunter2\";",
            "expected a login module",
        ),
        ("M required username=hunter2 password=;", "expected a value"),
        ("M required password=hunter2 /*", "comment without an end"),
        ("KafkaClient { M required password=hunter2;", "expected `}`"),
        ("M required password=hunter2;", "username=\"NAME\""),
        (
            "KafkaServer { M required username=a password=hunter2; };",
            "section KafkaClient",
        ),
        (
            "com.sun.security.auth.module.Krb5LoginModule required password=hunter2;",
            "has com.sun.security.auth.module.Krb5LoginModule",
        ),
        (
            "com.example.PlainLoginModule required username=a password=hunter2;",
            "needs Kafka's PlainLoginModule",
        ),
    ] {
        let error = sent(&text.replace("M ", &format!("{MODULE} "))).unwrap_err();
        assert!(
            error.contains(expected) && !error.contains("hunter2"),
            "{text}: {error}"
        );
    }
}

#[test]
fn a_listener_takes_its_own_section_before_the_general_one() {
    let file = format!(
        "KafkaServer {{ ScramLoginModule required username=s password=s; {MODULE} required username=all password=x user_all=x; }};\n\
         outside.KafkaServer {{ {MODULE} required username=out password=x user_out=x; }};"
    );

    let settings = [with_jaas("PLAIN", &file)];
    let works = |client: &str, listener: &str| {
        let server = SaslServer::new(listener, &settings, ServerParts::default()).unwrap();
        log_in(
            &SaslClient::of_listener(&settings[0], client).unwrap(),
            &server,
            &NoCredentials,
        )
        .is_ok()
    };
    assert!(works("OUTSIDE", "OUTSIDE") && works("INSIDE", "INSIDE"));
    assert!(!works("OUTSIDE", "INSIDE") && !works("INSIDE", "OUTSIDE"));
}

#[test]
fn only_the_plain_module_defines_users() {
    let client = with_jaas(
        "PLAIN",
        "PlainLoginModule required username=ann password=x;",
    );
    let client = SaslClient::new(&client).unwrap();

    for (module, is_accepted) in [("PlainLoginModule", true), ("ScramLoginModule", false)] {
        let jaas = format!("{module} required username=own password=y user_ann=x;");
        let server = server(with_jaas("PLAIN", &jaas), ServerParts::default()).unwrap();
        let login = log_in(&client, &server, &NoCredentials);
        assert_eq!(login.is_ok(), is_accepted, "{module}");
    }
}

#[test]
fn unusable_listeners_are_refused_with_the_key_to_change() {
    let error = |settings| server(settings, ServerParts::default()).unwrap_err().0;
    assert!(error(settings("PLAIN", &[])).contains("listener.name.outside.plain.sasl.jaas.config"));
    assert!(error(settings("GSSAPI", &[])).contains("Kerberos"));
    let custom = [("server.callback.handler.class", "com.example.Ldap")];
    assert!(
        error(settings("SCRAM-SHA-256", &custom))
            .contains("sasl.server.callback.handler.class is com.example.Ldap")
    );

    let no_users = server(
        with_jaas("PLAIN", "PlainLoginModule required;"),
        ServerParts::default(),
    )
    .unwrap();
    assert!(no_users.warnings()[0].contains("every login fails"));
}

proptest! {
    #[test]
    fn every_password_can_be_written(password in "[^\\x00]{1,16}", quote in "[\"']") {
        let written = password.replace('\\', "\\\\").replace(&quote, &format!("\\{quote}")).replace('\n', "\\n");
        let text = format!("{MODULE} required username=ann password={quote}{written}{quote};");
        prop_assert_eq!(sent(&text), Ok(format!("ann:{password}")));
    }

    #[test]
    fn no_text_is_repeated_in_an_error(text in "(PlainLoginModule |required |a=|hunter2|/\\*|\\*/|//|[\"'“”\\\\;{}=#\n 07]|\\PC){0,24}") {
        if let Err(error) = Jaas::parse(&text) {
            prop_assert!(!error.to_string().contains("hunter2"));
        }
    }
}
