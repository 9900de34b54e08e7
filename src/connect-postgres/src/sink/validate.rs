//! What a request to validate tries for the sink.

use std::sync::Arc;

use milena_connect_api::Validator;

pub fn validators() -> Vec<Arc<dyn Validator>> {
    Vec::new()
}
