//! All ACLs of a cluster, ordered so that a decision reads only those of its resource and
//! principal.

use std::borrow::Borrow;
use std::cmp::Ordering;
use std::fmt;
use std::sync::Arc;

use milena_probe::always;
use milena_types::Uuid;

use super::{AclBinding, AclFilter, PatternType, ResourceType, WILDCARD};
use crate::SharedMap;

/// The ACLs by id. A clone takes constant time, a change logarithmic time. Entries with unknown
/// codes are kept.
#[derive(Clone, Default)]
pub struct Acls {
    by_id: SharedMap<Uuid, Arc<Entry>>,
    by_pattern: SharedMap<ByPattern, ()>,
    by_principal: SharedMap<ByPrincipal, ()>,
    fingerprint: u128,
}

/// A name or prefix that has ACLs.
#[derive(Clone, Copy)]
pub(super) struct Pattern<'a> {
    resource_type: ResourceType,
    pattern_type: PatternType,
    name: &'a str,
}

impl Acls {
    /// No ACLs.
    pub fn new() -> Acls {
        Acls::default()
    }

    /// The number of ACLs.
    pub fn len(&self) -> usize {
        self.by_id.len()
    }

    /// Whether there is no ACL.
    pub fn is_empty(&self) -> bool {
        self.by_id.is_empty()
    }

    /// A number that changes when an id is added or removed.
    pub fn fingerprint(&self) -> u128 {
        self.fingerprint
    }

    /// Adds an ACL, or replaces the one with this id.
    pub fn insert(&mut self, id: Uuid, acl: AclBinding) {
        self.remove(id);

        let entry = Arc::new(Entry { id, acl });
        let is_new_by_pattern = self.by_pattern.insert(ByPattern(entry.clone()), ());
        let is_new_by_principal = self.by_principal.insert(ByPrincipal(entry.clone()), ());
        always!(
            is_new_by_pattern && is_new_by_principal,
            "the keys of both indexes contain the id, which is new"
        );
        self.by_id.insert(id, entry);
        self.fingerprint = self.fingerprint.wrapping_add(u128::from_le_bytes(id.0));
    }

    /// Removes an ACL. Returns whether it existed.
    pub fn remove(&mut self, id: Uuid) -> bool {
        let Some(entry) = self.by_id.get(&id).cloned() else {
            return false;
        };

        self.by_id.remove(&id);
        self.fingerprint = self.fingerprint.wrapping_sub(u128::from_le_bytes(id.0));

        let was_by_pattern = self.by_pattern.remove(&ByPattern(entry.clone()));
        let was_by_principal = self.by_principal.remove(&ByPrincipal(entry));
        always!(
            was_by_pattern && was_by_principal,
            "every ACL is in both indexes"
        );
        true
    }

    /// The ACL with this id.
    pub fn get(&self, id: Uuid) -> Option<&AclBinding> {
        self.by_id.get(&id).map(|entry| &entry.acl)
    }

    /// Whether an equal ACL exists.
    pub fn contains(&self, acl: &AclBinding) -> bool {
        let start = pattern_key(acl, Uuid([0; 16]));
        let mut entries = self.by_pattern.range_from(&start as &dyn Keyed);
        entries
            .next()
            .is_some_and(|(ByPattern(entry), _)| entry.acl == *acl)
    }

    /// All ACLs by id.
    pub fn iter(&self) -> impl Iterator<Item = (Uuid, &AclBinding)> {
        self.by_id.iter().map(|(id, entry)| (*id, &entry.acl))
    }

