//! Says why a user may or may not do something. The brokers' own authorizer judges each ACL.

use std::net::{IpAddr, Ipv4Addr};

use milena_client::{AclBinding, AclFilter, Client, ClientError, ConfigSetting, Configured};
use milena_security::Principal;
use milena_security::acl::{Acls, Authorizer, PatternType, Permission, WILDCARD};
use milena_types::{ErrorCode, Uuid};
use serde_json::{Value, json};

use crate::acls::to_json;

const SUPER_USERS: &str = "super.users";
const ALLOW_EVERYONE: &str = "allow.everyone.if.no.acl.found";

/// What the brokers decide by.
#[derive(Default)]
pub struct Rules {
    /// `None` if the brokers have no authorizer.
    acls: Option<Vec<AclBinding>>,
    /// `None` if they are not known. Apache Kafka hides the values of both settings.
    super_users: Option<Vec<String>>,
    allows_without_acls: Option<bool>,
}

/// The answer to one question.
#[derive(Debug)]
pub struct Verdict {
    /// Whether the brokers allow it, as far as their settings are known.
    pub is_allowed: bool,
    /// Why, in one sentence.
    pub reason: String,
    /// The ACLs that the reason speaks of.
    pub acls: Vec<AclBinding>,
    /// What could make the brokers decide otherwise.
    pub doubts: Vec<String>,
}

impl Rules {
    /// Reads the ACLs, and the settings of a broker if the user `sees_settings`.
    pub async fn read(client: &Client, sees_settings: bool) -> Result<Rules, ClientError> {
        let mut rules = Rules::default();
        match client.describe_acls(&AclFilter::ANY).await {
            Err(error) if error.code() == Some(ErrorCode::SecurityDisabled) => return Ok(rules),
            acls => rules.acls = Some(acls?),
        }

        // Without the settings there still is a verdict, which names its doubts.
        if sees_settings
            && let Some(broker) = client.describe_cluster().await?.brokers.into_keys().next()
            && let Ok(settings) = client.settings(Configured::Broker(broker)).await
        {
            let split = |list: &str| list.split(';').map(|user| user.trim().to_owned()).collect();
            let is_on = |flag: &str| flag.trim().eq_ignore_ascii_case("true");
            rules.super_users = value_of(&settings, SUPER_USERS).map(split);
            rules.allows_without_acls = value_of(&settings, ALLOW_EVERYONE).map(is_on);
        }
        Ok(rules)
    }

    /// Answers a question, which has the form of the ACL that would allow it.
    pub fn judge(&self, wanted: &AclBinding) -> Result<Verdict, &'static str> {
        let question = Question::new(wanted)?;
        let Some(acls) = &self.acls else {
            return Ok(Verdict::new(
                true,
                "the brokers have no authorizer",
                Vec::new(),
            ));
        };

        let authorizer = Authorizer::new(self.super_users.clone().unwrap_or_default(), false);
        if authorizer.is_super_user(&question.principal) {
            return Ok(Verdict::new(true, "it is a super user", Vec::new()));
        }

        let mut of_resource = Vec::new();
        for acl in acls {
            if acl.resource_type == wanted.resource_type && acl.applies_to(&wanted.name) {
                of_resource.push(acl);
            }
        }

        let mut verdict = if of_resource.is_empty() {
            self.without_acls()
        } else {
            question.under(&of_resource)
        };
        if !verdict.is_allowed && self.super_users.is_none() {
            let doubt = format!("{SUPER_USERS} is hidden; a super user may do everything");
            verdict.doubts.push(doubt);
        }
        Ok(verdict)
    }

    fn without_acls(&self) -> Verdict {
        if self.allows_without_acls == Some(true) {
            let reason = format!("the resource has no ACL, and {ALLOW_EVERYONE} is on");
            return Verdict::new(true, &reason, Vec::new());
        }

        let mut verdict = Verdict::new(false, "the resource has no ACL", Vec::new());
        if self.allows_without_acls.is_none() {
            let doubt = format!("{ALLOW_EVERYONE} is hidden; if it is on, everyone may do this");
            verdict.doubts.push(doubt);
        }
        verdict
    }
}

