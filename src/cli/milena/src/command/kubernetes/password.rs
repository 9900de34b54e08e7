//! The password with which the nodes log in to each other, and how it changes while they run.
//!
//! # Rules
//!
//! 1. **A pod starts with the chart's copy of the password.** The user's Secret can change at any
//!    time, and the running nodes would refuse a pod that took the new password from there. Until a
//!    Job has made the copy, pods use the user's Secret.
//! 2. **A change has three steps**: accept the new password, send it, and drop the old one. Nodes of
//!    neighbouring steps accept what the other sends.
//! 3. **A step is stored only after all pods have restarted with the previous one.** Each step has a
//!    random id, which then goes into the template of the pods. So the next Job can tell how far one
//!    has come that was cut off.

use base64::prelude::{BASE64_STANDARD, Engine};
use serde_json::json;

use super::api::{Api, SECRET, text};
use super::error::{Error, Refusal};
use super::release::{Release, variable};

/// The variable with the password in the user's Secret.
pub const VARIABLE: &str = "NODES_PASSWORD";
/// The variables with the chart's copy.
pub const COPY_VARIABLES: [&str; 2] = ["CHART_PASSWORD", "CHART_SECOND_PASSWORD"];
/// How properties name the password.
pub const REFERENCE: &str = "${chart:NODES_PASSWORD}";

/// The passwords that a node accepts.
#[derive(Clone)]
pub struct Passwords {
    /// The node also logs in with this one.
    pub sent: String,
    pub second: Option<String>,
}

impl Passwords {
    pub fn of_this_pod() -> Result<Passwords, Refusal> {
        let [sent, second] = COPY_VARIABLES.map(|name| variable(name).ok());
        let sent = sent.map_or_else(wanted, Ok)?;
        Ok(Passwords { sent, second })
    }

    /// The next step towards `wanted`, or `None` after the last. Pure.
    pub fn next(&self, wanted: &str) -> Option<Passwords> {
        let present = self.sent.as_str();
        let (sent, second) = match self.second.as_deref() {
            None if present == wanted => return None,
            Some(_) if present == wanted => (wanted, None),
            Some(second) if second == wanted => (wanted, Some(present)),
            _ => (present, Some(wanted)),
        };

        Some(Passwords {
            sent: sent.to_owned(),
            second: second.map(str::to_owned),
        })
    }
}

/// The password in the user's Secret, without the line end of a file. It becomes part of a JAAS
/// text, between quotes.
pub fn wanted() -> Result<String, Refusal> {
    let content = variable(VARIABLE).unwrap_or_default();
    let password = content.trim_end_matches(['\r', '\n']);

    let is_plain = |byte: u8| byte.is_ascii_graphic() && !b"\"\\".contains(&byte);
    if password.is_empty() || !password.bytes().all(is_plain) {
        return Err(Refusal::UnusablePassword);
    }
    Ok(password.to_owned())
}

/// `properties` with the passwords of this pod in place of their references.
pub fn fill_in(properties: &str) -> Result<String, Refusal> {
    if !properties.contains(REFERENCE) {
        return Ok(properties.to_owned());
    }

    let Passwords { sent, second } = Passwords::of_this_pod()?;
    let user = format!("user_nodes=\"{REFERENCE}\"");
    let accepted = match second {
        Some(second) => format!("{user} milena_second_password_nodes=\"{second}\""),
        None => user.clone(),
    };
    Ok(properties
        .replace(&user, &accepted)
        .replace(REFERENCE, &sent))
}

/// The chart's copy.
pub struct Stored {
    pub passwords: Passwords,
    /// The id of the step; `None` if the password has never changed.
    pub step: Option<String>,
}

impl Stored {
    /// Makes the copy if there is none. The running nodes must have the password of this Job.
    pub async fn read_or_create(api: &Api, release: &Release) -> Result<Stored, Error> {
        let secret = api.require(SECRET, &secret_name(release)).await?;
        let field = |key: &str| -> Result<Option<String>, Error> {
            let bytes = BASE64_STANDARD.decode(text(&secret["data"][key]))?;
            Ok((!bytes.is_empty()).then(|| String::from_utf8_lossy(&bytes).into_owned()))
        };

        let Some(sent) = field("sent")? else {
            let passwords = Passwords::of_this_pod()?;
            let first = Stored {
                passwords,
                step: None,
            };
            first.write(api, release).await?;
            return Ok(first);
        };
        let second = field("second")?;
        Ok(Stored {
            passwords: Passwords { sent, second },
            step: field("step")?,
        })
    }

    pub async fn write(&self, api: &Api, release: &Release) -> Result<(), Error> {
        let encode = |value: &String| BASE64_STANDARD.encode(value);
        let data = json!({
            "sent": encode(&self.passwords.sent),
            "second": self.passwords.second.as_ref().map(encode),
            "step": self.step.as_ref().map(encode),
        });
        api.patch(SECRET, &secret_name(release), json!({ "data": data }))
            .await
    }
}

fn secret_name(release: &Release) -> String {
    format!("{}-password-in-use", release.name)
}

#[cfg(test)]
mod tests {
    use super::Passwords;

    fn accepts(node: &Passwords, peer: &Passwords) -> bool {
        node.sent == peer.sent || node.second.as_ref() == Some(&peer.sent)
    }

    #[test]
    fn neighbouring_steps_accept_each_other_wherever_a_change_begins() {
        for second in [None, Some("b".to_owned())] {
            for wanted in ["a", "b", "c"] {
                let mut now = Passwords {
                    sent: "a".to_owned(),
                    second: second.clone(),
                };
                for _ in 0..3 {
                    let next = now.next(wanted).unwrap_or_else(|| now.clone());
                    assert!(accepts(&now, &next) && accepts(&next, &now));
                    now = next;
                }

                assert!(now.next(wanted).is_none());
                assert_eq!((now.sent.as_str(), now.second), (wanted, None));
            }
        }
    }
}
