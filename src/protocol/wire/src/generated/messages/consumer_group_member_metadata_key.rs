//! `ConsumerGroupMemberMetadataKey`, record type 5, version 0, never flexible.
//!
//! Made by `cargo xtask codegen` from `schema/group-coordinator/ConsumerGroupMemberMetadataKey.json`, which
//! Apache Kafka 4.4.0 publishes under the Apache licence 2.0. Never edited by hand.

use crate::{DecodeError, Decoder, EncodeError, Encoder, Message, Record, Str};

/// Kafka's `ConsumerGroupMemberMetadataKey`: record type 5, version 0, never flexible.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ConsumerGroupMemberMetadataKey {
    /// The group id.
    pub group_id: Str,
    /// The member id.
    pub member_id: Str,
}

impl Message for ConsumerGroupMemberMetadataKey {
    const NAME: &'static str = "ConsumerGroupMemberMetadataKey";
    const VERSIONS: std::ops::RangeInclusive<i16> = 0..=0;

    fn decode(d: &mut Decoder, version: i16) -> Result<Self, DecodeError> {
        d.begin(Self::NAME, Self::VERSIONS, version)?;
        let group_id = d.string(false, "ConsumerGroupMemberMetadataKey.GroupId")?;
        let member_id = d.string(false, "ConsumerGroupMemberMetadataKey.MemberId")?;
        Ok(ConsumerGroupMemberMetadataKey {
            group_id,
            member_id,
        })
    }

    fn encode(&self, e: &mut Encoder, version: i16) -> Result<(), EncodeError> {
        e.begin(Self::NAME, Self::VERSIONS, version)?;
        e.string(
            false,
            &self.group_id,
            "ConsumerGroupMemberMetadataKey.GroupId",
        )?;
        e.string(
            false,
            &self.member_id,
            "ConsumerGroupMemberMetadataKey.MemberId",
        )?;
        Ok(())
    }
}

impl Record for ConsumerGroupMemberMetadataKey {
    const TYPE: i16 = 5;
}
