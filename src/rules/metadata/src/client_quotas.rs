//! DescribeClientQuotas (KIP-546): the caller checks the permission.

use std::collections::BTreeMap;

use milena_security::quota::Entity;
use milena_types::ErrorCode;
use milena_wire::Str;
use milena_wire::messages::describe_client_quotas_request::{
    ComponentData, DescribeClientQuotasRequest,
};
use milena_wire::messages::describe_client_quotas_response::{
    DescribeClientQuotasResponse, EntityData, EntryData, ValueData,
};

use crate::api_error::ApiError;
use crate::image::Image;

/// Kafka's match types.
const MATCH_EXACT: i8 = 0;
const MATCH_DEFAULT: i8 = 1;
const MATCH_SPECIFIED: i8 = 2;

/// The names that a filter component accepts.
#[derive(Debug)]
enum Wanted {
    /// This name; `None` for the default entity.
    Exactly(Option<String>),
    /// Any name and the default entity.
    Any,
}

/// Answers DescribeClientQuotas.
pub fn describe_client_quotas(
    image: &Image,
    request: &DescribeClientQuotasRequest,
) -> DescribeClientQuotasResponse {
    let filter = match parse_filter(&request.components) {
        Ok(filter) => filter,
        Err(error) => {
            return DescribeClientQuotasResponse {
                error_code: error.code.code(),
                error_message: error.text(),
                entries: None,
                ..Default::default()
            };
        }
    };

    let mut entries = Vec::new();
    for (entity, values) in image.client_quotas().iter() {
        if !matches(&filter, request.strict, entity) {
            continue;
        }

        let values = values.iter().map(|(key, value)| ValueData {
            key: Str::copy_from(key),
            value: *value,
            ..Default::default()
        });
        entries.push(EntryData {
            entity: entity.parts().into_iter().map(part).collect(),
            values: values.collect(),
            ..Default::default()
        });
    }

    DescribeClientQuotasResponse {
        entries: Some(entries),
        ..Default::default()
    }
}

