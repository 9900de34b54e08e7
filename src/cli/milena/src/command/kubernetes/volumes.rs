//! Changes the size and the class of volumes, which Kubernetes forbids in a StatefulSet.
//!
//! # Rules
//!
//! 1. **Growing claims and the new StatefulSet are tried as dry runs before the first change.** A
//!    webhook that refuses the new StatefulSet would otherwise leave the release without one.
//! 2. **A StatefulSet is deleted without its pods and claims.** After a crash before the new one
//!    exists, the nodes go on running, and Helm creates it in the next upgrade.
//! 3. **If the new StatefulSet is refused all the same, the old one is created again.**
//! 4. **Only a claim without a volume is deleted.** Kubernetes checks that the claim has not
//!    changed since it was seen without one. Otherwise a node could lose a volume that it has just got.

use milena_terminal::output;
use serde_json::{Value, json};

use super::api::{Api, CLAIM, POD, POLL_INTERVAL, STATEFUL_SET};
use super::attempts::Failure;
use super::error::{Error, Refusal};
use super::live::{Claim, Live};
use super::release::Group;

/// What the storage of one group needs.
pub struct Change<'a> {
    group: &'a Group,
    too_small: Vec<&'a Claim>,
    /// Claims of the earlier template that never got a volume, and so hold nothing.
    unbound: Vec<&'a Claim>,
    has_new_template: bool,
}

impl<'a> Change<'a> {
    /// Fails if the change is impossible, and changes nothing.
    pub async fn plan(api: &Api, group: &'a Group, live: &'a Live) -> Result<Change<'a>, Error> {
        let wanted = bytes(&group.size)?;
        let (has_new_size, has_new_class) = match live.set(group) {
            Some(set) => (
                bytes(&set.size)? != wanted,
                set.class_name != group.class_name,
            ),
            None => (false, false),
        };
        let mut change = Change {
            group,
            too_small: Vec::new(),
            unbound: Vec::new(),
            has_new_template: has_new_size || has_new_class,
        };

        for claim in &live.claims {
            let Claim {
                name,
                size,
                class_name,
                ..
            } = claim;
            if group
                .number_of(&claim.pod)
                .is_none_or(|number| number >= group.replicas)
            {
                continue;
            }
            if !claim.has_volume {
                change
                    .unbound
                    .extend(change.has_new_template.then_some(claim));
                continue;
            }

            if has_new_class && !group.class_name.is_empty() && *class_name != group.class_name {
                return Err(Error::Refused(Refusal::OtherClass {
                    claim: name.clone(),
                    class: class_name.clone(),
                }));
            }
            if bytes(size)? < wanted {
                let checked = api.check_patch(CLAIM, name, request(group)).await;
                checked.map_err(|cause| Refusal::FixedSize {
                    size: size.clone(),
                    cause: Box::new(cause),
                })?;
                change.too_small.push(claim);
            } else if bytes(size)? > wanted {
                output::problem(format_args!(
                    "{name} keeps {size}, since no volume can shrink"
                ));
            }
        }

        if change.has_new_template {
            let old = api.require(STATEFUL_SET, &group.name).await?;
            api.check_create(STATEFUL_SET, with_new_template(&old, group))
                .await?;
        }
        Ok(change)
    }

    pub async fn apply(&self, api: &Api) -> Result<(), Error> {
        for claim in &self.too_small {
            api.patch(CLAIM, &claim.name, request(self.group)).await?;
            output::line(format_args!("{} grows to {}", claim.name, self.group.size));
        }

        if self.has_new_template {
            self.replace_template(api).await?;
        }

        for claim in &self.unbound {
            assert!(!claim.has_volume, "rule 4: {} is empty", claim.name);
            delete_if_unbound(api, claim).await?;
        }
        Ok(())
    }

    /// Replaces the StatefulSet by one with the new template of claims, which adopts the pods. Helm
    /// could create it too, but without the partition, and not at all if the upgrade fails.
    async fn replace_template(&self, api: &Api) -> Result<(), Error> {
        let name = &self.group.name;
        let old = api.require(STATEFUL_SET, name).await?;

        api.delete_without_pods(STATEFUL_SET, name).await?;
        let created = api
            .create(STATEFUL_SET, with_new_template(&old, self.group))
            .await;
        let created = match created {
            Ok(()) => Ok(()),
            Err(cause) => match api.create(STATEFUL_SET, copy_of(&old)).await {
                Err(further) if further.failure() != Some(Failure::Exists) => {
                    return Err(Error::SetStaysDeleted {
                        set: name.clone(),
                        cause: Box::new(cause),
                        further: Box::new(further),
                    });
                }
                _ => Err(cause),
            },
        };

        // Helm may only change the fields that it owns.
        let owners = json!({ "metadata": { "managedFields": old["metadata"]["managedFields"] } });
        let patched = api.patch(STATEFUL_SET, name, owners).await;
        created?;
        patched
    }
}

