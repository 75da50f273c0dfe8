//! CouchDB's parameters are flags, numbers or JSON, as in `?revs=true&limit=2&keys=["a"]`. A query reads each by its
//! type, and names the one that is malformed.
//!
//! Unknown parameters are ignored, as in CouchDB: its clients add some to defeat caches.

use serde::de::DeserializeOwned;
use tombolo_datatypes::RevisionId;

use crate::error::CouchError;

/// Decoded parameters. The last of a name counts.
#[derive(Clone, Debug, Default)]
pub(crate) struct CouchQuery(Vec<(String, String)>);

impl CouchQuery {
    pub(crate) fn parse(raw: &str) -> Self {
        Self(form_urlencoded::parse(raw.as_bytes()).into_owned().collect())
    }

    /// Adds a parameter from a body.
    pub(crate) fn add(&mut self, name: String, value: String) {
        self.0.push((name, value));
    }

    pub(crate) fn text(&self, name: &str) -> Option<&str> {
        let (_, value) = self.0.iter().rfind(|(given, _)| given == name)?;
        Some(value)
    }

    pub(crate) fn flag(&self, name: &str) -> Result<bool, CouchError> {
        self.flag_or(name, false)
    }

    pub(crate) fn flag_or(&self, name: &str, default: bool) -> Result<bool, CouchError> {
        Ok(self.parsed(name, "true or false")?.unwrap_or(default))
    }

    pub(crate) fn number(&self, name: &str) -> Result<Option<u64>, CouchError> {
        self.parsed(name, "a non-negative integer")
    }

    pub(crate) fn json<T: DeserializeOwned>(&self, name: &str) -> Result<Option<T>, CouchError> {
        let value = self.text(name).map(serde_json::from_str).transpose();
        value.map_err(|error| CouchError::bad_request(format!("Invalid `{name}`: {error}")))
    }

    pub(crate) fn revision(&self, name: &str) -> Result<Option<RevisionId>, CouchError> {
        Ok(self.text(name).map(str::parse).transpose()?)
    }

    pub(crate) fn revisions(&self, name: &str) -> Result<Option<Vec<RevisionId>>, CouchError> {
        let Some(texts) = self.json::<Vec<String>>(name)? else { return Ok(None) };
        Ok(Some(texts.iter().map(|text| text.parse()).collect::<Result<_, _>>()?))
    }

    fn parsed<T: core::str::FromStr>(
        &self,
        name: &str,
        expected: &str,
    ) -> Result<Option<T>, CouchError> {
        let value = self.text(name).map(str::parse).transpose();
        value.map_err(|_| {
            CouchError::invalid("query_parse_error", format!("`{name}` must be {expected}"))
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_last_parameter_of_a_name_counts() {
        let query = CouchQuery::parse("limit=1&limit=2&revs=true&keys=%5B%22a+b%22%5D");
        assert_eq!(query.number("limit"), Ok(Some(2)));
        assert_eq!(query.flag("revs"), Ok(true));
        assert_eq!(query.flag("latest"), Ok(false));
        assert_eq!(query.json("keys"), Ok(Some(["a b".to_owned()])));
    }

    #[test]
    fn a_malformed_parameter_is_named() {
        let error = CouchQuery::parse("revs=1").flag("revs").unwrap_err();
        assert_eq!(error.to_string(), "query_parse_error: `revs` must be true or false");
    }
}
