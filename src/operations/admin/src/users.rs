//! The users that log in with SCRAM.

use milena_client::{Client, ClientError, ScramMechanism, ScramUser};

/// Refuses a principal in the place of a user's name.
pub fn check_name(name: &str) -> Result<(), &'static str> {
    if name.starts_with("User:") {
        return Err("leave out User: here; only ACLs have it in front of the name");
    }
    Ok(())
}

/// Sets the password for the mechanisms of `new`. The other mechanisms of `old` are deleted, since
/// the old password must stop working.
pub async fn set_password(
    client: &Client,
    name: &str,
    password: &str,
    old: Option<&ScramUser>,
    new: &ScramUser,
) -> Result<(), ClientError> {
    for mechanism in ScramMechanism::ALL {
        if let Some(&iterations) = new.get(&mechanism) {
            client
                .set_scram_password(name, mechanism, password, iterations)
                .await?;
        } else if old.is_some_and(|old| old.contains_key(&mechanism)) {
            client.delete_scram_password(name, mechanism).await?;
        }
    }
    Ok(())
}

/// Deletes all passwords of `user`. Its ACLs and open connections stay.
pub async fn delete(client: &Client, name: &str, user: &ScramUser) -> Result<(), ClientError> {
    for mechanism in user.keys() {
        client.delete_scram_password(name, *mechanism).await?;
    }
    Ok(())
}

/// Such as `SCRAM-SHA-256, SCRAM-SHA-512`.
pub fn mechanisms(user: &ScramUser) -> String {
    Vec::from_iter(user.keys().map(|mechanism| mechanism.name())).join(", ")
}
