//! A device may want only a part of a database, such as the documents with `{"type": "note"}`.
//!
//! A filter narrows the feed to some ids, to design documents, or to a selector's matches.
//! JavaScript filters are refused.

use actix_web::http::Method;
use serde::Deserialize;
use serde_json::Value;
use serde_json::value::RawValue;
use tombolo_api::mount::MountRequest;
use tombolo_datatypes::Selector;
use tombolo_region::memory::Purpose;

use crate::database::CouchDatabase;
use crate::error::CouchError;
use crate::query::CouchQuery;
use crate::selection::DocumentSelection;
use crate::{body, raw, selector};

/// The longest body. A feed holds its filter for as long as it waits.
const FILTER_BYTES_MAX: usize = 1 << 20;
const SELECTOR_BYTES_MAX: usize = 64 << 10;

/// The memory of a selected id beside its text.
const ID_BYTES: usize = 48;

#[derive(Default, Deserialize)]
struct Posted {
    doc_ids: Option<Vec<Box<RawValue>>>,
    selector: Option<Box<RawValue>>,
}

/// Returns the documents to read, and the selector that they must match.
pub(super) async fn apply(
    all: DocumentSelection,
    db: &CouchDatabase,
    query: &CouchQuery,
    request: &mut MountRequest<'_>,
) -> Result<(DocumentSelection, Option<Selector>), CouchError> {
    let posted = read_body(request).await?;
    match query.text("filter").unwrap_or_default() {
        "" => Ok((all, None)),
        "_design" => Ok((all.with_prefix("_design/"), None)),
        "_doc_ids" => match posted.doc_ids.or(query.json("doc_ids")?) {
            Some(ids) => {
                // No stored document has an id that is no Unicode text.
                let ids = ids.into_iter().filter_map(|id| raw::string(&id, "An id").transpose());
                let ids: Vec<_> = ids.collect::<Result<_, _>>()?;
                let bytes = ids.iter().map(|id| ID_BYTES + id.len()).sum();
                let all = all.with_memory(db.memory(Purpose::Unsent).holding(bytes).await?);
                body::compute(bytes, move || Ok((all.with_ids(&ids), None))).await
            }
            None => {
                Err(CouchError::bad_request("`doc_ids` filter parameter is not a list of doc ids."))
            }
        },
        "_selector" => match posted.selector {
            Some(json) => Ok((all, Some(selector(json.get())?))),
            None => Err(CouchError::bad_request("Selector must be specified in POST payload")),
        },
        "_view" => Err(refusal(db, "view", query.text("view").unwrap_or_default()).await),
        name => Err(refusal(db, "filter", name).await),
    }
}

async fn read_body(request: &mut MountRequest<'_>) -> Result<Posted, CouchError> {
    if request.method() != Method::POST {
        return Ok(Posted::default());
    }
    let posted = body::read(request, FILTER_BYTES_MAX, |bytes| {
        if bytes.is_empty() {
            return Ok(Posted::default());
        }
        Ok(serde_json::from_slice(bytes)?)
    });
    posted.await
}

fn selector(json: &str) -> Result<Selector, CouchError> {
    if json.len() > SELECTOR_BYTES_MAX {
        return Err(CouchError::too_large(
            "too_large",
            format!("The selector exceeds {SELECTOR_BYTES_MAX} bytes"),
        ));
    }
    selector::parse(&serde_json::from_slice(json.as_bytes())?)
}

/// Returns the error for a JavaScript function. `kind` is `view` or `filter`.
async fn refusal(db: &CouchDatabase, kind: &str, path: &str) -> CouchError {
    if let Err(error) = check_function_exists(db, kind, path).await {
        return error;
    }
    CouchError::not_implemented(format!(
        "JavaScript {kind}s are not run; use a selector or doc_ids"
    ))
}

/// Fails as CouchDB does, unless a design document has the function at `path`.
async fn check_function_exists(
    db: &CouchDatabase,
    kind: &str,
    path: &str,
) -> Result<(), CouchError> {
    let Some((design, name)) = path.split_once('/').filter(|(_, name)| !name.contains('/')) else {
        return Err(CouchError::bad_request(format!(
            "`{kind}` must be of the form `designname/{kind}name`"
        )));
    };
    let item = db.item(&format!("_design/{design}")).await?;
    let Some(leaf) = item.as_ref().and_then(|item| item.revisions()?.winner()) else {
        return Err(CouchError::missing());
    };
    let document: Value = serde_json::from_slice(leaf.body.json.as_str().as_bytes())?;
    if document[format!("{kind}s")][name].is_null() {
        return Err(CouchError::not_found(format!("missing json key: {name}")));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_selector_may_have_64_kibibytes() {
        let padded = |bytes: usize| selector(&format!("{{{}}}", " ".repeat(bytes - 2))).map(drop);
        assert_eq!(padded(64 << 10), Ok(()));
        assert_eq!(padded((64 << 10) + 1).unwrap_err().error, "too_large");
    }
}
