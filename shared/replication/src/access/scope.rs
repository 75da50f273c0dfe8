//! A scope names a kind of request. Only `administer` includes others.

use core::fmt;
use core::str::FromStr;

/// A kind of request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Scope {
    /// Reads items, their histories and their conflicts.
    Read,
    /// Writes and deletes items.
    Write,
    /// Reads metrics and state, but no items.
    Monitor,
    /// Acts on links, homes and backups.
    Operate,
    /// Does everything, also with tables, members and tokens.
    Administer,
}

/// A word that names no scope.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("unknown scope; use read, write, monitor, operate or administer")]
pub struct UnknownScope;

/// A set of scopes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Scopes(u8);

impl Scope {
    /// All scopes. A scope's place here is its bit in [`Scopes`], which is stored.
    pub const ALL: [Self; 5] =
        [Self::Read, Self::Write, Self::Monitor, Self::Operate, Self::Administer];

    /// Returns the word that clients use.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Read => "read",
            Self::Write => "write",
            Self::Monitor => "monitor",
            Self::Operate => "operate",
            Self::Administer => "administer",
        }
    }
}

impl FromStr for Scope {
    type Err = UnknownScope;

    fn from_str(word: &str) -> Result<Self, UnknownScope> {
        Self::ALL.into_iter().find(|scope| scope.name() == word).ok_or(UnknownScope)
    }
}

impl fmt::Display for Scope {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.name())
    }
}

impl Scopes {
    /// Returns the set of one scope.
    pub const fn of(scope: Scope) -> Self {
        Self(1 << scope as u8)
    }

    /// Returns true if the set has `scope` or `administer`.
    pub fn allows(self, scope: Scope) -> bool {
        self.0 & (Self::of(scope).0 | Self::of(Scope::Administer).0) != 0
    }

    /// Iterates over the scopes in the set.
    pub fn iter(self) -> impl Iterator<Item = Scope> {
        Scope::ALL.into_iter().filter(move |scope| self.0 & Self::of(*scope).0 != 0)
    }

    /// Returns the stored form.
    pub fn bits(self) -> u8 {
        self.0
    }

    /// The inverse of [`Self::bits`]. Returns `None` if a bit names no scope.
    pub fn from_bits(bits: u8) -> Option<Self> {
        (bits >> Scope::ALL.len() == 0).then_some(Self(bits))
    }
}

impl FromIterator<Scope> for Scopes {
    fn from_iter<I: IntoIterator<Item = Scope>>(scopes: I) -> Self {
        Self(scopes.into_iter().fold(0, |bits, scope| bits | Self::of(scope).0))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_administer_includes_other_scopes() {
        for held in Scope::ALL {
            for needed in Scope::ALL {
                let expected = held == needed || held == Scope::Administer;
                assert_eq!(Scopes::of(held).allows(needed), expected, "{held} for {needed}");
            }
        }
    }

    #[test]
    fn the_bits_of_scopes_are_stable() {
        assert_eq!(Scope::ALL.map(|scope| Scopes::of(scope).bits()), [1, 2, 4, 8, 16]);
        assert_eq!(Scopes::from_bits(31), Some(Scope::ALL.into_iter().collect()));
        assert_eq!(Scopes::from_bits(32), None);
    }
}
