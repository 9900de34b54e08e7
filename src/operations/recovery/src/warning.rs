//! What a plan tells the operator.

use std::fmt;

/// What may be lost or will change, the worst first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Warning {
    /// No node has a log of the partition.
    NoLog,
    /// Only replicas that were out of sync have one.
    NoneInSync,
    /// The lost replicas were enough to acknowledge records.
    TooFewLeft,
    /// A replica has records that the chosen log lacks.
    Diverged,
    /// The metadata has no place for a log.
    Stray,
    /// The chosen log has records that another replica has deleted.
    Undeleted,
    /// The topic has partitions with too few surveyed replicas.
    UnderMinIsr,
    /// A mirror may have been cut over since the metadata ends.
    Mirror,
    /// A setting of a topic is overridden.
    Setting,
}

impl fmt::Display for Warning {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Warning::NoLog => {
                "No log is left; once a replica runs, `milena topic elect --unclean` starts anew"
            }
            Warning::NoneInSync => {
                "No in-sync replica is left; acknowledged records are probably lost"
            }
            Warning::TooFewLeft => {
                "The lost replicas could acknowledge alone; the newest records may be lost"
            }
            Warning::Diverged => {
                "Differs from the chosen log; will be kept as *-stray, and fetched again"
            }
            Warning::Stray => "Not in the metadata; will be kept as *-stray, and not served",
            Warning::Undeleted => "Deleted records come back",
            Warning::UnderMinIsr => {
                "Below min.insync.replicas; unusable until brokers return or it is reassigned"
            }
            Warning::Mirror => "Mirrors go on in these phases",
            Warning::Setting => {
                "Settings that change, so that no records are lost; set them back afterwards"
            }
        })
    }
}
