//! Makes sure that a store is reached with the identity that the user has chosen.
//!
//! `object_store` takes the first kind of login whose options are complete, and ignores all others.
//! Its last resort is the identity of the machine. So a login that lacks an option, or that the
//! library does not know, would act as somebody else without an error.

use crate::options::{Environment, Settings, is_on};

/// One way to log in.
pub(super) struct Login {
    /// The options without which the library skips it. No other login needs the first.
    needs: &'static [&'static str],
    /// Further options that say who logs in.
    takes: &'static [&'static str],
    /// Refuses the logins that the cloud's own tools would prefer, and that the library lacks.
    check_environment: fn(&Environment) -> Result<(), String>,
}

const fn login(needs: &'static [&'static str], takes: &'static [&'static str]) -> Login {
    Login {
        needs,
        takes,
        check_environment: |_| Ok(()),
    }
}

const CLIENT_ID: &str = "azure_storage_client_id";
const TENANT_ID: &str = "azure_storage_tenant_id";

// Each list has the library's order, and ends with the identity of the machine.

pub(super) const AWS: &[Login] = &[
    login(&["aws_skip_signature"], &[]),
    login(
        &["aws_access_key_id", "aws_secret_access_key"],
        &["aws_session_token"],
    ),
    login(
        &["aws_web_identity_token_file", "aws_role_arn"],
        &["aws_role_session_name"],
    ),
    Login {
        needs: &["aws_container_credentials_relative_uri"],
        takes: &[],
        check_environment: check_aws_profiles,
    },
    Login {
        needs: &[
            "aws_container_credentials_full_uri",
            "aws_container_authorization_token_file",
        ],
        takes: &[],
        check_environment: check_aws_profiles,
    },
    Login {
        needs: &[],
        takes: &[],
        check_environment: check_aws_instance,
    },
];

pub(super) const GOOGLE: &[Login] = &[
    login(&["google_skip_signature"], &[]),
    login(&["google_bearer_token"], &[]),
    login(&["google_service_account"], &[]),
    login(&["google_service_account_key"], &[]),
    login(&["google_application_credentials"], &[]),
    login(&[], &[]),
];

pub(super) const AZURE: &[Login] = &[
    login(&["azure_skip_signature"], &[]),
    login(
        &[
            "azure_fabric_session_token",
            "azure_fabric_token_service_url",
            "azure_fabric_workload_host",
            "azure_fabric_cluster_identifier",
        ],
        &["azure_storage_token"],
    ),
    login(&["azure_storage_token"], &[]),
    login(&["azure_storage_account_key"], &[]),
    login(&["azure_federated_token_file", CLIENT_ID, TENANT_ID], &[]),
    login(&["azure_storage_client_secret", CLIENT_ID, TENANT_ID], &[]),
    login(&["azure_storage_sas_key"], &[]),
    login(&["azure_use_azure_cli"], &[]),
    Login {
        needs: &[],
        takes: &[
            CLIENT_ID,
            TENANT_ID,
            "azure_object_id",
            "azure_msi_resource_id",
        ],
        check_environment: check_azure_machine,
    },
];

/// Fails if the library would take another of the `logins` than `settings` ask for.
pub(super) fn check(
    logins: &[Login],
    settings: &Settings,
    environment: &Environment,
) -> Result<(), String> {
    if settings.get("azure_credential_type") == Some("managed_identity") {
        return check_managed_identity(settings);
    }

    // With either of these options, the library does not search for a login.
    let has_type = settings
        .get("azure_credential_type")
        .is_some_and(|kind| kind != "auto");
    if has_type
        || settings
            .get("azure_storage_use_emulator")
            .is_some_and(is_on)
    {
        return Ok(());
    }

    let used = logins
        .iter()
        .find(|login| login.first_missing(settings).is_none())
        .expect("the last login needs nothing");
    let is_explicit = |name: &str| is_set(settings, name) && settings.get_explicit(name).is_some();

    for login in logins {
        for &name in login.needs.iter().chain(login.takes) {
            // An environment often has several logins, and the cloud's own tools take the first too.
            let falls_to_machine = used.needs.is_empty()
                && login.needs.first() == Some(&name)
                && is_set(settings, name);
            let is_used = used.needs.contains(&name) || used.takes.contains(&name);
            if is_used || !(is_explicit(name) || falls_to_machine) {
                continue;
            }

            return Err(match used.needs.first() {
                Some(other) => overridden(name, other),
                None => {
                    let missing = login.first_missing(settings).expect("it was skipped");
                    format!("a login with `{name}` also needs `{missing}`")
                }
            });
        }
    }

    if used.needs.is_empty() {
        check_managed_identity(settings)?;
    }
    if used
        .needs
        .iter()
        .chain(used.takes)
        .copied()
        .any(is_explicit)
    {
        return Ok(());
    }
    (used.check_environment)(environment)
}

