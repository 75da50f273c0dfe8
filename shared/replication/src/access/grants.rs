//! A member may read `acme/` and write `acme/ann/`. It has the scope `write` and the prefix `acme/`, and still must
//! not write `acme/roles`.
//!
//! So no check takes a key without its scope and its table, and one grant must have all three. Grants only add:
//! none takes away what another allows.
//!
//! A grant with conditions passes no check of the scope `write`, so a path that forgets them refuses. A path whose
//! writes the leader judges asks [`Grants::before_conditions`].
//!
//! The checks ignore spaces, because a request keeps only [the grants for its space](Grants::in_space).

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use tombolo_datatypes::{JsonText, SelectorTemplate};

use super::{Denial, Grant, KeyPrefixes, Scope, SpacePattern, TablePattern, WriteConditions};
use crate::space::SpaceName;

/// The characters of a key or a table's name that a denial repeats.
const SHOWN_CHARACTERS: usize = 200;

static EVERYTHING: [Grant; 1] = [Grant::ALL];

/// The permissions of a principal. Clones share their memory.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Grants(Option<Arc<GrantIndex>>);

/// Any grants but [`Grants::ALL`].
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
struct GrantIndex {
    given: Vec<Grant>,
    /// For the grants that differ only in their prefix: the place of the first, and the keys of all.
    unions: Vec<(usize, KeyPrefixes)>,
    bytes: usize,
    /// True if no grant names spaces, so that all hold in `default`.
    is_for_default: bool,
    /// A copy of the grants without their conditions, if they have any.
    relaxed: Option<Grants>,
}

/// More grants than a forwarded request can carry.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "at most {} grants are allowed, with {} bytes of key prefixes, table names and conditions",
    Grants::MAX,
    Grants::BYTES_MAX
)]
pub struct TooManyGrants;

impl Grants {
    /// The permission for everything.
    pub const ALL: Self = Self(None);

    /// The most grants of one principal.
    pub const MAX: usize = 1_000;
    /// The most [bytes](Self::bytes) of one principal's grants.
    pub const BYTES_MAX: usize = 32 << 10;

    /// Unites `grants`. Without any, nothing is allowed.
    pub fn new(grants: Vec<Grant>) -> Result<Self, TooManyGrants> {
        if grants.len() > Self::MAX || bytes(&grants) > Self::BYTES_MAX {
            return Err(TooManyGrants);
        }
        Ok(Self::indexed(grants))
    }

    fn indexed(given: Vec<Grant>) -> Self {
        if given == EVERYTHING {
            return Self::ALL;
        }
        let mut alike = BTreeMap::new();
        for (place, grant) in given.iter().enumerate() {
            let (_, prefixes) = alike
                .entry((grant.scopes, &grant.spaces, &grant.tables, grant.conditions.is_some()))
                .or_insert((place, Vec::new()));
            prefixes.push(grant.key_prefix.as_str());
        }
        let unite = |(place, prefixes)| (place, KeyPrefixes::from_iter(prefixes));
        let unions = alike.into_values().map(unite).collect();
        let is_for_default = given.iter().all(|grant| grant.spaces.is_none());
        let relax = |grant: &Grant| Grant { conditions: None, ..grant.clone() };
        let has_conditions = given.iter().any(|grant| grant.conditions.is_some());
        let relaxed = has_conditions.then(|| Self::indexed(given.iter().map(relax).collect()));
        let bytes = bytes(&given);
        Self(Some(Arc::new(GrantIndex { given, unions, bytes, is_for_default, relaxed })))
    }

    /// Returns true if some grant has conditions.
    pub fn has_conditions(&self) -> bool {
        self.relaxed().is_some()
    }

    /// Returns the grants as if none had conditions. The caller must leave its writes to the leader's judgement.
    pub fn before_conditions(&self) -> &Self {
        self.relaxed().unwrap_or(self)
    }

    fn relaxed(&self) -> Option<&Self> {
        self.0.as_ref()?.relaxed.as_ref()
    }

    /// Returns the conditions, one of which a write to the item must meet. Returns `None` if a grant has none.
    pub(crate) fn conditions(&self, table: &str, key: &str) -> Option<Vec<&WriteConditions>> {
        if self.allows(Scope::Write, table, key) {
            return None;
        }
        let covering = self.as_slice().iter().filter(|grant| {
            key.starts_with(&grant.key_prefix)
                && grant.scopes.allows(Scope::Write)
                && grant.covers_table(table)
        });
        Some(covering.filter_map(|grant| grant.conditions.as_ref()).collect())
    }