    /// The ACLs that `filter` selects; those of one pattern are adjacent. A filter with a name or a
    /// principal reads only the ACLs with that name or principal, if it also has a resource type;
    /// any other reads all.
    pub fn matching<'a>(&'a self, filter: &AclFilter) -> Vec<(Uuid, &'a AclBinding)> {
        let mut found = Vec::new();
        let mut keep = |entry: &'a Entry| {
            if filter.matches(&entry.acl) {
                found.push((entry.id, &entry.acl));
            }
        };

        let resource_type = filter.resource_type;
        let has_type = resource_type != ResourceType::Any;
        match (&filter.name, filter.pattern_type, &filter.principal) {
            (Some(name), PatternType::Match, _) if has_type => {
                self.each_pattern(resource_type, name, |pattern| {
                    self.each_entry(pattern, filter.principal.as_deref(), &mut keep);
                })
            }
            (Some(name), pattern_type, _) if has_type && pattern_type != PatternType::Any => {
                let pattern = Pattern {
                    resource_type,
                    pattern_type,
                    name,
                };
                self.each_entry(pattern, filter.principal.as_deref(), keep);
            }
            (_, _, Some(principal)) if has_type => {
                self.each_entry_of(resource_type, principal, keep)
            }
            _ => {
                for (ByPattern(entry), _) in self.by_pattern.iter() {
                    keep(entry);
                }
            }
        }

        found
    }

    /// Visits each pattern that has ACLs and includes the resource `name`, once.
    pub(super) fn each_pattern<'a>(
        &'a self,
        resource_type: ResourceType,
        name: &str,
        mut visit: impl FnMut(Pattern<'a>),
    ) {
        if let Some(pattern) = self.literal_pattern(resource_type, name) {
            visit(pattern);
        }
        if name != WILDCARD
            && let Some(pattern) = self.literal_pattern(resource_type, WILDCARD)
        {
            visit(pattern);
        }

        // The greatest prefix pattern up to `rest` is a prefix of the name, or tells how long the
        // next one can be.
        let mut rest = name.as_bytes();
        while let Some(pattern) = self.last_pattern(resource_type, PatternType::Prefixed, rest) {
            let pairs = pattern.name.bytes().zip(rest);
            let common = pairs.take_while(|(left, right)| left == *right).count();

            let mut next_len = common;
            if common == pattern.name.len() {
                visit(pattern);
                if common == 0 {
                    return;
                }
                next_len = common - 1;
            }

            always!(
                next_len < rest.len(),
                "each look-up is for a shorter prefix"
            );
            rest = &rest[..next_len];
        }
    }

    /// Visits the ACLs of all principals that apply to the resource `name`.
    pub(super) fn each_about<'a>(
        &'a self,
        resource_type: ResourceType,
        name: &str,
        mut visit: impl FnMut(&'a AclBinding),
    ) {
        self.each_pattern(resource_type, name, |pattern| {
            self.each_entry(pattern, None, |entry| visit(&entry.acl));
        });
    }

    /// Visits the ACLs of `principal` on `pattern`.
    pub(super) fn each_on<'a>(
        &'a self,
        pattern: Pattern<'_>,
        principal: &str,
        mut visit: impl FnMut(&'a AclBinding),
    ) {
        self.each_entry(pattern, Some(principal), |entry| visit(&entry.acl));
    }

    /// Visits the ACLs of `principal` on all resources of a type.
    pub(super) fn each_of<'a>(
        &'a self,
        resource_type: ResourceType,
        principal: &str,
        mut visit: impl FnMut(&'a AclBinding),
    ) {
        self.each_entry_of(resource_type, principal, |entry| visit(&entry.acl));
    }

    /// The literal pattern `name`, if it has ACLs.
    fn literal_pattern(&self, resource_type: ResourceType, name: &str) -> Option<Pattern<'_>> {
        let last = self.last_pattern(resource_type, PatternType::Literal, name.as_bytes());
        last.filter(|pattern| pattern.name == name)
    }

    /// The pattern with the greatest name that is at most `name`.
    fn last_pattern(
        &self,
        resource_type: ResourceType,
        pattern_type: PatternType,
        name: &[u8],
    ) -> Option<Pattern<'_>> {
        let section = (resource_type.code(), pattern_type.code());
        let end = Key {
            is_end: true,
            ..Key::start(section, name, "")
        };
        let (ByPattern(entry), _) = self.by_pattern.floor(&end as &dyn Keyed)?;

        let acl = &entry.acl;
        let is_in_section = acl.resource_type == resource_type && acl.pattern_type == pattern_type;
        is_in_section.then_some(Pattern {
            resource_type,
            pattern_type,
            name: &acl.name,
        })
    }

    /// Visits the entries on `pattern`: those of `principal`, or all.
    fn each_entry<'a>(
        &'a self,
        pattern: Pattern<'_>,
        principal: Option<&str>,
        mut visit: impl FnMut(&'a Entry),
    ) {
        let section = (pattern.resource_type.code(), pattern.pattern_type.code());
        let start = Key::start(section, pattern.name.as_bytes(), principal.unwrap_or(""));
        for (entry, _) in self.by_pattern.range_from(&start as &dyn Keyed) {
            let key = entry.key();
            let is_on_pattern = key.section == section && key.first == start.first;
            let is_of_principal = principal.is_none_or(|principal| principal == key.second);
            if !is_on_pattern || !is_of_principal {
                return;
            }
            visit(&entry.0);
        }
    }

    fn each_entry_of<'a>(
        &'a self,
        resource_type: ResourceType,
        principal: &str,
        mut visit: impl FnMut(&'a Entry),
    ) {
        let start = Key::start((resource_type.code(), 0), principal.as_bytes(), "");
        for (ByPrincipal(entry), _) in self.by_principal.range_from(&start as &dyn Keyed) {
            if entry.acl.resource_type != resource_type || entry.acl.principal != principal {
                return;
            }
            visit(entry);
        }
    }
}

