//! Compares the groups that a coordinator serves with those that its records add up to, for tests
//! and the simulator.

use std::collections::BTreeSet;
use std::fmt::Debug;

use milena_probe::Digest;
use milena_wire::Str;
use milena_wire::messages::group_metadata_value::GroupMetadataValue;

use crate::Groups;
use crate::group::Group;
use crate::group::typed::Typed;
use crate::recorded::HardState;

impl Groups {
    /// The offsets, members, epochs and assignments of groups that have only applied records.
    pub fn digest(&self) -> Digest {
        let mut digest = Digest::default();
        for group in self.groups.values() {
            let id = &group.id;
            group.offsets.add_to(&mut digest, id);

            match group.typed.as_deref() {
                Some(Typed::Consumer(typed)) => typed.hard_state().add_to(&mut digest, id),
                Some(Typed::Streams(typed)) => typed.hard_state().add_to(&mut digest, id),
                Some(Typed::Share(typed)) => typed.hard_state().add_to(&mut digest, id),
                None => {}
            }
            if let Some(record) = group.classic.settled_record() {
                digest.set(format_args!("classic group {id}"), record);
            }
        }
        digest
    }

    /// Checks that these groups have the hard state of `replayed`, which has only applied records.
    /// Returns the first difference. Takes time in proportion to the whole state.
    pub fn compare(&self, replayed: &Groups) -> Result<(), String> {
        let nothing = Group::new(Str::new());
        let ids: BTreeSet<&Str> = self.groups.keys().chain(replayed.groups.keys()).collect();
        for id in ids {
            let own = self.groups.get(id).map_or(&nothing, Box::as_ref);
            let other = replayed.groups.get(id).map_or(&nothing, Box::as_ref);
            compare_group(own, other).map_err(|difference| format!("group {id}: {difference}"))?;
        }

        same(
            "open transactions",
            &self.transactions,
            &replayed.transactions,
        )
    }
}

fn compare_group(own: &Group, replayed: &Group) -> Result<(), String> {
    same("offsets", &own.offsets, &replayed.offsets)?;
    same("type", &own.type_name(), &replayed.type_name())?;

    match (own.typed.as_deref(), replayed.typed.as_deref()) {
        (Some(Typed::Consumer(own)), Some(Typed::Consumer(replayed))) => {
            same("state", own.hard_state(), replayed.hard_state())?;
        }
        (Some(Typed::Streams(own)), Some(Typed::Streams(replayed))) => {
            same("state", own.hard_state(), replayed.hard_state())?;
        }
        (Some(Typed::Share(own)), Some(Typed::Share(replayed))) => {
            same("state", own.hard_state(), replayed.hard_state())?;
        }
        _ => {}
    }

    let (own, replayed) = (&own.classic, &replayed.classic);
    same("being recorded", &own.is_recorded, &replayed.is_recorded)?;

    // The members of a rebalance are soft state until their leader has sent its assignment.
    let Some(own) = own.settled_record() else {
        return Ok(());
    };
    let replayed = replayed.settled_record().unwrap_or_default();

    let member_ids = |record: &GroupMetadataValue| -> Vec<Str> {
        let members = record.members.iter();
        members.map(|member| member.member_id.clone()).collect()
    };
    same("members", &member_ids(&own), &member_ids(&replayed))?;
    same("generation", &own, &replayed)
}

fn same<T: PartialEq + Debug>(what: &str, own: &T, replayed: &T) -> Result<(), String> {
    if own == replayed {
        Ok(())
    } else {
        Err(format!("{what}: {own:?}, but the records say {replayed:?}"))
    }
}