/// Empty if `key` is not set, and `None` if its value is hidden.
fn value_of<'a>(settings: &'a [ConfigSetting], key: &str) -> Option<&'a str> {
    match settings.iter().find(|setting| setting.name == key) {
        Some(setting) => setting.value.as_deref(),
        None => Some(""),
    }
}

impl Verdict {
    /// Such as `User:ann may not Read the Topic "orders": no ACL allows it`.
    pub fn sentence(&self, wanted: &AclBinding) -> String {
        let may = if self.is_allowed { "may" } else { "may not" };
        format!(
            "{} {may} {} the {} {:?}: {}",
            wanted.principal, wanted.operation, wanted.resource_type, wanted.name, self.reason
        )
    }

    /// The verdict with its question.
    pub fn to_json(&self, wanted: &AclBinding) -> Value {
        json!({
            "wanted": to_json(wanted),
            "is_allowed": self.is_allowed,
            "summary": self.sentence(wanted),
            "acls": Value::from_iter(self.acls.iter().map(to_json)),
            "doubts": self.doubts,
        })
    }

    fn new(is_allowed: bool, reason: &str, acls: Vec<AclBinding>) -> Verdict {
        Verdict {
            is_allowed,
            reason: reason.to_owned(),
            acls,
            doubts: Vec::new(),
        }
    }
}

struct Question<'a> {
    wanted: &'a AclBinding,
    principal: Principal,
    address: IpAddr,
}

impl<'a> Question<'a> {
    fn new(wanted: &'a AclBinding) -> Result<Question<'a>, &'static str> {
        let is_one_operation = wanted
            .resource_type
            .operations()
            .contains(&wanted.operation);
        let is_one_resource =
            wanted.pattern_type == PatternType::Literal && wanted.name != WILDCARD;
        if !is_one_operation || !is_one_resource {
            return Err("ask about a single operation on a single resource");
        }

        let principal = wanted.principal.parse();
        let address = match wanted.host.as_str() {
            WILDCARD => Ok(IpAddr::V4(Ipv4Addr::UNSPECIFIED)),
            host => host.parse(),
        };
        Ok(Question {
            wanted,
            principal: principal.map_err(|_| "expected a principal such as User:ann")?,
            address: address.map_err(|_| "ask about one address, not a range")?,
        })
    }

    /// The verdict on a resource that has `acls`.
    fn under(&self, acls: &[&AclBinding]) -> Verdict {
        let mut allowing = Vec::new();
        let mut denying = Vec::new();
        let mut allowing_elsewhere = Vec::new();
        let mut is_denied_elsewhere = false;
        for &acl in acls {
            let from_anywhere = AclBinding {
                host: WILDCARD.to_owned(),
                ..acl.clone()
            };
            if !self.is_decided_by(&from_anywhere) {
                continue;
            }

            match (acl.permission, self.is_decided_by(acl)) {
                (Permission::Allow, true) => allowing.push(acl.clone()),
                (Permission::Allow, false) => allowing_elsewhere.push(acl.clone()),
                (_, true) => denying.push(acl.clone()),
                (_, false) => is_denied_elsewhere = true,
            }
        }

        let mut verdict = if !denying.is_empty() {
            Verdict::new(false, "an ACL denies it, whatever others allow", denying)
        } else if !allowing.is_empty() {
            Verdict::new(true, "an ACL allows it", allowing)
        } else if !allowing_elsewhere.is_empty() {
            let reason = "ACLs allow it only from certain addresses";
            Verdict::new(false, reason, allowing_elsewhere)
        } else {
            Verdict::new(false, "no ACL allows it", Vec::new())
        };
        if verdict.is_allowed && is_denied_elsewhere && self.wanted.host == WILDCARD {
            let doubt = "an ACL denies it from certain addresses; name the client's host";
            verdict.doubts.push(doubt.to_owned());
        }
        verdict
    }

