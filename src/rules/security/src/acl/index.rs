//! All ACLs of a cluster, ordered so that a decision reads only those of its resource and
//! principal.

use std::borrow::Borrow;
use std::cmp::Ordering;
use std::fmt;
use std::sync::Arc;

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
        self.by_pattern.insert(ByPattern(entry.clone()), ());
        self.by_principal.insert(ByPrincipal(entry.clone()), ());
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
        self.by_pattern.remove(&ByPattern(entry.clone()));
        self.by_principal.remove(&ByPrincipal(entry));
        true
    }

    /// The ACL with this id.
    pub fn get(&self, id: Uuid) -> Option<&AclBinding> {
        self.by_id.get(&id).map(|entry| &entry.acl)
    }

    /// Whether an equal ACL exists.
    pub fn contains(&self, acl: &AclBinding) -> bool {
        let start = pattern_key(acl, Uuid([0; 16]));
        self.by_pattern
            .range_from(&start as &dyn Keyed)
            .next()
            .is_some_and(|(found, _)| found.0.acl == *acl)
    }

    /// All ACLs by id.
    pub fn iter(&self) -> impl Iterator<Item = (Uuid, &AclBinding)> {
        self.by_id.iter().map(|(id, entry)| (*id, &entry.acl))
    }

    /// The ACLs that `filter` selects; those of one pattern are adjacent. A filter with a name or a
    /// principal reads only the ACLs with that name or principal, if it also has a resource type;
    /// any other reads all.
    pub fn matching(&self, filter: &AclFilter) -> Vec<(Uuid, &AclBinding)> {
        let mut found: Vec<&Entry> = Vec::new();
        let resource_type = filter.resource_type;
        let has_type = resource_type != ResourceType::Any;
        let mut keep = |entry| {
            let entry: &Entry = entry;
            if filter.matches(&entry.acl) {
                found.push(entry);
            }
        };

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
            _ => self.by_pattern.iter().for_each(|(entry, _)| keep(&entry.0)),
        }

        found
            .into_iter()
            .map(|entry| (entry.id, &entry.acl))
            .collect()
    }

    /// Visits each pattern that has ACLs and includes the resource `name`, once.
    pub(super) fn each_pattern<'a>(
        &'a self,
        resource_type: ResourceType,
        name: &str,
        mut visit: impl FnMut(Pattern<'a>),
    ) {
        for literal in [Some(name), (name != WILDCARD).then_some(WILDCARD)]
            .into_iter()
            .flatten()
        {
            let found = self.last_pattern(resource_type, PatternType::Literal, literal.as_bytes());
            found
                .filter(|pattern| pattern.name == literal)
                .into_iter()
                .for_each(&mut visit);
        }

        // The greatest prefix pattern up to `rest` is a prefix of the name, or tells how long the
        // next one can be.
        let mut rest = name.as_bytes();
        while let Some(pattern) = self.last_pattern(resource_type, PatternType::Prefixed, rest) {
            let mut common = pattern
                .name
                .bytes()
                .zip(rest)
                .take_while(|(left, right)| left == *right)
                .count();

            if common == pattern.name.len() {
                visit(pattern);
                let Some(shorter) = common.checked_sub(1) else {
                    return;
                };
                common = shorter;
            }

            rest = &rest[..common];
        }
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
        let acl = &self.by_pattern.floor(&end as &dyn Keyed)?.0.0.acl;
        let is_in_section = acl.resource_type == resource_type && acl.pattern_type == pattern_type;
        is_in_section.then_some(Pattern {
            resource_type,
            pattern_type,
            name: &acl.name,
        })
    }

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
            if (key.section, key.first) != (section, start.first)
                || principal.is_some_and(|it| it != key.second)
            {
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
        for (entry, _) in self.by_principal.range_from(&start as &dyn Keyed) {
            if entry.0.acl.resource_type != resource_type || entry.0.acl.principal != principal {
                return;
            }
            visit(&entry.0);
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
    section: (i8, i8),
    first: &'a [u8],
    /// Only for look-ups: the position after all entries with this `first`.
    is_end: bool,
    second: &'a str,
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
    let rest = ("", acl.pattern_type.code(), 0, id.0);
    Key {
        rest,
        ..Key::start(
            (acl.resource_type.code(), 0),
            acl.principal.as_bytes(),
            &acl.name,
        )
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
