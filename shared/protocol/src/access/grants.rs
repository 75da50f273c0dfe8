//! A principal of one grant has the bytes of protocol 4, where its tables are an option with the tag 0 or 1.
//!
//! Any other number of grants takes the tag 2, and grants with spaces the tag 3. An earlier release refuses both, so
//! it never honours a part of them, or in the wrong space.

use serde::{Deserialize, Serialize};
use tombolo_replication::Key;
use tombolo_replication::access::{Grant, Grants, Scopes, SpacePattern, TablePattern};

use super::PRINCIPAL;
use crate::DecodeError;
use crate::rules::{FormatViolation, at_most, require};

const SPACES: &str = "spaces of a grant";
const MALFORMED: DecodeError = DecodeError::Malformed { what: PRINCIPAL };

/// Scopes, tables and key prefix. With the tags 2 and 3, the first is 0 and the last is empty.
pub(crate) type GrantsV1<'a> = (u8, TablesV1<'a>, &'a str);

/// The scopes, the tables and the prefixes of adjacent grants that differ only in their prefix.
type GrantRunV1<'a> = (u8, Option<Vec<&'a str>>, Vec<&'a str>);

#[derive(Serialize, Deserialize)]
pub(crate) enum TablesV1<'a> {
    All,
    Listed(#[serde(borrow)] Vec<&'a str>),
    ByGrant(#[serde(borrow)] Vec<GrantRunV1<'a>>),
    WithSpaces(#[serde(borrow)] Vec<(GrantRunV1<'a>, Option<Vec<&'a str>>)>),
}

pub(super) fn to_wire(grants: &Grants) -> Result<GrantsV1<'_>, FormatViolation> {
    for grant in grants.as_slice() {
        check_sizes(grant.tables.as_ref().map_or(0, Vec::len), &grant.key_prefix)?;
        at_most(SPACES, grant.spaces.as_ref().map_or(0, Vec::len), Grant::SPACES_MAX)?;
    }
    let has_spaces = grants.as_slice().iter().any(|grant| grant.spaces.is_some());
    if let Some(grant) = grants.single().filter(|_| !has_spaces) {
        let tables = patterns(grant).map_or(TablesV1::All, TablesV1::Listed);
        return Ok((grant.scopes.bits(), tables, &grant.key_prefix));
    }
    let runs = grants.as_slice().chunk_by(Grant::differs_only_in_prefix).map(|run| {
        let prefixes = run.iter().map(|grant| grant.key_prefix.as_str()).collect();
        let spaces =
            run[0].spaces.as_ref().map(|all| all.iter().map(SpacePattern::as_str).collect());
        ((run[0].scopes.bits(), patterns(&run[0]), prefixes), spaces)
    });
    if has_spaces {
        return Ok((0, TablesV1::WithSpaces(runs.collect()), ""));
    }
    Ok((0, TablesV1::ByGrant(runs.map(|(run, _)| run).collect()), ""))
}

pub(super) fn from_wire((scopes, tables, key_prefix): GrantsV1<'_>) -> Result<Grants, DecodeError> {
    let has_spaces = matches!(tables, TablesV1::WithSpaces(_));
    let runs = match tables {
        TablesV1::All => return Ok(grant(scopes, None, key_prefix)?.into()),
        TablesV1::Listed(tables) => return Ok(grant(scopes, Some(&tables), key_prefix)?.into()),
        TablesV1::ByGrant(runs) => runs.into_iter().map(|run| (run, None)).collect(),
        TablesV1::WithSpaces(runs) => runs,
    };
    let count = runs.iter().map(|((_, _, prefixes), _)| prefixes.len()).sum();
    at_most("grants", count, Grants::MAX)?;
    require(PRINCIPAL, scopes == 0 && key_prefix.is_empty() && (has_spaces || count != 1))?;
    let mut grants = Vec::with_capacity(count);
    for ((scopes, tables, prefixes), spaces) in runs {
        let spaces = spaces.as_deref().map(space_patterns).transpose()?;
        for prefix in prefixes {
            grants.push(Grant {
                spaces: spaces.clone(),
                ..grant(scopes, tables.as_deref(), prefix)?
            });
        }
    }
    require(PRINCIPAL, has_spaces == grants.iter().any(|grant| grant.spaces.is_some()))?;
    Grants::new(grants).map_err(|_| MALFORMED)
}

fn space_patterns(names: &[&str]) -> Result<Vec<SpacePattern>, DecodeError> {
    at_most(SPACES, names.len(), Grant::SPACES_MAX)?;
    names.iter().map(|name| name.parse().map_err(|_| MALFORMED)).collect()
}

fn patterns(grant: &Grant) -> Option<Vec<&str>> {
    grant.tables.as_ref().map(|all| all.iter().map(TablePattern::as_str).collect())
}

fn grant(scopes: u8, tables: Option<&[&str]>, key_prefix: &str) -> Result<Grant, DecodeError> {
    check_sizes(tables.map_or(0, <[_]>::len), key_prefix)?;
    let tables = tables.map(|all| all.iter().map(|pattern| pattern.parse()).collect()).transpose();
    Ok(Grant {
        scopes: Scopes::from_bits(scopes).ok_or(MALFORMED)?,
        spaces: None,
        tables: tables.map_err(|_| MALFORMED)?,
        key_prefix: key_prefix.to_owned(),
    })
}

fn check_sizes(tables: usize, key_prefix: &str) -> Result<(), FormatViolation> {
    at_most("tables of a grant", tables, Grant::TABLES_MAX)?;
    at_most("bytes of a key prefix", key_prefix.len(), Key::BYTES_MAX)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::envelope::{append, decode_exact};

    #[test]
    fn a_reader_of_protocol_4_takes_one_grant_and_refuses_any_other_number() {
        for count in [0, 1, 2, Grants::MAX] {
            let grants = Grants::new(vec![grant(3, Some(&["t"]), "k").unwrap(); count]).unwrap();
            let bytes = append(PRINCIPAL, Vec::new(), &to_wire(&grants).unwrap()).unwrap();
            let earlier = decode_exact::<(u8, Option<Vec<&str>>, &str)>(PRINCIPAL, &bytes);
            assert_eq!(earlier.ok(), (count == 1).then(|| (3, Some(vec!["t"]), "k")));
            assert_eq!(grants.protocol_min() <= 4, count == 1);
            assert_eq!(from_wire(decode_exact(PRINCIPAL, &bytes).unwrap()), Ok(grants));
        }
    }

    #[test]
    fn a_reader_of_protocol_4_refuses_a_grant_with_spaces() {
        for names in [&[][..], &["default"], &["eu", "*"]] {
            let grants = Grants::from(Grant { spaces: space_patterns(names).ok(), ..Grant::ALL });
            let bytes = append(PRINCIPAL, Vec::new(), &to_wire(&grants).unwrap()).unwrap();
            assert!(decode_exact::<(u8, Option<Vec<&str>>, &str)>(PRINCIPAL, &bytes).is_err());
            assert_eq!(grants.protocol_min(), 5);
            assert_eq!(from_wire(decode_exact(PRINCIPAL, &bytes).unwrap()), Ok(grants));
        }
    }

    #[test]
    fn too_many_grants_and_a_mix_of_both_forms_are_refused() {
        for (scopes, count, prefix) in
            [(0, Grants::MAX + 1, ""), (0, 1, ""), (1, 2, ""), (0, 2, "k")]
        {
            let tables = TablesV1::ByGrant(vec![(1, None, vec![""; count])]);
            assert!(from_wire((scopes, tables, prefix)).is_err());
        }
    }
}
