//! This module parses the guarantees that a query requests, and reports those that were given.

use core::time::Duration;

use actix_web::HttpResponse;
use actix_web::http::header::HeaderValue;
use tombolo_region::{ClientContext, Guarantees};
use tombolo_replication::{Consistency, Quorum};

use crate::http::reply::{WARNING, widen_scope};
use crate::http::vocabulary::CONSISTENCIES;
use crate::problem::{Problem, excerpt};
use crate::request::query::Query;

const MERGING_CLAIM: &str = "this table merges values: a claim that got no answer may show in the item; \
    claim in a last_write_wins or first_write_wins table";

/// The longest waits that a request can ask for.
#[derive(Clone, Copy, Debug)]
pub(crate) struct WaitLimits {
    /// The wait for the session's changes.
    pub(crate) wait_max: Duration,
    /// The wait for other regions.
    pub(crate) timeout_max: Duration,
}

/// Parses the guarantees of a read in a cluster of `regions`.
pub(crate) fn parse_read(
    query: Query<'_>,
    limits: WaitLimits,
    regions: impl FnOnce() -> usize,
) -> Result<Guarantees, Problem> {
    let requested = parse_common(query, limits)?;
    if query.0.is_empty() {
        return Ok(requested);
    }
    let staleness_ms_max = query.number("max_staleness_ms")?;
    let r = count(query, "r", regions, |r, regions| Problem::ReadQuorumTooLarge { r, regions })?;
    Ok(Guarantees { staleness_ms_max, r, ..requested })
}

/// Parses the guarantees of a write in a cluster of `regions`.
pub(crate) fn parse_write(
    query: Query<'_>,
    limits: WaitLimits,
    regions: impl FnOnce() -> usize,
) -> Result<Guarantees, Problem> {
    let requested = parse_common(query, limits)?;
    if query.0.is_empty() {
        return Ok(requested);
    }
    let is_global = match query.get("scope")?.as_deref() {
        None | Some("region") => false,
        Some("global") => true,
        Some(word) => return Err(unknown_word("scope", word, &["region", "global"])),
    };
    let w = count(query, "w", regions, |w, regions| Problem::WriteConcernTooLarge { w, regions })?;
    Ok(Guarantees { w, is_global, ..requested })
}

fn parse_common(query: Query<'_>, limits: WaitLimits) -> Result<Guarantees, Problem> {
    let mut requested = Guarantees::default();
    if !query.0.is_empty() {
        requested.consistency = level(query)?;
        requested.wait = query.number("wait_ms")?.map_or(requested.wait, Duration::from_millis);
        requested.timeout =
            query.number("timeout_ms")?.map_or(requested.timeout, Duration::from_millis);
    }
    requested.wait = requested.wait.min(limits.wait_max);
    requested.timeout = requested.timeout.min(limits.timeout_max);
    Ok(requested)
}

fn level(query: Query<'_>) -> Result<Option<Consistency>, Problem> {
    let Some(word) = query.get("consistency")? else { return Ok(None) };
    word.parse().map(Some).map_err(|_| unknown_word("consistency", &word, &CONSISTENCIES))
}

/// Parses a number of regions, from 1 to all.
fn count(
    query: Query<'_>,
    name: &'static str,
    regions: impl FnOnce() -> usize,
    too_large: impl FnOnce(u64, usize) -> Problem,
) -> Result<Option<usize>, Problem> {
    let Some(requested) = query.number(name)? else { return Ok(None) };
    if requested == 0 {
        return Err(Problem::BadParameter { name, detail: "must be at least 1".to_owned() });
    }
    let regions = regions();
    let fitting = usize::try_from(requested).ok().filter(|requested| *requested <= regions);
    fitting.map(Some).ok_or_else(|| too_large(requested, regions))
}

fn unknown_word(name: &'static str, word: &str, known: &[&str]) -> Problem {
    let detail = format!("unknown value {:?}; expected one of {}", excerpt(word), known.join(", "));
    Problem::BadParameter { name, detail }
}

/// Returns the warning for quorums that do not overlap.
pub(crate) fn warning(Quorum { n, w, r, .. }: Quorum) -> String {
    format!("W + R <= N ({w} + {r} <= {n}): a read may be stale and miss an acknowledged write")
}

/// Adds the condition's scope and the warnings to a response.
pub(crate) fn add_headers(reply: &mut HttpResponse, client: &ClientContext) {
    if client.is_decided_globally {
        widen_scope(reply);
    }
    if let Some(Ok(text)) = client.weak_quorum.map(warning).map(HeaderValue::try_from) {
        reply.headers_mut().insert(WARNING.clone(), text);
    }
    // A relayed answer has the warning already.
    if client.is_merging_claim && !reply.headers().get_all(&WARNING).any(|it| it == MERGING_CLAIM) {
        reply.headers_mut().append(WARNING.clone(), HeaderValue::from_static(MERGING_CLAIM));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LIMITS: WaitLimits =
        WaitLimits { wait_max: Duration::from_secs(10), timeout_max: Duration::from_secs(20) };

    fn read(query: &str) -> Result<Guarantees, &'static str> {
        parse_read(Query(query), LIMITS, || 3).map_err(|problem| problem.entry().code)
    }

    fn write(query: &str) -> Result<Guarantees, &'static str> {
        parse_write(Query(query), LIMITS, || 3).map_err(|problem| problem.entry().code)
    }

    #[test]
    fn a_plain_request_has_the_defaults() {
        let default = Guarantees::default();
        assert_eq!((default.wait.as_secs(), default.timeout.as_secs()), (1, 5));
        for query in ["", "key=k"] {
            assert_eq!([read(query), write(query)], [Ok(default); 2]);
        }
    }

    #[test]
    fn parameters_are_taken_and_waits_are_capped() {
        let requested =
            read("consistency=quorum&r=3&max_staleness_ms=70&wait_ms=99999999").unwrap();
        assert_eq!((requested.consistency, requested.r), (Some(Consistency::Quorum), Some(3)));
        assert_eq!((requested.staleness_ms_max, requested.wait), (Some(70), LIMITS.wait_max));
        let requested = write("w=3&timeout_ms=99999999&wait_ms=0&scope=global").unwrap();
        assert_eq!((requested.w, requested.is_global), (Some(3), true));
        assert_eq!((requested.wait, requested.timeout), (Duration::ZERO, LIMITS.timeout_max));
    }

    #[test]
    fn a_quorum_beyond_the_cluster_is_refused() {
        assert_eq!(read("r=4"), Err("read_quorum_too_large"));
        for query in ["w=4", "w=18446744073709551615"] {
            assert_eq!(write(query), Err("write_concern_too_large"), "{query}");
        }
    }

    #[test]
    fn an_unreadable_parameter_is_refused() {
        for query in [
            "consistency=best",
            "consistency=",
            "wait_ms=soon",
            "r=-1",
            "r=0",
            "max_staleness_ms=-1",
        ] {
            assert_eq!(read(query), Err("bad_parameter"), "{query}");
        }
        for query in ["w=0", "w=all", "w=1&w=1", "timeout_ms=1s", "scope=world"] {
            assert_eq!(write(query), Err("bad_parameter"), "{query}");
        }
    }
}