    /// Whether `acl` alone allows it, or denies it although another ACL allows it.
    fn is_decided_by(&self, acl: &AclBinding) -> bool {
        let allows = acl.permission == Permission::Allow;
        let mut acls = Acls::new();
        acls.insert(Uuid::from_entropy(1, 1), acl.clone());
        if !allows {
            let other = AclBinding {
                permission: Permission::Allow,
                ..self.wanted.clone()
            };
            acls.insert(Uuid::from_entropy(1, 2), other);
        }

        let is_allowed = Authorizer::new(None::<String>, false).allows(
            &acls,
            (&self.principal, self.address),
            self.wanted.operation,
            self.wanted.resource_type,
            &self.wanted.name,
        );
        is_allowed == allows
    }
}

#[cfg(test)]
mod tests {
    use milena_security::acl::{Operation, ResourceType};

    use super::*;

    /// Reads `allow ann read orders *`. A topic that ends with `-` is a prefix.
    fn acl(line: &str) -> AclBinding {
        let words = Vec::from_iter(line.split(' '));
        let pattern_type = match words[3].ends_with('-') {
            true => PatternType::Prefixed,
            false => PatternType::Literal,
        };
        AclBinding {
            permission: Permission::from_name(words[0]).unwrap(),
            principal: format!("User:{}", words[1]),
            operation: Operation::from_name(words[2]).unwrap(),
            resource_type: ResourceType::Topic,
            name: words[3].to_owned(),
            pattern_type,
            host: words[4].to_owned(),
        }
    }

    #[test]
    fn a_verdict_names_the_acls_that_decide() {
        let acls = [
            "allow ann read eu- *",
            "deny * read eu-pay *",
            "allow bo write eu-pay 10.0.0.0/8",
            "deny ann all eu-mail 10.1.1.1",
        ]
        .map(acl);
        let rules = Rules {
            acls: Some(acls.to_vec()),
            super_users: Some(vec!["User:root".to_owned()]),
            allows_without_acls: Some(true),
        };

        for (question, is_allowed, deciding, doubts) in [
            ("ann read eu-orders *", true, Some(0), 0),
            ("ann write eu-orders *", false, None, 0),
            ("ann read eu-pay *", false, Some(1), 0),
            // To allow Read implies Describe, but to deny it does not.
            ("ann describe eu-pay *", true, Some(0), 0),
            ("bo write eu-pay 10.2.3.4", true, Some(2), 0),
            ("bo write eu-pay 11.2.3.4", false, Some(2), 0),
            ("ann read eu-mail *", true, Some(0), 1),
            ("ann read eu-mail 10.1.1.1", false, Some(3), 0),
            ("root read eu-pay *", true, None, 0),
            ("bo read us-orders *", true, None, 0),
        ] {
            let verdict = rules.judge(&acl(&format!("allow {question}"))).unwrap();
            let deciding = Vec::from_iter(deciding.map(|index: usize| acls[index].clone()));
            assert_eq!(verdict.is_allowed, is_allowed, "{question}");
            assert_eq!(verdict.acls, deciding, "{question}");
            assert_eq!(verdict.doubts.len(), doubts, "{question}");
        }
    }

    #[test]
    fn hidden_settings_leave_doubts() {
        let rules = Rules {
            acls: Some(Vec::new()),
            ..Rules::default()
        };

        let verdict = rules.judge(&acl("allow ann read orders *")).unwrap();
        assert!(!verdict.is_allowed);
        assert_eq!(verdict.doubts.len(), 2);
    }

    #[test]
    fn a_question_with_several_answers_is_refused() {
        for question in [
            "all orders *",
            "read eu- *",
            "read * *",
            "read orders 10.0.0.0/8",
        ] {
            let wanted = acl(&format!("allow ann {question}"));
            assert!(Rules::default().judge(&wanted).is_err(), "{question}");
        }
    }
}