    /// Returns the grants as they were given.
    pub fn as_slice(&self) -> &[Grant] {
        self.0.as_ref().map_or(&EVERYTHING, |index| &index.given)
    }

    /// Returns the grant, if there is exactly one.
    pub fn single(&self) -> Option<&Grant> {
        match self.as_slice() {
            [grant] => Some(grant),
            _ => None,
        }
    }

    /// Returns the size of the prefixes, the patterns and the conditions. Adjacent grants of one rule share their
    /// patterns and their selector.
    pub fn bytes(&self) -> usize {
        self.0.as_ref().map_or(0, |index| index.bytes)
    }

    /// Returns true if `scope` is granted for all keys of `table` that begin with `key`.
    pub fn allows(&self, scope: Scope, table: &str, key: &str) -> bool {
        self.0.as_ref().is_none_or(|index| index.keys(scope, table).any(|keys| keys.contains(key)))
    }

    /// Returns true if the item may be read.
    pub fn may_read(&self, table: &str, key: &str) -> bool {
        self.allows(Scope::Read, table, key)
    }

    /// Returns true if `scope` is granted for some keys of `table`.
    pub fn allows_some_key(&self, scope: Scope, table: &str) -> bool {
        self.0.as_ref().is_none_or(|index| index.keys(scope, table).next().is_some())
    }

    /// Returns true if some grant has `scope`. This permits nothing on a particular table.
    pub fn allows_some_table(&self, scope: Scope) -> bool {
        self.0.as_ref().is_none_or(|index| index.distinct().any(|grant| grant.has(scope)))
    }

    /// Returns true if some grant has `table`. This permits nothing on its items.
    pub fn may_see_definition(&self, table: &str) -> bool {
        self.0.as_ref().is_none_or(|index| index.distinct().any(|grant| grant.covers_table(table)))
    }

    /// Returns the keys of `table` for which `scope` is granted.
    pub fn prefixes(&self, scope: Scope, table: &str) -> KeyPrefixes {
        let Some(index) = &self.0 else { return KeyPrefixes::all() };
        let mut unions = index.keys(scope, table);
        if let (Some(only), None) = (unions.next(), unions.next()) {
            return only.clone();
        }
        index.keys(scope, table).cloned().flat_map(KeyPrefixes::into_shared).collect()
    }

    /// Returns a digest of the readable keys of `table`, or of all tables, that begin with `prefix`.
    pub fn read_digest(&self, table: Option<&str>, prefix: &str) -> [u8; 16] {
        let tables: BTreeSet<&str> = if let Some(table) = table {
            [table].into()
        } else {
            let readers = self.as_slice().iter().filter(|grant| grant.has(Scope::Read));
            let patterns = readers.flat_map(|grant| grant.tables.iter().flatten());
            patterns.map(TablePattern::as_str).chain(["*"]).collect()
        };
        let mut hasher = blake3::Hasher::new_derive_key("tombolo readable keys 1");
        for table in tables {
            for readable in self.prefixes(Scope::Read, table).within(prefix).iter() {
                for part in [table, readable] {
                    hasher.update(&(part.len() as u64).to_le_bytes()).update(part.as_bytes());
                }
            }
        }
        let mut digest = [0; 16];
        hasher.finalize_xof().fill(&mut digest);
        digest
    }

    /// Works like [`Self::allows`], and gives the reason.
    pub fn check(&self, scope: Scope, table: &str, key: &str) -> Result<(), Denial> {
        if self.allows(scope, table, key) {
            return Ok(());
        }
        if let Some(relaxed) = self.relaxed() {
            return relaxed.check(scope, table, key).and(Err(Denial::Conditional));
        }
        self.check_some_key(scope, table)?;
        Err(Denial::Key { scope, key: excerpt(key), prefixes: self.prefixes(scope, table) })
    }

    /// Works like [`Self::allows_some_key`], and gives the reason.
    pub fn check_some_key(&self, scope: Scope, table: &str) -> Result<(), Denial> {
        if self.allows_some_key(scope, table) {
            return Ok(());
        }
        if let Some(relaxed) = self.relaxed() {
            return relaxed.check_some_key(scope, table).and(Err(Denial::Conditional));
        }
        self.check_some_table(scope)?;
        self.check_definition(table)?;
        Err(Denial::TableScope { scope, table: excerpt(table) })
    }

