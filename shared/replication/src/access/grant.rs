//! A grant holds a principal's scopes, and confines them to some tables and keys.

use core::fmt;
use core::str::FromStr;

use super::{Scope, Scopes};
use crate::TableName;

/// The permissions of a principal.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Grant {
    /// The kinds of request.
    pub scopes: Scopes,
    /// The tables, or `None` for all.
    pub tables: Option<Vec<TablePattern>>,
    /// The start of every key. It is empty for all keys.
    pub key_prefix: String,
}

/// A table's name, or the start of names followed by `*`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct TablePattern(String);

/// A text that no table's name can match.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("expected a table's name, or the start of one followed by *")]
pub struct TablePatternError;

/// The reason why a grant does not cover a request.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Denial {
    /// The kind of request is not granted.
    #[error("the token lacks the scope {0}")]
    Scope(Scope),
    /// The table is not granted.
    #[error("the token has no access to this table")]
    Table,
    /// Another table of its group is not granted.
    #[error("this call affects a group, and the token lacks access to some of its tables")]
    Group,
    /// A key is not granted.
    #[error("the token is confined to keys that begin with {prefix:?}")]
    Key {
        /// The granted prefix.
        prefix: String,
    },
    /// The request concerns all tables.
    #[error("this call needs a token without `tables` and `key_prefix`")]
    Confined,
}

impl Grant {
    /// The grant of everything.
    pub const ALL: Self =
        Self { scopes: Scopes::of(Scope::Administer), tables: None, key_prefix: String::new() };

    /// The most table patterns of one grant.
    pub const TABLES_MAX: usize = 64;

    /// Checks that `scope` is granted.
    pub fn check_scope(&self, scope: Scope) -> Result<(), Denial> {
        if self.scopes.allows(scope) { Ok(()) } else { Err(Denial::Scope(scope)) }
    }

    /// Checks that `table` is granted.
    pub fn check_table(&self, table: &str) -> Result<(), Denial> {
        if self.covers_table(table) { Ok(()) } else { Err(Denial::Table) }
    }

    /// Checks that `scope` is granted for all keys of `table` that begin with `key`.
    pub fn check(&self, scope: Scope, table: &str, key: &str) -> Result<(), Denial> {
        self.check_scope(scope)?;
        self.check_table(table)?;
        if self.covers_key(key) {
            return Ok(());
        }
        Err(Denial::Key { prefix: self.key_prefix.clone() })
    }

    /// Checks that `scope` is granted for all tables and keys.
    pub fn check_unconfined(&self, scope: Scope) -> Result<(), Denial> {
        self.check_scope(scope)?;
        // Only `*` matches the empty name.
        if self.covers_table("") && self.covers_key("") { Ok(()) } else { Err(Denial::Confined) }
    }

    /// Returns true if the item may be read.
    pub fn may_read(&self, table: &str, key: &str) -> bool {
        self.scopes.allows(Scope::Read) && self.covers_table(table) && self.covers_key(key)
    }

    /// Returns true if `table` is granted.
    pub fn covers_table(&self, table: &str) -> bool {
        self.tables.as_ref().is_none_or(|all| all.iter().any(|pattern| pattern.matches(table)))
    }

    fn covers_key(&self, key: &str) -> bool {
        key.starts_with(&self.key_prefix)
    }
}

impl TablePattern {
    /// Returns the pattern as it was given.
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Returns the pattern of the names that match both, if there are any.
    pub fn meet<'a>(&'a self, other: &'a Self) -> Option<&'a Self> {
        let includes = |wide: &Self, narrow: &Self| {
            wide == narrow || wide.0.ends_with('*') && wide.matches(narrow.0.trim_end_matches('*'))
        };
        if includes(self, other) { Some(other) } else { includes(other, self).then_some(self) }
    }

    fn matches(&self, table: &str) -> bool {
        self.0.strip_suffix('*').map_or(self.0 == table, |prefix| table.starts_with(prefix))
    }
}

impl FromStr for TablePattern {
    type Err = TablePatternError;

    fn from_str(text: &str) -> Result<Self, TablePatternError> {
        let is_valid =
            text == "*" || TableName::new(text.strip_suffix('*').unwrap_or(text)).is_ok();
        is_valid.then(|| Self(text.to_owned())).ok_or(TablePatternError)
    }
}

impl fmt::Display for TablePattern {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&self.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn grant(scope: Scope, tables: &[&str], key_prefix: &str) -> Grant {
        let tables = Some(tables.iter().map(|text| text.parse().unwrap()).collect());
        Grant { scopes: Scopes::of(scope), tables, key_prefix: key_prefix.to_owned() }
    }

    #[test]
    fn a_request_needs_scope_table_and_key() {
        let grant = grant(Scope::Read, &["carts", "app_*"], "alice/");
        for table in ["carts", "app_", "app_notes"] {
            assert_eq!(grant.check(Scope::Read, table, "alice/1"), Ok(()), "{table}");
            assert!(grant.may_read(table, "alice/") && !grant.may_read(table, "alice"));
        }
        for table in ["cart", "carts2", "app", "", "*"] {
            assert_eq!(grant.check(Scope::Read, table, "alice/1"), Err(Denial::Table), "{table}");
        }
        let outside = Denial::Key { prefix: "alice/".to_owned() };
        assert_eq!(grant.check(Scope::Read, "carts", "bob/1"), Err(outside));
        assert_eq!(grant.check(Scope::Write, "carts", "alice/1"), Err(Denial::Scope(Scope::Write)));
    }

    #[test]
    fn a_confined_administrator_cannot_act_on_the_cluster() {
        let check = |tables, prefix| {
            grant(Scope::Administer, tables, prefix).check_unconfined(Scope::Administer)
        };
        assert_eq!(check(&["a", "*"], ""), Ok(()));
        assert_eq!(check(&["a*"], ""), Err(Denial::Confined));
        assert_eq!(check(&[], ""), Err(Denial::Confined));
        assert_eq!(check(&["*"], "k"), Err(Denial::Confined));
    }

    #[test]
    fn a_star_ends_a_pattern() {
        for bad in ["", "**", "*a", "a*b", "a**", "A b"] {
            assert_eq!(bad.parse::<TablePattern>(), Err(TablePatternError), "{bad}");
        }
    }

    #[test]
    fn two_patterns_meet_in_the_narrower_one() {
        for (one, other, met) in [
            ("*", "a*", Some("a*")),
            ("a*", "ab*", Some("ab*")),
            ("a*", "a", Some("a")),
            ("a", "a", Some("a")),
            ("a", "ab*", None),
            ("a*", "b*", None),
        ] {
            let [one, other] = [one, other].map(|text| text.parse::<TablePattern>().unwrap());
            assert_eq!(one.meet(&other).map(TablePattern::as_str), met);
            assert_eq!(other.meet(&one).map(TablePattern::as_str), met);
        }
    }
}
