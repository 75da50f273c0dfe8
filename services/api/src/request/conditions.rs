//! This module parses `If-Match` and `If-None-Match` into conditions on an item, a table or a space.

use actix_web::http::header::{HeaderMap, HeaderName, IF_MATCH, IF_NONE_MATCH};
use tombolo_causality::TaggedVector;
use tombolo_protocol::decode_tagged;
use tombolo_protocol::limits::VERSIONS_MAX;
use tombolo_replication::leader::Condition;
use tombolo_replication::space::SpaceCondition;

use crate::http::entity_tags::{self, EntityTag};
use crate::problem::Problem;

/// A function that decodes the version in an entity tag.
type TagDecoder<'a> = &'a dyn Fn(&str) -> Option<TaggedVector>;

pub(crate) fn for_write(headers: &HeaderMap) -> Result<Option<Condition>, Problem> {
    for_write_with(headers, &|tag| decode_tagged(tag).ok())
}

/// Parses the condition of a write, decoding tags with `version_of`.
pub(crate) fn for_write_with(
    headers: &HeaderMap,
    decode_tag: TagDecoder<'_>,
) -> Result<Option<Condition>, Problem> {
    match (headers.contains_key(IF_MATCH), headers.contains_key(IF_NONE_MATCH)) {
        (false, false) => Ok(None),
        (true, false) => parse_if_match(headers, decode_tag).map(Some),
        (false, true) => match entity_tags::read(headers, &IF_NONE_MATCH).as_deref() {
            Ok([EntityTag::Any]) => Ok(Some(Condition::Absent)),
            _ => Err(bad(&IF_NONE_MATCH, "a write accepts only `*`")),
        },
        (true, true) => Err(bad(&IF_MATCH, "cannot be combined with If-None-Match")),
    }
}

/// Parses the condition of a change to a space. The headers follow the rules of any write.
pub(crate) fn for_space(headers: &HeaderMap) -> Result<SpaceCondition, Problem> {
    Ok(match for_write(headers)? {
        None => SpaceCondition::Always,
        Some(Condition::Absent) => SpaceCondition::Absent,
        Some(Condition::Present) => SpaceCondition::Present,
        Some(_) => {
            let tags = entity_tags::read(headers, &IF_MATCH).into_iter().flatten();
            let strong = tags.filter_map(|tag| match tag {
                EntityTag::Strong(tag) => Some(tag.to_owned()),
                EntityTag::Any | EntityTag::Weak(_) => None,
            });
            SpaceCondition::Etags(strong.collect())
        }
    })
}

/// Parses an entry's `if_match`: `*`, or one version with or without its quotes.
pub(crate) fn for_entry(tag: &str) -> Condition {
    match EntityTag::parse(tag) {
        EntityTag::Any => Condition::Present,
        EntityTag::Strong(tag) => Condition::Versions(decode_tagged(tag).into_iter().collect()),
        EntityTag::Weak(_) => Condition::Versions(Vec::new()),
    }
}

/// Refuses a condition on a call with entries, where it would name no item.
pub(crate) fn check_absent(headers: &HeaderMap) -> Result<(), Problem> {
    let sent = [IF_MATCH, IF_NONE_MATCH].into_iter().find(|name| headers.contains_key(name));
    sent.map_or(Ok(()), |name| Err(bad(&name, "a call on several items has no version of its own")))
}

pub(crate) fn for_read(headers: &HeaderMap) -> Result<Option<Condition>, Problem> {
    for_read_with(headers, &|tag| decode_tagged(tag).ok())
}

/// Parses the `If-Match` of a read, decoding tags with `version_of`.
pub(crate) fn for_read_with(
    headers: &HeaderMap,
    decode_tag: TagDecoder<'_>,
) -> Result<Option<Condition>, Problem> {
    headers.contains_key(IF_MATCH).then(|| parse_if_match(headers, decode_tag)).transpose()
}

/// Returns true if `If-None-Match` matches the tag `current` (RFC 9110, section 13.1.2).
pub(crate) fn is_not_modified(headers: &HeaderMap, current: &str) -> bool {
    if !headers.contains_key(IF_NONE_MATCH) {
        return false;
    }
    let tags = entity_tags::read(headers, &IF_NONE_MATCH).unwrap_or_default();
    tags.into_iter().any(|tag| match tag {
        EntityTag::Any => true,
        EntityTag::Strong(tag) | EntityTag::Weak(tag) => tag == current,
    })
}