/// Deletes a claim and its pod, unless the claim has got a volume in the meantime.
async fn delete_if_unbound(api: &Api, claim: &Claim) -> Result<(), Error> {
    while let Some(now) = api.get(CLAIM, &claim.name).await? {
        if !now["spec"]["volumeName"].is_null() {
            return Ok(());
        }
        match api.delete_unchanged(CLAIM, &now).await {
            Ok(()) => break,
            Err(error) if error.failure() == Some(Failure::Changed) => {
                api.runtime.sleep(POLL_INTERVAL).await
            }
            Err(error) => return Err(error),
        }
    }
    api.delete(POD, &claim.pod).await
}

/// A StatefulSet without the fields that the server sets.
fn copy_of(set: &Value) -> Value {
    let metadata = &set["metadata"];
    json!({
        "metadata": {
            "name": metadata["name"],
            "labels": metadata["labels"],
            "annotations": metadata["annotations"],
        },
        "spec": set["spec"],
    })
}

fn with_new_template(old: &Value, group: &Group) -> Value {
    let class_name = &group.class_name;
    let mut new = copy_of(old);
    let claim = &mut new["spec"]["volumeClaimTemplates"][0]["spec"];
    claim["resources"]["requests"]["storage"] = json!(group.size);
    claim["storageClassName"] = json!((!class_name.is_empty()).then_some(class_name));
    new
}

fn request(group: &Group) -> Value {
    json!({ "spec": { "resources": { "requests": { "storage": group.size } } } })
}

/// The value of a quantity. Kubernetes rewrites `1.5Gi` as `1536Mi`, so texts cannot be compared.
fn bytes(quantity: &str) -> Result<f64, Refusal> {
    let wrong = || Refusal::InvalidSize(quantity.to_owned());
    let digits = quantity.trim_end_matches(char::is_alphabetic);
    let unit = &quantity[digits.len()..];

    let power_in = |units: &[&str]| {
        (0..)
            .zip(units)
            .find(|(_, known)| **known == unit)
            .map(|(power, _)| power)
    };
    let factor = if let Some(power) = power_in(&["", "Ki", "Mi", "Gi", "Ti", "Pi", "Ei"]) {
        1024_f64.powi(power)
    } else {
        let power = power_in(&["m", "", "k", "M", "G", "T", "P", "E"]).ok_or_else(wrong)?;
        1000_f64.powi(power - 1)
    };

    let number = digits.parse::<f64>().ok().filter(|number| *number > 0.0);
    Ok((number.ok_or_else(wrong)? * factor).round())
}

#[cfg(test)]
mod tests {
    use super::bytes;

    #[test]
    fn sizes_are_compared_by_value() {
        for (one, other) in [
            ("1.5Gi", "1536Mi"),
            ("1G", "1e9"),
            ("1.1Gi", "1181116006400m"),
        ] {
            assert_eq!(bytes(one).unwrap(), bytes(other).unwrap());
        }
        for wrong in ["10GB", "Gi", "0", "-1Gi"] {
            assert!(bytes(wrong).is_err(), "{wrong}");
        }
    }
}
