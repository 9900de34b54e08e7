//! A saved plan with its failure, so that a later run on any build can be compared with it.

use crate::plan::{Args, Plan, PlanError};

/// A plan, and its failure when it was saved.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct SavedPlan {
    /// The plan.
    pub plan: Plan,
    /// The failure, if known.
    pub broke: Option<Broke>,
}

/// The failure of a saved plan.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Broke {
    /// The rule.
    pub rule: String,
    /// The kind of failure: a digest of the rule and of the message without its numbers.
    pub fingerprint: String,
    /// The commit that was run, with `+` if there were changes.
    pub commit: String,
    /// The hash of all events.
    pub hash: u64,
}

impl Broke {
    pub(super) fn to_args(&self) -> Args {
        let Broke {
            rule,
            fingerprint,
            commit,
            hash,
        } = self;
        Args::new()
            .with("rule", rule)
            .with("fingerprint", fingerprint)
            .with("commit", commit)
            .with("hash", format!("{hash:016x}"))
    }

    pub(super) fn from_args(mut args: Args) -> Result<Broke, PlanError> {
        let rule = args.take("rule")?;
        let fingerprint = args.take("fingerprint")?;
        let commit = args.take("commit")?;
        let hash: String = args.take("hash")?;
        args.end(&["rule", "fingerprint", "commit", "hash"])?;

        let Ok(hash) = u64::from_str_radix(&hash, 16) else {
            let what = format!("`hash={hash}` is not a hash");
            return Err(PlanError::new(what).expected("16 hexadecimal digits"));
        };
        Ok(Broke {
            rule,
            fingerprint,
            commit,
            hash,
        })
    }
}
