//! An id may hold a slash: `/db/a%2Fb` is the document `a/b`, but `/db/a/b` is the attachment `b` of `a`.
//!
//! So a path is split before it is decoded. A route is what it then names.

use std::borrow::Cow;

use percent_encoding::percent_decode_str;

use crate::error::CouchError;

#[derive(Debug, PartialEq, Eq)]
pub(crate) enum CouchRoute {
    Server(ServerCall),
    Database(String, DatabaseResource),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ServerCall {
    Welcome,
    Up,
    AllDatabases,
    Session,
    Uuids,
}

/// A database, or something in it.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum DatabaseResource {
    Root,
    AllDocs,
    BulkDocs,
    /// A dry run has its own path, because `/couch` ignores unknown parameters and would then write.
    BulkDocsDryRun,
    BulkGet,
    Changes,
    Compact,
    EnsureFullCommit,
    RevsDiff,
    ViewCleanup,
    Document(String),
    Attachment {
        id: String,
        name: String,
    },
}

impl CouchRoute {
    /// Parses the raw path after the prefix.
    pub(crate) fn parse(path: &str) -> Result<Self, CouchError> {
        let segments = path.split('/').filter(|segment| !segment.is_empty());
        let decoded: Result<Vec<_>, _> =
            segments.map(|segment| percent_decode_str(segment).decode_utf8()).collect();
        let decoded = decoded.map_err(|_| CouchError::bad_request("The path is not UTF-8"))?;
        let segments: Vec<&str> = decoded.iter().map(Cow::as_ref).collect();
        Ok(match segments[..] {
            [] => Self::Server(ServerCall::Welcome),
            ["_up"] => Self::Server(ServerCall::Up),
            ["_all_dbs"] => Self::Server(ServerCall::AllDatabases),
            ["_session"] => Self::Server(ServerCall::Session),
            ["_uuids"] => Self::Server(ServerCall::Uuids),
            [call, ..] if call.starts_with('_') => return Err(unsupported(call)),
            [name, ref rest @ ..] => {
                Self::Database(name.to_owned(), DatabaseResource::parse(rest)?)
            }
        })
    }

    /// Returns the value of the `Allow` header.
    pub(crate) fn methods(&self) -> &'static str {
        match self {
            Self::Server(ServerCall::Session) => "GET,HEAD,POST",
            Self::Server(_) => "GET,HEAD",
            Self::Database(_, resource) => resource.methods(),
        }
    }
}

impl DatabaseResource {
    fn methods(&self) -> &'static str {
        match self {
            Self::Root => "DELETE,GET,HEAD,POST,PUT",
            Self::AllDocs | Self::Changes => "GET,HEAD,POST",
            Self::Document(_) | Self::Attachment { .. } => "DELETE,GET,HEAD,PUT",
            Self::BulkDocs
            | Self::BulkDocsDryRun
            | Self::BulkGet
            | Self::Compact
            | Self::EnsureFullCommit
            | Self::RevsDiff
            | Self::ViewCleanup => "POST",
        }
    }

    fn parse(segments: &[&str]) -> Result<Self, CouchError> {
        Ok(match *segments {
            [] => Self::Root,
            ["_all_docs"] => Self::AllDocs,
            ["_bulk_docs"] => Self::BulkDocs,
            ["_bulk_docs_dry_run"] => Self::BulkDocsDryRun,
            ["_bulk_get"] => Self::BulkGet,
            ["_changes"] => Self::Changes,
            ["_compact"] => Self::Compact,
            ["_view_cleanup"] | ["_compact", _] => Self::ViewCleanup,
            ["_ensure_full_commit"] => Self::EnsureFullCommit,
            ["_revs_diff"] => Self::RevsDiff,
            ["_design", _, call, ..] if call.starts_with('_') => return Err(unsupported(call)),
            [kind @ ("_design" | "_local"), name, ref rest @ ..] => {
                Self::document(format!("{kind}/{name}"), rest)
            }
            [call, ..] if UNSUPPORTED.contains(&call) => return Err(unsupported(call)),
            [id, ref rest @ ..] => Self::document(id.to_owned(), rest),
        })
    }

    fn document(id: String, rest: &[&str]) -> Self {
        if rest.is_empty() {
            Self::Document(id)
        } else {
            Self::Attachment { id, name: rest.join("/") }
        }
    }
}

/// CouchDB's other calls on a database.
const UNSUPPORTED: [&str; 12] = [
    "_design_docs",
    "_explain",
    "_find",
    "_index",
    "_local_docs",
    "_missing_revs",
    "_partition",
    "_purge",
    "_revs_limit",
    "_security",
    "_shards",
    "_temp_view",
];

fn unsupported(call: &str) -> CouchError {
    CouchError::not_implemented(match call {
        "_view" | "_temp_view" => {
            "Views are not supported; replicate the database, and query the copy"
        }
        "_find" | "_index" | "_explain" => {
            "Mango queries are not supported; replicate with a selector, and query the copy"
        }
        "_show" | "_list" | "_update" | "_rewrite" => "JavaScript in design documents is not run",
        "_security" | "_users" => "Users and roles are not supported; use access tokens",
        _ => return CouchError::not_implemented(format!("{call} is not supported")),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_slash_separates_names_unless_it_is_escaped() {
        let attachment = |id: &str, name: &str| DatabaseResource::Attachment {
            id: id.into(),
            name: name.into(),
        };
        for (path, resource) in [
            ("/db/", DatabaseResource::Root),
            ("/db/a%2Fb+c", DatabaseResource::Document("a/b+c".into())),
            ("/db/_design/a", DatabaseResource::Document("_design/a".into())),
            ("/db/_local%2Fa", DatabaseResource::Document("_local/a".into())),
            ("/db/a/b/c", attachment("a", "b/c")),
            ("/db/_design/a/b", attachment("_design/a", "b")),
        ] {
            assert_eq!(CouchRoute::parse(path), Ok(CouchRoute::Database("db".into(), resource)));
        }
    }

    #[test]
    fn views_mango_and_javascript_are_refused() {
        for path in ["/db/_design/a/_view/b", "/db/_find", "/db/_design/a/_update/b", "/_replicate"]
        {
            assert_eq!(CouchRoute::parse(path).unwrap_err().error, "not_implemented", "{path}");
        }
    }
}