fn overridden(name: &str, other: &str) -> String {
    format!("`{name}` has no effect, since `{other}` chooses another login: remove one")
}

/// A machine of Azure can have several identities. The library sends only the first of these names.
fn check_managed_identity(settings: &Settings) -> Result<(), String> {
    let names = ["azure_msi_resource_id", "azure_object_id", CLIENT_ID];
    let mut given = names.into_iter().filter(|name| is_set(settings, name));
    if let Some(used) = given.next()
        && let Some(name) = given.find(|name| settings.get_explicit(name).is_some())
    {
        return Err(overridden(name, used));
    }
    Ok(())
}

impl Login {
    fn first_missing(&self, settings: &Settings) -> Option<&'static str> {
        self.needs
            .iter()
            .copied()
            .find(|name| !is_set(settings, name))
    }
}

fn is_set(settings: &Settings, name: &str) -> bool {
    let is_switch = name.ends_with("_skip_signature") || name == "azure_use_azure_cli";
    settings
        .all
        .get(name)
        .is_some_and(|value| !is_switch || is_on(value))
}

fn check_aws_instance(environment: &Environment) -> Result<(), String> {
    check_aws_profiles(environment)?;

    let switch = "AWS_EC2_METADATA_DISABLED";
    if environment
        .get(switch)
        .is_some_and(|value| value.eq_ignore_ascii_case("true"))
    {
        return Err(format!(
            "the environment has no keys of AWS, and {switch} is set"
        ));
    }
    Ok(())
}

/// With a profile that names no identity, the tools of AWS take the role too.
fn check_aws_profiles(environment: &Environment) -> Result<(), String> {
    const ADVICE: &str = "use `aws configure export-credentials`";

    for (variable, missing) in [
        ("AWS_ACCESS_KEY", "AWS_ACCESS_KEY_ID"),
        ("AWS_ROLE_ARN", "AWS_WEB_IDENTITY_TOKEN_FILE"),
    ] {
        if environment.contains_key(variable) {
            return Err(format!(
                "{variable} has no effect without {missing}: set that, or unset it to log in with \
                 the role of this machine"
            ));
        }
    }

    let chosen = environment
        .get_key_value("AWS_PROFILE")
        .or(environment.get_key_value("AWS_DEFAULT_PROFILE"));
    let name = chosen.map_or("default", |(_, name)| name.as_str());

    let mut profile = Profile::Missing;
    for (variable, file) in [
        ("AWS_SHARED_CREDENTIALS_FILE", "credentials"),
        ("AWS_CONFIG_FILE", "config"),
    ] {
        let usual = environment
            .get("HOME")
            .map(|home| format!("{home}/.aws/{file}"));
        let Some(path) = environment.get(variable).cloned().or(usual) else {
            continue;
        };

        let bytes = match std::fs::read(&path) {
            Ok(bytes) => bytes,
            // The tools of AWS take a missing file for an empty one, but they expand a tilde.
            Err(error)
                if error.kind() == std::io::ErrorKind::NotFound && !path.starts_with('~') =>
            {
                continue;
            }
            Err(error) if environment.contains_key(variable) => {
                return Err(format!(
                    "{variable} names {path}, which cannot be read ({error}): set it to /dev/null \
                     to log in with the role of this machine"
                ));
            }
            // A service often may not enter its home.
            Err(_) => continue,
        };

        let text = String::from_utf8_lossy(&bytes);
        profile = profile.max(find_profile(text.trim_start_matches('\u{feff}'), name));
        if name == "default" && profile == Profile::WithIdentity {
            return Err(format!(
                "the default profile in {path} is not supported: {ADVICE}, or set \
                 {variable}=/dev/null to log in with the role of this machine"
            ));
        }
    }

    match chosen {
        Some((variable, _)) if name != "default" && profile != Profile::WithoutIdentity => {
            Err(format!(
                "{variable} is not supported: {ADVICE}, or unset it to log in with the role of \
                 this machine"
            ))
        }
        _ => Ok(()),
    }
}

/// What a file of AWS says about a profile. Of several files, the greatest value counts.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
enum Profile {
    Missing,
    /// It has only settings such as a region.
    WithoutIdentity,
    WithIdentity,
}

fn find_profile(text: &str, name: &str) -> Profile {
    const KEYS: [&str; 6] = [
        "aws_access_key_id",
        "credential_process",
        "login_session",
        "role_arn",
        "sso_session",
        "sso_start_url",
    ];

    let mut profile = Profile::Missing;
    let mut is_inside = false;
    for line in text.lines().map(str::trim) {
        if let Some((section, _)) = line.strip_prefix('[').and_then(|rest| rest.split_once(']')) {
            is_inside = section.trim().trim_start_matches("profile ").trim() == name;
            if is_inside {
                profile = Profile::WithoutIdentity;
            }
        } else if let Some((key, _)) = line.split_once(['=', ':'])
            && is_inside
            && KEYS
                .iter()
                .any(|known| known.eq_ignore_ascii_case(key.trim()))
        {
            return Profile::WithIdentity;
        }
    }
    profile
}

