//! The metrics of the registry.

use milena_metrics::{Metric, Report};

use crate::schemas::Schemas;
use crate::store::Store;

const CAUGHT_UP: Metric = Metric::gauge(
    "milena_registry_caught_up",
    "1 if the last attempt to read the topic of schemas to its end has succeeded.",
);
const SKIPPED: Metric = Metric::counter(
    "milena_registry_skipped_records_total",
    "Records in the topic of schemas that the registry could not use.",
);
const SUBJECTS: Metric = Metric::gauge(
    "milena_registry_subjects",
    "Subjects with a version that is not deleted.",
);
const VERSIONS: Metric = Metric::gauge(
    "milena_registry_versions",
    "Versions of all subjects that are not deleted.",
);
const SCHEMAS: Metric = Metric::gauge(
    "milena_registry_schemas",
    "Different schemas among the versions that are not deleted.",
);

pub(crate) async fn report_metrics(store: &Store<Schemas>, report: &mut Report) {
    let (census, progress) = store.inspect(Schemas::census).await;

    report.add(&CAUGHT_UP, &[], progress.is_caught_up);
    report.add(&SKIPPED, &[], progress.skipped);
    report.add(&SUBJECTS, &[], census.subjects);
    report.add(&VERSIONS, &[], census.versions);
    report.add(&SCHEMAS, &[], census.schemas);
}
