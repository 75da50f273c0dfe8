//! An alias is the name of a table that has lost its own name to another table.
//!
//! A second table `orders` is served as `orders-` and 16 hexadecimal digits. Eight are a hash of the table's id. The
//! other eight are a checksum of the rest, which tells an alias from a name that merely ends in digits.
//!
//! So an alias shows its original name without a catalog, and every check of a grant can follow that name: also in
//! a feed that began earlier, in another region, and after the table is dropped. In return, a client that may define
//! `orders` can also define a table that is named like an alias of it. The grants of `orders` cover that table.

use std::borrow::Cow;

use crate::{TableId, TableName};

/// The digits of a hash.
const HASH_BYTES: usize = 8;
/// The room before the hyphen and the two hashes.
const STEM_BYTES: usize = TableName::BYTES_MAX - 1 - 2 * HASH_BYTES;
/// The part that remains of a name that fills the stem. The hash of the whole name follows it.
const KEPT_BYTES: usize = STEM_BYTES - HASH_BYTES;

/// A name that is an alias.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Alias<'a> {
    /// The original name, abbreviated if it is long.
    stem: &'a str,
}

impl<'a> Alias<'a> {
    /// Returns the aliases that the table `id` can have, the preferred one first.
    pub(crate) fn candidates(
        original: &'a TableName,
        id: TableId,
    ) -> impl Iterator<Item = TableName> + 'a {
        let stem = stem_of(original.as_str());
        (0..=u32::MAX).filter_map(move |attempt| {
            let start = format!("{stem}-{}", hash(&format!("{id} {attempt}")));
            TableName::new(&format!("{start}{}", hash(&start))).ok()
        })
    }

    /// Returns `None` for an ordinary name.
    pub(crate) fn parse(name: &'a str) -> Option<Self> {
        let (start, checksum) = name.split_at_checked(name.len().checked_sub(HASH_BYTES)?)?;
        let stem = start.get(..start.len().checked_sub(HASH_BYTES)?)?.strip_suffix('-')?;
        let is_alias = checksum.bytes().all(|b| b.is_ascii_hexdigit()) && checksum == hash(start);
        is_alias.then_some(Self { stem })
    }

    /// Returns true if the original name is `name`.
    pub(crate) fn stands_for(self, name: &str) -> bool {
        self.stem == stem_of(name)
    }

    /// Returns true if the original name is known to begin with `prefix`.
    pub(crate) fn original_starts_with(self, prefix: &str) -> bool {
        let is_known = self.stem.len() < STEM_BYTES || prefix.len() <= KEPT_BYTES;
        is_known && self.stem.starts_with(prefix)
    }
}

/// Returns `name`, or its start and its hash if it is long. It must be ASCII, as valid names and patterns are.
fn stem_of(name: &str) -> Cow<'_, str> {
    if name.len() < STEM_BYTES {
        return name.into();
    }
    format!("{}{}", &name[..KEPT_BYTES], hash(name)).into()
}

fn hash(text: &str) -> String {
    blake3::hash(text.as_bytes()).to_hex()[..HASH_BYTES].to_owned()
}

#[cfg(test)]
mod tests {
    use tombolo_causality::Dot;

    use super::*;
    use crate::access::{Grant, Scope};
    use crate::fixtures::replica;

    fn alias(name: &str) -> String {
        let id = TableId(Dot::new(replica("a"), 1));
        Alias::candidates(&TableName::new(name).unwrap(), id).next().unwrap().to_string()
    }

    fn covers(pattern: &str, table: &str) -> bool {
        let grant = Grant { tables: Some(vec![pattern.parse().unwrap()]), ..Grant::ALL };
        grant.allows_some_key(Scope::Read, table)
    }

    #[test]
    fn every_release_derives_the_same_alias() {
        assert_eq!(alias("orders"), "orders-9080d5714feef6bb");
    }

    #[test]
    fn grants_follow_the_original_name() {
        let alias = alias("orders");
        for pattern in ["orders", "orders*", "ord*", "*", &alias] {
            assert!(covers(pattern, &alias), "{pattern}");
        }
        for pattern in ["order", "orders-*", "other"] {
            assert!(!covers(pattern, &alias), "{pattern}");
        }
        let ordinary = "orders-0123456789abcdef";
        assert!(covers("orders-*", ordinary) && !covers("orders", ordinary));
    }

    #[test]
    fn a_name_of_any_length_has_an_alias_that_only_its_own_grants_cover() {
        for length in 1..=TableName::BYTES_MAX {
            let alias = alias(&"a".repeat(length));
            for other in 1..=TableName::BYTES_MAX {
                let name = "a".repeat(other);
                let known = if length < STEM_BYTES { length } else { KEPT_BYTES };
                assert_eq!(covers(&name, &alias), other == length, "{name} for {alias}");
                assert_eq!(
                    covers(&format!("{name}*"), &alias),
                    other <= known,
                    "{name}* for {alias}"
                );
            }
        }
    }
}