/// Parses `If-Match`. A tag that is no version never matches, but is no error: it may come from a store that
/// served this address before. A weak tag never matches (RFC 9110, section 13.1.1).
fn parse_if_match(headers: &HeaderMap, decode_tag: TagDecoder<'_>) -> Result<Condition, Problem> {
    let tags = entity_tags::read(headers, &IF_MATCH);
    let tags = tags.map_err(|_| bad(&IF_MATCH, "the value is not ASCII"))?;
    match tags.len() {
        0 => return Err(bad(&IF_MATCH, "the value is empty")),
        1 if tags[0] == EntityTag::Any => return Ok(Condition::Present),
        1..=VERSIONS_MAX => {}
        _ => return Err(bad(&IF_MATCH, "at most 16 versions are allowed")),
    }
    let versions = tags.into_iter().filter_map(|tag| match tag {
        EntityTag::Strong(tag) => decode_tag(tag),
        EntityTag::Any | EntityTag::Weak(_) => None,
    });
    Ok(Condition::Versions(versions.collect()))
}

fn bad(header: &HeaderName, detail: &str) -> Problem {
    Problem::BadHeader { name: header.as_str().to_owned(), detail: detail.to_owned() }
}

#[cfg(test)]
mod tests {
    use actix_web::http::header::HeaderValue;
    use tombolo_causality::{Incarnation, RegionId, ReplicaId, StartTags, VersionVector};
    use tombolo_protocol::encode_version;

    use super::*;

    fn version(seq: u64) -> VersionVector {
        let replica = ReplicaId::new(RegionId::new("a").unwrap(), Incarnation(1));
        [(replica, seq)].into_iter().collect()
    }

    fn tagged(vector: VersionVector) -> TaggedVector {
        TaggedVector { tags: StartTags::without_ids(&vector), vector }
    }

    fn parsed(pairs: &[(HeaderName, &str)]) -> Result<Option<Condition>, &'static str> {
        let mut headers = HeaderMap::new();
        for (name, value) in pairs {
            headers.append(name.clone(), HeaderValue::from_str(value).unwrap());
        }
        for_write(&headers).map_err(|problem| problem.entry().code)
    }

    #[test]
    fn versions_are_read_with_or_without_quotes() {
        let [a, b] = [1, 2].map(|seq| encode_version(&version(seq)).unwrap());
        let both = Condition::Versions([1, 2].map(version).map(tagged).into());
        assert_eq!(parsed(&[(IF_MATCH, &format!("\"{a}\" , \"{b}\""))]), Ok(Some(both.clone())));
        assert_eq!(parsed(&[(IF_MATCH, &format!("{a},{b}"))]), Ok(Some(both.clone())));
        assert_eq!(parsed(&[(IF_MATCH, &format!(",{a}, ,"),), (IF_MATCH, &b)]), Ok(Some(both)));
        assert_eq!(parsed(&[(IF_MATCH, "*")]), Ok(Some(Condition::Present)));
        assert_eq!(parsed(&[(IF_MATCH, "*,"), (IF_MATCH, "")]), Ok(Some(Condition::Present)));
        assert_eq!(parsed(&[(IF_NONE_MATCH, " * ")]), Ok(Some(Condition::Absent)));
        assert_eq!(
            parsed(&[(IF_NONE_MATCH, ""), (IF_NONE_MATCH, ", *")]),
            Ok(Some(Condition::Absent))
        );
        assert_eq!(parsed(&[]), Ok(None));
    }

    #[test]
    fn a_foreign_tag_matches_nothing() {
        let none = Ok(Some(Condition::Versions(Vec::new())));
        let weak = format!("W/\"{}\"", encode_version(&version(1)).unwrap());
        for tag in ["\"abc\"", "abc", "\"\"", weak.as_str(), "\"é\""] {
            let expected = if tag.is_ascii() { none.clone() } else { Err("bad_header") };
            assert_eq!(parsed(&[(IF_MATCH, tag)]), expected, "{tag}");
        }
    }

    #[test]
    fn a_reader_may_have_the_version_already() {
        let has = |tags: &str| {
            let mut headers = HeaderMap::new();
            headers.append(IF_NONE_MATCH, HeaderValue::from_str(tags).unwrap());
            is_not_modified(&headers, "AQ")
        };
        for tags in ["\"AQ\"", "W/\"AQ\"", "\"x\", ,\"AQ\"", "*"] {
            assert!(has(tags), "{tags}");
        }
        assert!(!has("\"A\"") && !has("\"a,*,AQ\"") && !is_not_modified(&HeaderMap::new(), "AQ"));
    }

    #[test]
    fn a_malformed_condition_is_refused() {
        let both = [(IF_MATCH, "*"), (IF_NONE_MATCH, "*")];
        assert_eq!(parsed(&both), Err("bad_header"));
        for nothing in ["", " ", ",,"] {
            assert_eq!(parsed(&[(IF_MATCH, nothing)]), Err("bad_header"));
            assert_eq!(parsed(&[(IF_NONE_MATCH, nothing)]), Err("bad_header"));
        }
        assert_eq!(parsed(&[(IF_MATCH, &["a"; 17].join(","))]), Err("bad_header"));
        assert_eq!(parsed(&[(IF_NONE_MATCH, "\"a\"")]), Err("bad_header"));
    }
}
