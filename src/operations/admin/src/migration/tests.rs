//! Surveys of files and of what brokers describe, and the verdicts on them.

use milena_client::{ConfigSetting, SettingSource};
use milena_config::{ConfigSources, read_properties};

use crate::migration::Fit::{No, Unknown, Yes};
use crate::migration::survey::Versions;
use crate::migration::{Fit, Remarks, Survey};

const BROKER: &str = "process.roles=broker
node.id=1
controller.quorum.bootstrap.servers=localhost:9093
controller.listener.names=CONTROLLER
listeners=CLIENT://localhost:9092
inter.broker.listener.name=CLIENT
";

#[test]
fn every_refused_setting_of_a_file_is_found() {
    let survey = of_file(
        "listener.security.protocol.map=CLIENT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT
         authorizer.class.name=org.example.Authorizer
         create.topic.policy.class.name=org.example.Policy
         listener.name.client.plain.sasl.server.callback.handler.class=org.example.Ldap
         config.providers=vault
         config.providers.vault.class=org.example.Vault
         metric.reporters=org.example.Reporter
         broker.rack=${vault:rack}",
    );

    let refused = ["Kerberos", "Ldap", "vault.class", "Authorizer", "Policy"];
    assert_says(&survey.refused, &refused);
    assert_says(&survey.ignored, &["line 13: `metric.reporters`"]);
    assert_eq!(fits(&survey), [No, No, Unknown]);
}

#[test]
fn a_file_alone_opens_no_way_for_certain() {
    let plain = "listener.security.protocol.map=CLIENT:PLAINTEXT,CONTROLLER:PLAINTEXT";
    assert_eq!(fits(&of_file(plain)), [Unknown; 3]);

    let on_zookeeper = of_file(&format!("{plain}\nzookeeper.connect=localhost:2181"));
    assert_says(&on_zookeeper.refused, &[]);
    assert_eq!(fits(&on_zookeeper), [No, No, Unknown]);
}

#[test]
fn hidden_values_are_no_reason_to_refuse_and_equal_brokers_share_a_sentence() {
    let more = "listener.security.protocol.map=CLIENT:SSL,CONTROLLER:SSL
                ssl.keystore.key
                ssl.keystore.certificate.chain
                principal.builder.class=org.example.Builder
                plug.in.secret";

    let mut survey = Survey::default();
    for id in 1..=5 {
        let described = described(&format!("{BROKER}{more}"))
            .into_iter()
            .map(|setting| (setting, SettingSource::Properties));
        survey.add_broker(&format!("broker {id}"), described.collect());
    }

    let refused = "broker 3 and 2 more: Invalid value org.example.Builder";
    assert_says(&survey.refused, &[refused]);
    assert_says(&survey.unchecked, &["the hidden values of plug.in.secret"]);
}

#[test]
fn the_release_and_the_feature_levels_decide() {
    let fits_of = |supported, levels: &[(&str, i16)]| fits(&of_versions(supported, levels));

    assert_eq!(fits_of(30, &[("metadata.version", 30)]), [Yes; 3]);
    assert_eq!(fits_of(25, &[("metadata.version", 7)]), [Yes; 3]);
    assert_eq!(fits_of(21, &[("metadata.version", 21)]), [Yes, No, Yes]);
    assert_eq!(fits_of(99, &[("metadata.version", 99)]), [No, No, Yes]);
    assert_eq!(fits_of(0, &[]), [No, No, Yes]);

    let foreign = |level| [("metadata.version", 30), ("vendor.version", level)];
    assert_eq!(fits_of(30, &foreign(0)), [Yes; 3]);
    assert_eq!(fits_of(30, &foreign(1)), [No, No, Yes]);
}

#[test]
fn a_broker_that_hides_its_settings_is_not_taken_for_a_plain_one() {
    let mut survey = of_versions(30, &[("metadata.version", 30)]);
    survey.add_broker("broker 1", Vec::new());

    assert_eq!(fits(&survey), [Unknown, Unknown, Yes]);
}

#[test]
fn a_topic_in_an_old_format_cannot_be_mirrored() {
    let mut survey = of_versions(0, &[]);
    survey.add_topic("topic new", &described("message.format.version=0.11.0-IV2"));
    survey.add_topic("topic old", &described("message.format.version=0.10.2-IV0"));

    let [_, _, mirroring] = survey.ways();
    assert!(
        mirroring.notes[0].starts_with("topic old: "),
        "{mirroring:?}"
    );
    assert_says(&survey.ignored, &["topic new, topic old: Unknown topic"]);
}

fn of_file(more: &str) -> Survey {
    let text = format!("{BROKER}{more}");
    let settings = read_properties(text.as_bytes(), "server.properties").unwrap();
    Survey::of_properties(settings, &NoSources)
}

fn of_versions(supported_metadata_version: i16, levels: &[(&str, i16)]) -> Survey {
    let levels = levels
        .iter()
        .map(|(feature, level)| ((*feature).to_owned(), *level));
    let versions = Versions {
        levels: levels.collect(),
        supported_metadata_version,
        metadata_api: 12,
    };

    Survey {
        versions: Some(versions),
        ..Survey::default()
    }
}

/// A line without `=` is a setting whose value is hidden.
fn described(lines: &str) -> Vec<ConfigSetting> {
    let mut settings = Vec::new();
    for line in lines.lines() {
        let mut parts = line.trim().splitn(2, '=').map(str::to_owned);
        settings.push(ConfigSetting {
            name: parts.next().unwrap(),
            value: parts.next(),
            is_own: true,
        });
    }
    settings
}

fn fits(survey: &Survey) -> [Fit; 3] {
    survey.ways().map(|verdict| verdict.fits)
}

/// Asserts that there is one sentence for each of `parts`, in this order.
fn assert_says(remarks: &Remarks, parts: &[&str]) {
    let sentences = remarks.sentences();
    assert_eq!(sentences.len(), parts.len(), "{sentences:#?}");

    for (sentence, part) in sentences.iter().zip(parts) {
        assert!(sentence.contains(part), "no {part} in {sentences:#?}");
    }
}

struct NoSources;

impl ConfigSources for NoSources {
    fn variable(&self, _: &str) -> Option<String> {
        None
    }

    fn file(&self, _: &str) -> Result<Option<Vec<u8>>, String> {
        Ok(None)
    }
}
