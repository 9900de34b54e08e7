//! Constructed observations for the tests of these oracles: one user and one topic.

use milena_security::acl::{AclBinding, Operation, PatternType, Permission, ResourceType};
use milena_types::{ErrorCode, Offset, Uuid};
use milena_wire::ApiKey;

use crate::observation::{
    AccessChange, Answer, Asked, Form, Observation, OfAccess, UserReply, Window,
};
use crate::plan::security::{SCRAM_USERS, TOPICS};

pub(crate) const USER: &str = SCRAM_USERS[0];
pub(crate) const TOPIC: &str = TOPICS[0];

pub(crate) fn window(from: i64, to: i64) -> Window {
    Window {
        from: Offset(from),
        to: Offset(to),
    }
}

pub(crate) fn changed(offset: i64, change: AccessChange) -> Observation {
    let offset = Offset(offset);
    Observation::Access(OfAccess::Changed { offset, change })
}

/// The record at `offset` creates an ACL for the user and the topic.
pub(crate) fn acl(offset: i64, permission: Permission, operation: Operation) -> Observation {
    let acl = AclBinding {
        resource_type: ResourceType::Topic,
        name: TOPIC.to_owned(),
        pattern_type: PatternType::Literal,
        principal: format!("User:{USER}"),
        host: "*".to_owned(),
        operation,
        permission,
    };
    let id = Uuid::from_entropy(1, offset as u64);
    changed(offset, AccessChange::AclCreated(id, acl))
}

/// A broker's answer to the user about the topic.
pub(crate) fn answer(api: ApiKey, errors: &[ErrorCode], window: Window) -> Answer {
    let asked = Asked {
        user: USER,
        api,
        version: *api.versions().end(),
        form: Form::Usual,
        is_to_controller: false,
        topic: TOPIC.to_owned(),
        group: String::new(),
        transactional_id: String::new(),
        mark: 1,
    };
    let reply = UserReply {
        errors: errors.to_vec(),
        ..UserReply::default()
    };

    Answer {
        asked,
        reply,
        node: "n1".to_owned(),
        is_of_controller: false,
        window,
    }
}

pub(crate) fn answered(answer: Answer) -> Observation {
    Observation::Access(OfAccess::Answered(answer))
}
