//! The records with which a new active controller starts: the first records of a new cluster, and
//! the abort of an open metadata transaction. It must never write anything else into a log that
//! already has content.

use milena_probe::reachable;
use milena_wire::Str;
use milena_wire::messages::abort_transaction_record::AbortTransactionRecord;
use milena_wire::messages::begin_transaction_record::BeginTransactionRecord;
use milena_wire::messages::end_transaction_record::EndTransactionRecord;
use milena_wire::messages::feature_level_record::FeatureLevelRecord;
use milena_wire::metadata_record::MetadataRecord;

use crate::image::{Image, MIN_INSYNC_REPLICAS, cluster_config};
use crate::settings::Settings;

/// The records that Kafka's first controller writes: the feature levels, the first SCRAM
/// credentials, and the default `min.insync.replicas` that eligible leader replicas depend on, in
/// one metadata transaction (KIP-868).
pub(crate) fn activate(image: &Image, settings: &Settings) -> Vec<MetadataRecord> {
    let mut records = Vec::new();
    if image.in_transaction() {
        reachable!("metadata: a new controller found an open transaction");
        records.push(MetadataRecord::AbortTransaction(AbortTransactionRecord {
            reason: Some(Str::from("Controller failover")),
            ..Default::default()
        }));
    }

    // The records of an unfinished transaction do not count.
    let committed = image.before_transaction.as_deref().unwrap_or(image);
    if !committed.is_empty() {
        return records;
    }

    records.push(MetadataRecord::BeginTransaction(BeginTransactionRecord {
        name: Some(Str::from("Bootstrap records")),
        ..Default::default()
    }));

    for (name, level) in &settings.initial_levels {
        let record = FeatureLevelRecord {
            name: Str::copy_from(name),
            feature_level: *level,
            ..Default::default()
        };
        records.push(MetadataRecord::FeatureLevel(record));
    }

    let credentials = settings.security.initial_credentials.iter().cloned();
    records.extend(credentials.map(MetadataRecord::UserScramCredential));
    records.push(cluster_config(
        MIN_INSYNC_REPLICAS,
        settings.min_insync_replicas.to_string(),
    ));

    records.push(MetadataRecord::EndTransaction(
        EndTransactionRecord::default(),
    ));
    records
}
