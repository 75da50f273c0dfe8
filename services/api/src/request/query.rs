//! A query looks up parameters by name without building a map, because most requests have none.
//!
//! - A repeated parameter is refused by the call that reads it, unless it is a list ([`Query::all`]).
//! - A parameter outside the contract is refused, not silently ignored ([`Query::unknown`]).
//! - Another call's parameter is ignored, unless that does harm. A change of a table refuses a selector
//!   ([`Query::selector`]): a client that omits the end of an item's path would drop the table.

use std::borrow::Cow;

use crate::http::percent::{PercentError, Plus, decode};
use crate::http::vocabulary::{PARAMETERS, SELECTORS};
use crate::problem::Problem;

/// The query of one request, as it was sent.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Query<'a>(pub(crate) &'a str);

impl<'a> Query<'a> {
    /// Returns the value of `name`, decoded once.
    pub(crate) fn get(self, name: &'static str) -> Result<Option<Cow<'a, str>>, Problem> {
        let value = self.find(name)?.map(|raw| decode(raw, Plus::Space)).transpose();
        value.map_err(|error: PercentError| bad(name, error.to_string()))
    }

    /// Returns the values of a parameter that may repeat, in their order.
    pub(crate) fn all(self, name: &'static str) -> Result<Vec<Cow<'a, str>>, Problem> {
        let values = self.encoded(name).map(|raw| decode(raw, Plus::Space));
        values.collect::<Result<_, _>>().map_err(|error| bad(name, error.to_string()))
    }

    /// Returns true if the query has `name`, even with a malformed value.
    pub(crate) fn has(self, name: &'static str) -> bool {
        self.encoded(name).next().is_some()
    }

    /// Returns the value of `name` unless it is empty, as for a first page or for all tables.
    pub(crate) fn non_empty(self, name: &'static str) -> Result<Option<Cow<'a, str>>, Problem> {
        Ok(self.get(name)?.filter(|value| !value.is_empty()))
    }

    /// Returns the parameter `key`, whose decoding errors have their own code.
    pub(crate) fn key(self) -> Result<Option<Cow<'a, str>>, Problem> {
        let raw = self.find("key")?;
        raw.map(|raw| decode(raw, Plus::Space)).transpose().map_err(Problem::UnreadableKey)
    }

    pub(crate) fn number(self, name: &'static str) -> Result<Option<u64>, Problem> {
        let Some(text) = self.get(name)? else { return Ok(None) };
        let is_number = !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit());
        let number = is_number.then(|| text.parse().ok()).flatten();
        number.map(Some).ok_or_else(|| bad(name, "expected a non-negative integer".to_owned()))
    }

    /// Parses the value of `name` as a boolean, which defaults to false.
    pub(crate) fn flag(self, name: &'static str) -> Result<bool, Problem> {
        match self.get(name)?.as_deref() {
            None | Some("false") => Ok(false),
            Some("true") => Ok(true),
            Some(_) => Err(bad(name, "expected `true` or `false`".to_owned())),
        }
    }

    /// Returns the first parameter that no call of the contract has.
    pub(crate) fn unknown(self) -> Option<Cow<'a, str>> {
        let pairs = self.0.split('&').filter(|pair| !pair.is_empty());
        let raw = pairs.map(|pair| pair.split_once('=').map_or(pair, |(name, _)| name));
        // A name that cannot be decoded is unknown.
        let mut names = raw.map(|name| decode(name, Plus::Space).unwrap_or(Cow::Borrowed(name)));
        names.find(|name| !PARAMETERS.contains(&&**name))
    }

    /// Returns the first selector, even if it is malformed.
    pub(crate) fn selector(self) -> Option<&'static str> {
        SELECTORS.into_iter().find(|name| self.has(name))
    }

    /// Returns the value of `name`, still encoded.
    fn find(self, name: &'static str) -> Result<Option<&'a str>, Problem> {
        if self.0.is_empty() {
            return Ok(None);
        }
        let mut values = self.encoded(name);
        match (values.next(), values.next()) {
            (found, None) => Ok(found),
            _ => Err(bad(name, "given more than once".to_owned())),
        }
    }

    fn encoded(self, name: &'static str) -> impl Iterator<Item = &'a str> {
        self.0.split('&').filter_map(move |pair| {
            let (key, value) = pair.split_once('=').unwrap_or((pair, ""));
            decode(key, Plus::Space).is_ok_and(|key| key == name).then_some(value)
        })
    }
}

fn bad(name: &'static str, detail: String) -> Problem {
    Problem::BadParameter { name, detail }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_are_found_and_decoded_once() {
        let query = Query("w=2&key=a%2Fb+c%252F&empty=&bare&%6Bind=x");
        assert_eq!(query.get("key").unwrap().unwrap(), "a/b c%2F");
        assert_eq!(query.get("empty").unwrap().unwrap(), "");
        assert_eq!(query.get("bare").unwrap().unwrap(), "");
        assert_eq!(query.non_empty("empty").unwrap(), None);
        assert_eq!(query.non_empty("kind").unwrap().unwrap(), "x");
        assert_eq!(query.get("kind").unwrap().unwrap(), "x");
        assert_eq!(query.get("ey").unwrap(), None);
        assert_eq!(query.number("w").unwrap(), Some(2));
        assert!(!query.flag("lost").unwrap() && !Query("lost=false").flag("lost").unwrap());
        assert!(Query("lost=true").flag("lost").unwrap());
    }

    #[test]
    fn an_unknown_parameter_is_found_in_any_encoding() {
        for known in ["", "&", "w=2&&key=a%2Fb&from=&%6Bey=x", "session=unknown&since"] {
            assert_eq!(Query(known).unknown(), None, "{known}");
        }
        for (query, unknown) in [
            ("ttl=5", "ttl"),
            ("w=2&ttl", "ttl"),
            ("W=2", "W"),
            ("=2", ""),
            ("%74tl=5&other=1", "ttl"),
            ("wait+ms=5", "wait ms"),
            ("%ff=1", "%ff"),
            ("key=a&%=b", "%"),
        ] {
            assert_eq!(Query(query).unknown().as_deref(), Some(unknown), "{query}");
        }
    }

    #[test]
    fn a_malformed_selector_is_still_found() {
        for (query, selector) in [
            ("", None),
            ("w=2&limit=5", None),
            ("w=2&prefix=a", Some("prefix")),
            ("k%65y=%ff", Some("key")),
            ("key=a&key=b", Some("key")),
        ] {
            assert_eq!(Query(query).selector(), selector, "{query}");
        }
    }

    #[test]
    fn repeated_or_malformed_parameters_are_refused() {
        for query in ["key=a&key=a", "key=a&%6bey=b", "key=%", "key=%ff"] {
            assert!(Query(query).get("key").is_err(), "{query}");
            assert!(Query(query).key().is_err(), "{query}");
        }
        for query in ["lost", "lost=", "lost=1", "lost=true&lost=true"] {
            assert!(Query(query).flag("lost").is_err(), "{query}");
        }
        for query in ["w=", "w=-1", "w=+1", "w=1.0", "w=two", "w=99999999999999999999"] {
            assert!(Query(query).number("w").is_err(), "{query}");
        }
    }
}
