//! The current password of a user logs in, and no other does (A5).

use super::timeline::Timeline;
use crate::observation::{Observation, OfAccess};
use crate::oracle::{Oracle, Rule, WITHIN_PROMISES};
use crate::plan::Plan;
use crate::plan::security::{SCRAM_USERS, plain_password};

/// Its description.
pub(crate) const RULE: Rule = Rule {
    id: "security-login",
    promise: "A user logs in with the current password, and with no other",
    guarantees: &["A5"],
    observes: &["AccessChanged", "Login"],
    holds: WITHIN_PROMISES,
};

/// Creates it for a run of a plan.
pub(crate) fn watch(plan: &Plan) -> Box<dyn Oracle> {
    Box::new(Logins(Timeline::new(plan)))
}

struct Logins(Timeline);

impl Oracle for Logins {
    fn observe(&mut self, seen: &Observation, _: u64) -> Result<(), String> {
        let Some(OfAccess::Login(login)) = self.0.follow(seen) else {
            return Ok(());
        };

        let is_right = if SCRAM_USERS.contains(&login.user) {
            self.0.ever(login.window, |model| {
                let is_current = model.password(login.user) == Some(login.password.as_str());
                is_current == login.is_accepted
            })
        } else {
            (login.password == plain_password(login.user)) == login.is_accepted
        };

        if is_right {
            Ok(())
        } else {
            Err(format!("a login contradicts the passwords: {login}"))
        }
    }
}

#[cfg(test)]
mod tests {
    use milena_types::Offset;

    use super::super::examples::*;
    use super::*;
    use crate::observation::{AccessChange, Login};
    use crate::oracle::history::fires;

    fn set(offset: i64, password: &str) -> Observation {
        let password = Some(password.to_owned());
        changed(offset, AccessChange::Password(USER.to_owned(), password))
    }

    fn login(password: &str, is_accepted: bool, from: i64) -> Observation {
        Observation::Access(OfAccess::Login(Login {
            user: USER,
            password: password.to_owned(),
            is_accepted,
            node: "n1".to_owned(),
            window: window(from, 30),
        }))
    }

    #[test]
    fn an_old_password_that_works_and_a_current_one_that_does_not_are_reported() {
        let fired = |login| fires(&[set(10, "old"), set(20, "new"), login]);

        assert!(fired(login("old", true, 20)).is_empty());
        assert_eq!(fired(login("old", true, 21)), ["security-login"]);
        assert_eq!(fired(login("new", false, 21)), ["security-login"]);
    }

    #[test]
    fn a_snapshot_replaces_the_state_and_hides_those_before_it() {
        let skipped = Observation::Access(OfAccess::Skipped {
            from: Offset(15),
            to: Offset(25),
        });
        let fired = |login| fires(&[set(10, "old"), skipped.clone(), set(24, "new"), login]);

        assert!(fired(login("between", true, 24)).is_empty());
        assert!(fired(login("new", true, 25)).is_empty());
        assert_eq!(fired(login("new", false, 25)), ["security-login"]);
    }
}
