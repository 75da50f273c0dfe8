//! A principal of one grant has the bytes of protocol 4, where its tables are an option with the tag 0 or 1.
//!
//! Any other number of grants takes the tag 2, grants with spaces the tag 3, and grants with conditions the tag 4. An
//! earlier release refuses each, so it never honours a part of them, in the wrong space, or without their conditions.

use core::iter::zip;
use core::mem::discriminant;

use serde::{Deserialize, Serialize};
use tombolo_datatypes::{JsonText, SelectorTemplate};
use tombolo_replication::Key;
use tombolo_replication::access::{
    Grant, Grants, Scopes, SpacePattern, TablePattern, WriteConditions, WriteKinds,
};

use super::PRINCIPAL;
use crate::DecodeError;
use crate::rules::{FormatViolation, at_most, require};

const SPACES: &str = "spaces of a grant";
const MALFORMED: DecodeError = DecodeError::Malformed { what: PRINCIPAL };

/// Scopes, tables and key prefix. From the tag 2 on, the first is 0 and the last is empty.
pub(crate) type GrantsV1<'a> = (u8, TablesV1<'a>, &'a str);

/// The scopes, the tables and the prefixes of adjacent grants of one rule.
type GrantRunV1<'a> = (u8, Option<Vec<&'a str>>, Vec<&'a str>);

type SpacesV1<'a> = Option<Vec<&'a str>>;

/// The kinds, the largest value and the selector of a run, and the claims of each of its grants.
type ConditionsV1<'a> = Option<(u8, Option<u64>, Option<&'a str>, Vec<Vec<&'a str>>)>;

