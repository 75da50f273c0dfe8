//! The parsers of this crate read bytes from any client, but they are private. The fuzzer reaches them here.

use actix_web::web::Bytes;
use tombolo_datatypes::{JsonText, RevisionsState};

use crate::query::CouchQuery;
use crate::render::RenderOptions;
use crate::route::CouchRoute;
use crate::submission::{RevisionLimits, RevisionMode, Submission, SubmissionParser};
use crate::{bulk_docs, multipart, selector, sequence};

/// Gives `bytes` to every parser, and returns the reasons of the refusals.
///
/// # Panics
///
/// If a refusal blames the server, or if an accepted body is one that a revision cannot have.
pub fn parse_all(bytes: &[u8]) -> Vec<String> {
    bulk_docs::oversized::fuzz(bytes);
    multipart::fuzz(bytes);
    selector::fuzz(bytes);
    sequence::fuzz(bytes);
    let text = String::from_utf8_lossy(bytes);
    let body = Bytes::copy_from_slice(bytes);
    let results = [
        RenderOptions::of(&CouchQuery::parse(&text)).map(drop),
        parser().single(bytes).map(check),
        multipart::parse(&body, "b").and_then(|parts| parser().related(parts)).map(check),
        SubmissionParser::split(&body).and_then(|(documents, _)| {
            documents.iter().try_for_each(|text| parser().single(text).map(check))
        }),
        CouchRoute::parse(&text).map(drop),
    ];
    let mut reasons = Vec::new();
    for error in results.into_iter().filter_map(Result::err) {
        assert_ne!(error.status, 500, "{error}");
        reasons.push(error.reason);
    }
    reasons
}

fn parser() -> SubmissionParser {
    let limits = RevisionLimits {
        json_bytes_max: 1 << 20,
        attachments_bytes_max: 1 << 16,
        attachments_max: 1 << 10,
    };
    SubmissionParser::new(limits, RevisionMode::Replicate)
}

/// Panics unless the body parses to itself again, and can be a first revision.
fn check(Submission { mut draft, .. }: Submission) {
    let again: Option<JsonText> =
        parser().single(draft.json.as_str().as_bytes()).ok().map(|parsed| parsed.draft.json);
    assert_eq!(again.as_ref(), Some(&draft.json));
    draft.attachments.clear();
    assert_eq!(RevisionsState::default().edit(None, draft).err(), None);
}