fn check_azure_machine(environment: &Environment) -> Result<(), String> {
    for variable in [
        "AZURE_CLIENT_CERTIFICATE_PATH",
        "AZURE_STORAGE_CONNECTION_STRING",
    ] {
        if environment.contains_key(variable) {
            return Err(format!(
                "{variable} is not supported: give a key or a secret, or set \
                 azure_credential_type=managed_identity to log in as this machine"
            ));
        }
    }
    Ok(())
}

/// These tests build no client, so they cannot send a request.
#[cfg(test)]
mod tests {
    use super::{Login, Profile, check, find_profile};
    use crate::options::tests::pairs;
    use crate::options::{self, Cloud};

    type Provider = (Cloud, &'static [Login]);
    const S3: Provider = (options::S3, super::AWS);
    const GOOGLE: Provider = (options::GOOGLE, super::GOOGLE);
    const AZURE: Provider = (options::AZURE, super::AZURE);

    const KEYS: &str = "AWS_ACCESS_KEY_ID=dummy AWS_SECRET_ACCESS_KEY=dummy";

    fn checked((cloud, logins): &Provider, options: &str, variables: &str) -> Result<(), String> {
        let environment = pairs(variables);
        let settings = cloud.settings(&pairs(options), &environment)?;
        check(logins, &settings, &environment)
    }

    #[test]
    fn a_login_that_would_be_skipped_is_refused_by_name() {
        for (cloud, options, variables, name) in [
            (&S3, "role_arn=a", "", "`aws_web_identity_token_file`"),
            (&S3, "role_arn=a", KEYS, "`aws_role_arn` has no effect"),
            (&S3, "", "AWS_ROLE_ARN=a", "AWS_ROLE_ARN has no effect"),
            (&S3, "", "AWS_ACCESS_KEY=a", "AWS_ACCESS_KEY_ID"),
            (&S3, "", "AWS_CONFIG_FILE=/", "cannot be read"),
            (&S3, "access_key_id= secret_access_key=", KEYS, "is empty"),
            (
                &S3,
                "access_key_id=a secret_access_key=b",
                "AWS_SSE_KMS_KEY_ID=c",
                "AWS_SSE_KMS_KEY_ID",
            ),
            (&S3, "token=a", KEYS, "needs `aws_access_key_id`"),
            (&S3, "", "AWS_WEB_IDENTITY_TOKEN_FILE=a", "`aws_role_arn`"),
            (
                &S3,
                "",
                "AWS_PROFILE=a AWS_CONTAINER_CREDENTIALS_RELATIVE_URI=/a",
                "AWS_PROFILE",
            ),
            (
                &GOOGLE,
                "bearer_token=a service_account=b",
                "",
                "`google_service_account`",
            ),
            (&AZURE, "client_id=a client_secret=b", "", "tenant_id`"),
            (&AZURE, "account_key=a sas_key=b", "", "sas_key`"),
            (&AZURE, "client_id=a", "AZURE_OBJECT_ID=b", "client_id`"),
            (
                &AZURE,
                "client_id=a object_id=b credential_type=managed_identity",
                "",
                "client_id`",
            ),
            (&AZURE, "", "AZURE_CLIENT_CERTIFICATE_PATH=a", "CERTIFICATE"),
        ] {
            let reason = checked(cloud, options, variables).unwrap_err();
            assert!(reason.contains(name), "{reason}");
        }
    }

    #[test]
    fn a_complete_login_and_none_at_all_are_accepted() {
        for (cloud, options, variables) in [
            (&S3, "", ""),
            (&S3, "", "AWS_PROFILE=default"),
            (&S3, "skip_signature=false", KEYS),
            (&S3, "access_key_id=a secret_access_key=b", "AWS_PROFILE=c"),
            (&S3, "role_arn=a", "AWS_WEB_IDENTITY_TOKEN_FILE=b"),
            (&AZURE, "client_id=a", ""),
            (
                &AZURE,
                "account_key=a sas_key=b credential_type=sas_token",
                "",
            ),
        ] {
            assert_eq!(checked(cloud, options, variables), Ok(()), "{options}");
        }
    }

    #[test]
    fn a_profile_counts_only_with_an_identity() {
        let text = "[default]\nregion=a\n[profile b]\nrole_arn = c";
        assert_eq!(find_profile(text, "default"), Profile::WithoutIdentity);
        assert_eq!(find_profile(text, "b"), Profile::WithIdentity);
        assert_eq!(find_profile(text, "c"), Profile::Missing);
    }
}