#[derive(Serialize, Deserialize)]
pub(crate) enum TablesV1<'a> {
    All,
    Listed(#[serde(borrow)] Vec<&'a str>),
    ByGrant(#[serde(borrow)] Vec<GrantRunV1<'a>>),
    WithSpaces(#[serde(borrow)] Vec<(GrantRunV1<'a>, SpacesV1<'a>)>),
    WithConditions(#[serde(borrow)] Vec<(GrantRunV1<'a>, SpacesV1<'a>, ConditionsV1<'a>)>),
}

pub(super) fn to_wire(grants: &Grants) -> Result<GrantsV1<'_>, FormatViolation> {
    for grant in grants.as_slice() {
        check_sizes(grant.tables.as_ref().map_or(0, Vec::len), &grant.key_prefix)?;
        at_most(SPACES, grant.spaces.as_ref().map_or(0, Vec::len), Grant::SPACES_MAX)?;
    }
    let has_spaces = grants.as_slice().iter().any(|grant| grant.spaces.is_some());
    if let Some(grant) = grants.single().filter(|_| !has_spaces && !grants.has_conditions()) {
        let tables = patterns(grant).map_or(TablesV1::All, TablesV1::Listed);
        return Ok((grant.scopes.bits(), tables, &grant.key_prefix));
    }
    let runs = grants.as_slice().chunk_by(Grant::is_same_rule).map(|run| {
        let prefixes = run.iter().map(|grant| grant.key_prefix.as_str()).collect();
        let spaces =
            run[0].spaces.as_ref().map(|all| all.iter().map(SpacePattern::as_str).collect());
        ((run[0].scopes.bits(), patterns(&run[0]), prefixes), spaces, conditions_to_wire(run))
    });
    let runs = if grants.has_conditions() {
        TablesV1::WithConditions(runs.collect())
    } else if has_spaces {
        TablesV1::WithSpaces(runs.map(|(run, spaces, _)| (run, spaces)).collect())
    } else {
        TablesV1::ByGrant(runs.map(|(run, ..)| run).collect())
    };
    Ok((0, runs, ""))
}

pub(super) fn from_wire((scopes, tables, key_prefix): GrantsV1<'_>) -> Result<Grants, DecodeError> {
    let form = discriminant(&tables);
    let runs = match tables {
        TablesV1::All => return Ok(grant(scopes, None, key_prefix)?.into()),
        TablesV1::Listed(tables) => return Ok(grant(scopes, Some(&tables), key_prefix)?.into()),
        TablesV1::ByGrant(runs) => runs.into_iter().map(|run| (run, None, None)).collect(),
        TablesV1::WithSpaces(runs) => {
            runs.into_iter().map(|(run, spaces)| (run, spaces, None)).collect()
        }
        TablesV1::WithConditions(runs) => runs,
    };
    let count = runs.iter().map(|((_, _, prefixes), ..)| prefixes.len()).sum();
    at_most("grants", count, Grants::MAX)?;
    let selectors = runs.iter().filter_map(|(.., conditions)| conditions.as_ref()?.2);
    at_most("bytes of selectors", selectors.map(str::len).sum(), Grants::BYTES_MAX)?;
    require(PRINCIPAL, scopes == 0 && key_prefix.is_empty())?;
    let mut grants = Vec::with_capacity(count);
    for ((scopes, tables, prefixes), spaces, conditions) in runs {
        let spaces = spaces.as_deref().map(space_patterns).transpose()?;
        let conditions = conditions_from_wire(conditions, prefixes.len())?;
        for (prefix, conditions) in zip(prefixes, conditions) {
            grants.push(Grant {
                spaces: spaces.clone(),
                conditions,
                ..grant(scopes, tables.as_deref(), prefix)?
            });
        }
    }
    let grants = Grants::new(grants).map_err(|_| MALFORMED)?;
    // Grants have only one form.
    require(PRINCIPAL, discriminant(&to_wire(&grants)?.1) == form)?;
    Ok(grants)
}

fn conditions_to_wire(run: &[Grant]) -> ConditionsV1<'_> {
    let WriteConditions { kinds, value_bytes_max, value, .. } = run[0].conditions.as_ref()?;
    let all = run.iter().filter_map(|grant| grant.conditions.as_ref());
    let claims = all.map(|it| it.claims.iter().map(JsonText::as_str).collect()).collect();
    let value = value.as_ref().map(SelectorTemplate::as_str);
    Some((kinds.bits(), value_bytes_max.map(|bytes| bytes as u64), value, claims))
}

/// Returns the conditions of each of the `count` grants of a run.
fn conditions_from_wire(
    wire: ConditionsV1<'_>,
    count: usize,
) -> Result<Vec<Option<WriteConditions>>, DecodeError> {
    let Some((kinds, bytes_max, value, claims)) = wire else { return Ok(vec![None; count]) };
    let kinds = WriteKinds::from_bits(kinds).ok_or(MALFORMED)?;
    let value_bytes_max = bytes_max.map(usize::try_from).transpose().map_err(|_| MALFORMED)?;
    let value = value.map(SelectorTemplate::parse).transpose().map_err(|_| MALFORMED)?;
    let variables = value.as_ref().map_or(0, |selector| selector.variables().len());
    require(PRINCIPAL, value.is_none() || value_bytes_max.is_some())?;
    require(PRINCIPAL, claims.len() == count && claims.iter().all(|it| it.len() == variables))?;
    let of_grant = |claims: Vec<&str>| {
        let claims = claims.into_iter().map(JsonText::parse_str).collect::<Result<_, _>>();
        let claims = claims.map_err(|_| MALFORMED)?;
        Ok(Some(WriteConditions { kinds, value_bytes_max, value: value.clone(), claims }))
    };
    claims.into_iter().map(of_grant).collect()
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
        conditions: None,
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
            assert_eq!(from_wire(decode_exact(PRINCIPAL, &bytes).unwrap()), Ok(grants));
        }
    }

    #[test]
    fn a_reader_of_protocol_4_refuses_a_grant_with_spaces() {
        for names in [&[][..], &["default"], &["eu", "*"]] {
            let grants = Grants::from(Grant { spaces: space_patterns(names).ok(), ..Grant::ALL });
            let bytes = append(PRINCIPAL, Vec::new(), &to_wire(&grants).unwrap()).unwrap();
            assert!(decode_exact::<(u8, Option<Vec<&str>>, &str)>(PRINCIPAL, &bytes).is_err());
            assert_eq!(from_wire(decode_exact(PRINCIPAL, &bytes).unwrap()), Ok(grants));
        }
    }

    #[test]
    fn conditions_travel_with_the_claims_of_each_grant_and_only_to_protocol_6() {
        let conditional = |claim: &str| Grant {
            conditions: Some(WriteConditions {
                kinds: WriteKinds::ALL,
                value_bytes_max: Some(100),
                value: SelectorTemplate::parse(r#"{"org":"{org}"}"#).ok(),
                claims: vec![JsonText::string(claim)],
            }),
            ..grant(2, None, claim).unwrap()
        };
        let plain = grant(2, None, "c").unwrap();
        for given in [vec![conditional("a")], vec![conditional("a"), conditional("b"), plain]] {
            let grants = Grants::new(given).unwrap();
            let bytes = append(PRINCIPAL, Vec::new(), &to_wire(&grants).unwrap()).unwrap();
            assert_eq!(grants.protocol_min(), 6);
            assert_eq!(from_wire(decode_exact(PRINCIPAL, &bytes).unwrap()), Ok(grants));
        }
        for conditions in [
            None,
            Some((8, None, None, vec![vec![]])),
            Some((7, None, None, vec![])),
            Some((7, None, Some("{}"), vec![vec![]])),
            Some((7, Some(9), Some(r#"{"a":"{a}"}"#), vec![vec![]])),
            Some((7, Some(9), Some(r#"{"a":"{a}"}"#), vec![vec!["["]])),
        ] {
            let tables = TablesV1::WithConditions(vec![((2, None, vec![""]), None, conditions)]);
            assert!(from_wire((0, tables, "")).is_err());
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