    /// Works like [`Self::allows_some_table`], and gives the reason.
    pub fn check_some_table(&self, scope: Scope) -> Result<(), Denial> {
        if self.allows_some_table(scope) {
            Ok(())
        } else if self.before_conditions().allows_some_table(scope) {
            Err(Denial::Conditional)
        } else {
            Err(Denial::Scope(scope))
        }
    }

    /// Works like [`Self::may_see_definition`], and gives the reason.
    pub fn check_definition(&self, table: &str) -> Result<(), Denial> {
        if self.may_see_definition(table) { Ok(()) } else { Err(Denial::Table) }
    }

    /// Checks that `scope` is granted for all tables and keys.
    pub fn check_unconfined(&self, scope: Scope) -> Result<(), Denial> {
        self.check_some_table(scope)?;
        // Only `*` matches the empty name.
        if self.allows(scope, "", "") { Ok(()) } else { Err(Denial::Confined) }
    }

    /// Checks that one grant has `scope` for all spaces, tables and keys.
    ///
    /// Changes of the spaces, the members and the tokens need this, because each could move a space's data elsewhere.
    pub fn check_all_spaces(&self, scope: Scope) -> Result<(), Denial> {
        self.check_unconfined(scope)?;
        let has_all =
            |grant: &Grant| grant.allows(scope, "", "") && grant.covers_spaces(SpacePattern::All);
        if self.as_slice().iter().any(has_all) { Ok(()) } else { Err(Denial::AllSpaces(scope)) }
    }

    /// Returns the grants that hold in `space`, or `None` if all do.
    pub fn in_space(&self, space: SpaceName) -> Result<Option<Self>, Denial> {
        let Some(index) = &self.0 else { return Ok(None) };
        if index.is_for_default && space.is_default() {
            return Ok(None);
        }
        let holds = |grant: &&Grant| grant.covers_spaces(SpacePattern::Named(space));
        match index.given.iter().filter(holds).count() {
            0 => Err(Denial::Space(space)),
            count if count == index.given.len() => Ok(None),
            _ => Ok(Some(Self::indexed(index.given.iter().filter(holds).cloned().collect()))),
        }
    }

    /// Returns true if the list of spaces shows `space`. The whole list is part of the state of `default`.
    pub fn may_see_space(&self, space: SpaceName) -> bool {
        self.as_slice().iter().any(|grant| {
            let sees_state =
                grant.scopes.allows(Scope::Monitor) || grant.scopes.allows(Scope::Operate);
            grant.covers_spaces(SpacePattern::Named(space))
                || sees_state && grant.covers_spaces(SpacePattern::Named(SpaceName::default()))
        })
    }
}

impl From<Grant> for Grants {
    fn from(grant: Grant) -> Self {
        Self::indexed(vec![grant])
    }
}

impl GrantIndex {
    /// Iterates over one grant of each union.
    fn distinct(&self) -> impl Iterator<Item = &Grant> {
        self.unions.iter().map(|(place, _)| &self.given[*place])
    }

    fn keys(&self, scope: Scope, table: &str) -> impl Iterator<Item = &KeyPrefixes> {
        self.unions.iter().filter_map(move |(place, keys)| {
            self.given[*place].allows_some_key(scope, table).then_some(keys)
        })
    }
}

fn bytes(grants: &[Grant]) -> usize {
    let shared = grants.chunk_by(Grant::is_same_rule).flat_map(|run| {
        let tables = run[0].tables.iter().flatten().map(TablePattern::as_str);
        let spaces = run[0].spaces.iter().flatten().map(SpacePattern::as_str);
        let selector = run[0].conditions.as_ref().and_then(|it| it.value.as_ref());
        tables.chain(spaces).chain(selector.map(SelectorTemplate::as_str))
    });
    let conditions = grants.iter().filter_map(|grant| grant.conditions.as_ref());
    let claims = conditions.flat_map(|it| &it.claims).map(JsonText::as_str);
    // Each text travels with its length.
    let text_bytes: usize = shared.chain(claims).map(|text| text.len() + 1).sum();
    text_bytes + grants.iter().map(|grant| grant.key_prefix.len()).sum::<usize>()
}

fn excerpt(text: &str) -> String {
    let mut characters = text.chars();
    let mut shown: String = characters.by_ref().take(SHOWN_CHARACTERS).collect();
    shown.extend(characters.next().map(|_| '…'));
    shown
}

#[cfg(test)]
mod tests;
