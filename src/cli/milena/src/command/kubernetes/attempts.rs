//! Why a request to Kubernetes has failed, and whether it is sent again. Pure.

use milena_http::StatusCode;
use serde_json::Value;

/// How often a request is sent while the server is away or overloaded.
const ATTEMPTS_MAX: u32 = 60;

/// Why one attempt has failed.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Failure {
    /// An object of that name exists.
    Exists,
    /// The object has changed since it was read.
    Changed,
    /// A quota has room for the objects that exist, and for no further one.
    QuotaFull,
    Throttled,
    /// The answer was lost, or the server has failed. The request may have taken effect.
    Unknown,
    Refused,
}

impl Failure {
    pub fn of_answer(status: StatusCode, answer: &Value) -> Failure {
        let message = answer["message"].as_str().unwrap_or_default();
        match answer["reason"].as_str() {
            Some("AlreadyExists") => Failure::Exists,
            Some("Conflict") => Failure::Changed,
            Some("Forbidden") if is_quota_full(message) => Failure::QuotaFull,
            _ if status == StatusCode::TOO_MANY_REQUESTS => Failure::Throttled,
            _ if status.is_client_error() => Failure::Refused,
            _ => Failure::Unknown,
        }
    }
}

/// Kubernetes tells a quota from other denials only in its message.
fn is_quota_full(message: &str) -> bool {
    let amounts = message
        .split_once(", used: ")
        .and_then(|(_, rest)| rest.split_once(", limited: "));
    amounts.is_some_and(|(used, limit)| used == limit)
}

#[derive(PartialEq, Eq, Debug)]
pub enum Next {
    Succeed,
    Repeat,
    Fail,
}

/// The attempts of one request.
pub struct Attempts {
    is_dry_run: bool,
    may_have_succeeded: bool,
    count: u32,
}

impl Attempts {
    pub fn new(is_dry_run: bool) -> Attempts {
        Attempts {
            is_dry_run,
            may_have_succeeded: false,
            count: 0,
        }
    }

    pub fn after(&mut self, failure: Failure) -> Next {
        self.count += 1;
        self.may_have_succeeded |= failure == Failure::Unknown;
        match failure {
            Failure::Exists if self.may_have_succeeded => Next::Succeed,
            _ if self.count == ATTEMPTS_MAX => Next::Fail,
            // A quota goes on counting a deleted object for a moment.
            Failure::QuotaFull if !self.is_dry_run => Next::Repeat,
            Failure::Unknown | Failure::Throttled => Next::Repeat,
            _ => Next::Fail,
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_repeated_creation_accepts_only_an_object_that_it_may_have_made() {
        let exists =
            Failure::of_answer(StatusCode::CONFLICT, &json!({ "reason": "AlreadyExists" }));
        assert_eq!(Attempts::new(false).after(exists), Next::Fail);

        for (status, next) in [
            (StatusCode::GATEWAY_TIMEOUT, Next::Succeed),
            (StatusCode::TOO_MANY_REQUESTS, Next::Fail),
        ] {
            let mut attempts = Attempts::new(false);
            let first = Failure::of_answer(status, &Value::Null);
            assert_eq!(attempts.after(first), Next::Repeat);
            assert_eq!(attempts.after(exists), next);
        }
    }

    #[test]
    fn a_full_quota_is_told_from_one_that_is_already_exceeded() {
        for (used, failure) in [(2, Failure::QuotaFull), (3, Failure::Refused)] {
            let message =
                format!("exceeded quota: q, requested: n=1, used: n={used}, limited: n=2");
            let answer = json!({ "reason": "Forbidden", "message": message });
            assert_eq!(Failure::of_answer(StatusCode::FORBIDDEN, &answer), failure);
        }
    }
}