impl PartialEq for Acls {
    fn eq(&self, other: &Acls) -> bool {
        self.iter().eq(other.iter())
    }
}

impl Eq for Acls {}

impl fmt::Debug for Acls {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_map().entries(self.iter()).finish()
    }
}

struct Entry {
    id: Uuid,
    acl: AclBinding,
}

/// A position in an index. It borrows its texts, so that a look-up allocates nothing.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Key<'a> {
    /// The codes of the resource type and, in the index by pattern, of the pattern type.
    section: (i8, i8),
    /// The resource name in the index by pattern, and the principal in the other.
    first: &'a [u8],
    /// Only for look-ups: the position after all entries with this `first`.
    is_end: bool,
    /// The principal in the index by pattern, and the resource name in the other.
    second: &'a str,
    /// Further fields of the ACL, and its id, which makes the key unique.
    rest: (&'a str, i8, i8, [u8; 16]),
}

impl<'a> Key<'a> {
    fn start(section: (i8, i8), first: &'a [u8], second: &'a str) -> Key<'a> {
        Key {
            section,
            first,
            is_end: false,
            second,
            rest: ("", i8::MIN, i8::MIN, [0; 16]),
        }
    }
}

fn pattern_key(acl: &AclBinding, id: Uuid) -> Key<'_> {
    let section = (acl.resource_type.code(), acl.pattern_type.code());
    let rest = (
        acl.host.as_str(),
        acl.operation.code(),
        acl.permission.code(),
        id.0,
    );
    Key {
        rest,
        ..Key::start(section, acl.name.as_bytes(), &acl.principal)
    }
}

fn principal_key(acl: &AclBinding, id: Uuid) -> Key<'_> {
    let section = (acl.resource_type.code(), 0);
    let rest = ("", acl.pattern_type.code(), 0, id.0);
    Key {
        rest,
        ..Key::start(section, acl.principal.as_bytes(), &acl.name)
    }
}

/// What a map compares: stored entries and borrowed keys alike.
trait Keyed {
    fn key(&self) -> Key<'_>;
}

impl Keyed for Key<'_> {
    fn key(&self) -> Key<'_> {
        *self
    }
}

macro_rules! order_by_key {
    ($name:ty) => {
        impl PartialEq for $name {
            fn eq(&self, other: &Self) -> bool {
                self.key() == other.key()
            }
        }

        impl Eq for $name {}

        impl PartialOrd for $name {
            fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
                Some(self.cmp(other))
            }
        }

        impl Ord for $name {
            fn cmp(&self, other: &Self) -> Ordering {
                self.key().cmp(&other.key())
            }
        }
    };
}

macro_rules! index_entry {
    ($name:ident, $key:ident) => {
        #[derive(Clone)]
        struct $name(Arc<Entry>);

        impl Keyed for $name {
            fn key(&self) -> Key<'_> {
                $key(&self.0.acl, self.0.id)
            }
        }

        impl<'a> Borrow<dyn Keyed + 'a> for $name {
            fn borrow(&self) -> &(dyn Keyed + 'a) {
                self
            }
        }

        order_by_key!($name);
    };
}

order_by_key!(dyn Keyed + '_);
index_entry!(ByPattern, pattern_key);
index_entry!(ByPrincipal, principal_key);
