//! Conflicts as form fields. A token is plain ASCII, so browsers leave every key as it is.

use crate::context::Context;
use crate::data::model::Conflict;
use crate::data::paging::ROWS_MAX;
use crate::error::Error;

/// A conflict that the operator chose.
pub(super) struct Selected {
    pub(super) id: String,
    pub(super) table: String,
    pub(super) key: String,
    /// The item's version in the review; empty before it.
    pub(super) version: String,
}

/// A chosen conflict that is not settled, and the reason.
pub(super) struct Omission {
    pub(super) selected: Selected,
    pub(super) reason: String,
}

impl Selected {
    pub(super) fn token(conflict: &Conflict, version: &str) -> String {
        let Conflict { id, table, key, .. } = conflict;
        let fields = [("id", id.as_str()), ("table", table), ("key", key), ("version", version)];
        form_urlencoded::Serializer::new(String::new()).extend_pairs(fields).finish()
    }

    /// The conflicts of a request: at least one, and at most a page.
    pub(super) fn all(cx: &Context) -> Result<Vec<Self>, Error> {
        let tokens = cx.params("conflict");
        if !(1..=ROWS_MAX).contains(&tokens.len()) {
            return Err(Error::Input(format!("Select 1 to {ROWS_MAX} conflicts.")));
        }
        let all: Option<_> = tokens.into_iter().map(Self::parse).collect();
        all.ok_or_else(|| Error::Input("The selection cannot be read. Select again.".to_owned()))
    }

    fn parse(token: &str) -> Option<Self> {
        let field = |name: &str| {
            let mut fields = form_urlencoded::parse(token.as_bytes());
            fields.find(|field| field.0 == name).map(|field| field.1.into_owned())
        };
        Some(Self {
            id: field("id")?,
            table: field("table")?,
            key: field("key")?,
            version: field("version")?,
        })
    }
}