fn part((entity_type, name): (&'static str, Option<&str>)) -> EntityData {
    EntityData {
        entity_type: Str::from(entity_type),
        entity_name: name.map(Str::copy_from),
        ..Default::default()
    }
}

/// Parses the filter, by entity type. Invalid filters get Kafka's errors.
fn parse_filter(components: &[ComponentData]) -> Result<BTreeMap<String, Wanted>, ApiError> {
    let invalid = |message: String| Err(ApiError::new(ErrorCode::InvalidRequest, message));
    let mut filter = BTreeMap::new();
    for component in components {
        let entity_type = component.entity_type.as_str();
        if entity_type.is_empty() {
            return invalid("Invalid empty entity type.".to_owned());
        }
        if filter.contains_key(entity_type) {
            return invalid(format!(
                "Entity type {entity_type} cannot appear more than once in the filter."
            ));
        }
        if ![Entity::IP, Entity::USER, Entity::CLIENT_ID].contains(&entity_type) {
            let message = format!("Unsupported entity type {entity_type}");
            return Err(ApiError::new(ErrorCode::UnsupportedVersion, message));
        }

        let wanted = match (component.match_type, &component.r#match) {
            (MATCH_EXACT, Some(name)) => Wanted::Exactly(Some(name.to_string())),
            (MATCH_EXACT, None) => {
                return invalid(
                    "Request specified MATCH_TYPE_EXACT, but set match string to null.".to_owned(),
                );
            }
            (MATCH_DEFAULT, None) => Wanted::Exactly(None),
            (MATCH_SPECIFIED, None) => Wanted::Any,
            (MATCH_DEFAULT | MATCH_SPECIFIED, Some(_)) => {
                let name = if component.match_type == MATCH_DEFAULT {
                    "DEFAULT"
                } else {
                    "SPECIFIED"
                };
                return invalid(format!(
                    "Request specified MATCH_TYPE_{name}, but also specified a match string."
                ));
            }
            (other, _) => return invalid(format!("Unknown match type {other}")),
        };
        filter.insert(entity_type.to_owned(), wanted);
    }

    if filter.contains_key(Entity::IP) && filter.len() > 1 {
        let message = "Invalid entity filter component combination. IP filter component should \
                       not be used with user or clientId filter component.";
        return invalid(message.to_owned());
    }

    Ok(filter)
}

/// Whether `entity` matches. A strict filter must name all of its entity types.
fn matches(filter: &BTreeMap<String, Wanted>, is_strict: bool, entity: &Entity) -> bool {
    let parts = entity.parts();
    for (entity_type, wanted) in filter {
        let Some((_, name)) = parts.iter().find(|(kind, _)| kind == entity_type) else {
            return false;
        };
        if let Wanted::Exactly(wanted_name) = wanted
            && wanted_name.as_deref() != *name
        {
            return false;
        }
    }

    !is_strict || filter.len() == parts.len()
}

#[cfg(test)]
mod tests {
    use milena_types::Offset;
    use milena_wire::messages::client_quota_record::{
        ClientQuotaRecord, EntityData as RecordEntity,
    };
    use milena_wire::metadata_record::MetadataRecord;

    use super::*;

    /// Entity types with their names.
    type Named = &'static [(&'static str, Option<&'static str>)];

    fn image(quotas: &[(Named, &'static str, f64)]) -> Image {
        let mut image = Image::new();
        for (offset, (entity, key, value)) in (0..).zip(quotas) {
            let entity = entity.iter().map(|(entity_type, name)| RecordEntity {
                entity_type: Str::from(*entity_type),
                entity_name: name.map(Str::from),
                ..Default::default()
            });
            let record = ClientQuotaRecord {
                entity: entity.collect(),
                key: Str::from(*key),
                value: *value,
                ..Default::default()
            };
            image.apply(&MetadataRecord::ClientQuota(record), Offset(offset));
        }

        image
    }

    fn ask(
        image: &Image,
        filter: &[(&'static str, i8, Option<&'static str>)],
        strict: bool,
    ) -> Result<Vec<String>, i16> {
        let components = filter
            .iter()
            .map(|(entity_type, match_type, name)| ComponentData {
                entity_type: Str::from(*entity_type),
                match_type: *match_type,
                r#match: name.map(Str::from),
                ..Default::default()
            });

        let request = DescribeClientQuotasRequest {
            components: components.collect(),
            strict,
            ..Default::default()
        };
        let response = describe_client_quotas(image, &request);

        let text = |entry: EntryData| {
            let entity = entry
                .entity
                .iter()
                .map(|part| part.entity_name.as_deref().unwrap_or("*").to_owned());
            let values = entry
                .values
                .iter()
                .map(|value| format!("{}={}", value.key, value.value));
            entity.chain(values).collect::<Vec<_>>().join(" ")
        };

        response
            .entries
            .map(|all| all.into_iter().map(text).collect())
            .ok_or(response.error_code)
    }

    #[test]
    fn a_filter_selects_by_type_and_name() {
        let image = image(&[
            (&[("user", Some("ann"))], "producer_byte_rate", 1.0),
            (&[("user", Some("ann"))], "consumer_byte_rate", 2.0),
            (&[("user", None)], "request_percentage", 3.0),
            (
                &[("user", Some("ann")), ("client-id", Some("app"))],
                "producer_byte_rate",
                4.0,
            ),
            (
                &[("ip", Some("127.0.0.1"))],
                "connection_creation_rate",
                5.0,
            ),
        ]);

        let ann = "ann consumer_byte_rate=2 producer_byte_rate=1".to_owned();
        let app = "app ann producer_byte_rate=4".to_owned();
        let default = "* request_percentage=3".to_owned();
        assert_eq!(ask(&image, &[], false).map(|all| all.len()), Ok(4));
        assert_eq!(ask(&image, &[], true), Ok(vec![]));
        assert_eq!(
            ask(&image, &[("user", 0, Some("ann"))], false),
            Ok(vec![ann.clone(), app.clone()])
        );
        assert_eq!(
            ask(&image, &[("user", 0, Some("ann"))], true),
            Ok(vec![ann.clone()])
        );
        assert_eq!(
            ask(&image, &[("user", 1, None)], true),
            Ok(vec![default.clone()])
        );
        assert_eq!(
            ask(&image, &[("user", 2, None)], true),
            Ok(vec![default, ann])
        );
        assert_eq!(
            ask(&image, &[("user", 2, None), ("client-id", 2, None)], true),
            Ok(vec![app])
        );

        let invalid = ErrorCode::InvalidRequest.code();
        let unsupported = ErrorCode::UnsupportedVersion.code();
        assert_eq!(ask(&image, &[("user", 0, None)], false), Err(invalid));
        assert_eq!(
            ask(&image, &[("user", 1, Some("ann"))], false),
            Err(invalid)
        );
        assert_eq!(
            ask(&image, &[("user", 2, None), ("user", 1, None)], false),
            Err(invalid)
        );
        assert_eq!(
            ask(&image, &[("user", 2, None), ("ip", 2, None)], false),
            Err(invalid)
        );
        assert_eq!(ask(&image, &[("group", 2, None)], false), Err(unsupported));
    }
}
