//! A dump of CouchDB holds revisions: bare, or in the rows of `_all_docs`, `_changes` and `_bulk_get`.
//!
//! A device knows a document by its revisions, so a `revisions` table gets each as a replicator would send it.
//! Any other table gets the winner's own fields.

mod attachments;

use tombolo_datatypes::{JsonText, RevisionId};

use super::{Remark, Remarks};
use crate::fault::{FileFault, LocatedFault};
use crate::item::{FileItem, ItemContent};
use crate::key_fields::segments;
use crate::members::{JsonMembers, find, find_string, member, members, object, string};
use crate::position::TextPosition;

pub(crate) const ID: &str = "_id";

/// The members that describe a document's revisions.
const METADATA: [&str; 7] = [
    "_rev",
    "_revisions",
    "_deleted",
    "_conflicts",
    "_deleted_conflicts",
    "_revs_info",
    "_local_seq",
];

/// The members beside the list of an answer or a request.
pub(super) const PAGE_MEMBERS: [&str; 10] = [
    "total_rows",
    "offset",
    "update_seq",
    "last_seq",
    "pending",
    "seq",
    "new_edits",
    "bookmark",
    "warning",
    "execution_stats",
];

/// The members of a row of `_all_docs`, of a view, of `_changes` or of `_bulk_get`.
const ROW_MEMBERS: [&str; 11] =
    ["id", "key", "value", "doc", "seq", "changes", "deleted", "docs", "ok", "error", "reason"];

/// The members of the first line of `couchbackup` and of `pouchdb-dump`, and of the mark of a resumed backup.
const HEADER_MEMBERS: [&str; 8] =
    ["name", "version", "mode", "attachments", "marker", "db_type", "start_time", "db_info"];

/// The members of a line that only records the progress of a feed.
const CHECKPOINT_MEMBERS: [&str; 3] = ["seq", "last_seq", "pending"];

/// One revision of a document.
#[derive(Debug)]
pub(crate) struct DumpedRevision {
    pub(crate) at: TextPosition,
    pub(crate) id: String,
    rev: Option<RevisionId>,
    /// True if the old server has listed it as the winner.
    is_listed: bool,
    document: JsonMembers,
}

pub(super) fn is_record(record: &JsonMembers) -> bool {
    let is_wrapped = |value: &JsonText| members(value).is_some_and(|inner| is_document(&inner));
    let answers = find(record, "id").and(find(record, "docs")).and_then(JsonText::elements);
    let answer = answers.and_then(|answers| member(answers.first()?, "ok"));
    is_document(record)
        || is_row(record)
        || is_header(record)
        || answer.as_ref().or(find(record, "ok")).is_some_and(is_wrapped)
}

/// Returns true for the first line of `couchbackup` or of `pouchdb-dump`.
fn is_header(record: &JsonMembers) -> bool {
    let program = find_string(record, "name").or_else(|| find_string(record, "marker"));
    program.is_some_and(|name| name.starts_with("@cloudant/couchbackup"))
        || is_pouchdb_header(record)
}

pub(crate) fn is_pouchdb_header(record: &JsonMembers) -> bool {
    ["version", "start_time", "db_info"].iter().all(|name| find(record, name).is_some())
}

fn is_checkpoint(record: &JsonMembers) -> bool {
    let has_any = |names: &[&str]| names.iter().any(|name| find(record, name).is_some());
    has_any(&CHECKPOINT_MEMBERS)
        && !has_any(&["id", "changes", "doc", "docs", "results", "ok", "error"])
}

fn is_document(record: &JsonMembers) -> bool {
    find_string(record, ID).is_some() && find(record, "_rev").and_then(revision_id).is_some()
}

/// Returns true for a row of `_all_docs`, of `_changes`, or of a view with its documents.
fn is_row(record: &JsonMembers) -> bool {
    find(record, ID).is_none()
        && find(record, "id").is_some()
        && (listed_rev(record).as_ref().and_then(revision_id).is_some()
            || find(record, "doc").and_then(members).is_some_and(|doc| is_document(&doc)))
}

fn listed_rev(row: &JsonMembers) -> Option<JsonText> {
    match find(row, "changes") {
        Some(changes) => find(row, "seq").and(member(changes.elements()?.first()?, "rev")),
        None => member(find(row, "key").and(find(row, "value"))?, "rev"),
    }
}

fn revision_id(rev: &JsonText) -> Option<RevisionId> {
    string(rev)?.parse().ok()
}

/// Returns true if `key` means the id of the document in `record`.
pub(crate) fn is_id(key: &[String], record: &JsonMembers) -> bool {
    let [name] = key else { return key.is_empty() };
    let path = segments(name);
    let is_of_row = find(record, ID).is_none() && find(record, "id").is_some();
    // The row of a view has another key than its document.
    let is_key = path == ["key"] && find(record, "key") == find(record, "id");
    path == [ID] || path == ["doc", ID] || is_of_row && (path == ["id"] || is_key)
}

/// Returns the revisions in `record`. A header or a checkpoint has none.
pub(crate) fn revisions(
    at: TextPosition,
    record: JsonMembers,
    remarks: &mut Remarks,
) -> Result<Vec<DumpedRevision>, FileFault> {
    if find(&record, ID).is_some() {
        return Ok(Vec::from_iter(DumpedRevision::new(at, record, remarks)?));
    }
    if is_header(&record) && find(&record, "docs").is_none() {
        remarks.unknown.count_others(&record, &HEADER_MEMBERS);
        return Ok(Vec::new());
    }
    if is_checkpoint(&record) {
        remarks.unknown.count_others(&record, &CHECKPOINT_MEMBERS);
        return Ok(Vec::new());
    }
    remarks.unknown.count_others(&record, &ROW_MEMBERS);
    let answers = find(&record, "docs").and_then(JsonText::elements);
    if let Some(answers) = answers.or_else(|| Some(vec![find(&record, "ok")?.clone()])) {
        let mut all = Vec::new();
        for answer in answers {
            all.extend(revisions(at, members(&answer).ok_or(FileFault::NoDocumentId)?, remarks)?);
        }
        return Ok(all);
    }
    if let Some(error) = find(&record, "error") {
        if member(error, "error").as_ref().unwrap_or(error).as_str() != "\"not_found\"" {
            return Err(FileFault::OtherAnswer { what: "an error of CouchDB" });
        }
        remarks.count(Remark::NotFound);
        return Ok(Vec::new());
    }
    let revision = DumpedRevision::new(at, listed_document(&record)?, remarks)?;
    Ok(Vec::from_iter(revision.map(|revision| DumpedRevision { is_listed: true, ..revision })))
}

/// Returns the document of a row. A deletion needs none, because the row says all about it.
fn listed_document(row: &JsonMembers) -> Result<JsonMembers, FileFault> {
    if let Some(document) = find(row, "doc").and_then(members) {
        return Ok(document);
    }
    let id = find(row, "id").filter(|_| find(row, "key").or(find(row, "changes")).is_some());
    let id = id.ok_or(FileFault::NoDocumentId)?;
    let deleted = find(row, "deleted").cloned().or_else(|| member(find(row, "value")?, "deleted"));
    match (listed_rev(row), deleted) {
        (Some(rev), Some(deleted)) if deleted.as_str() == "true" => Ok(vec![
            (ID.to_owned(), id.clone()),
            ("_rev".to_owned(), rev),
            ("_deleted".to_owned(), deleted),
        ]),
        _ => Err(FileFault::RowWithoutDocument),
    }
}

impl DumpedRevision {
    /// Returns `None` for a local document, which no replication copies either.
    fn new(
        at: TextPosition,
        document: JsonMembers,
        remarks: &mut Remarks,
    ) -> Result<Option<Self>, FileFault> {
        let id = find_string(&document, ID).ok_or(FileFault::NoDocumentId)?;
        if id.starts_with("_local/") {
            remarks.omissions.add("local documents", &id);
            return Ok(None);
        }
        if find(&document, "_conflicts").is_some() {
            remarks.count(Remark::NamedConflicts);
        }
        let parse =
            |rev| revision_id(rev).ok_or_else(|| FileFault::typed_value("_rev", rev, "CouchDB"));
        let rev = find(&document, "_rev").map(parse).transpose()?;
        Ok(Some(Self { at, id, rev, is_listed: false, document }))
    }

    pub(crate) fn has_rev(&self) -> bool {
        self.rev.is_some()
    }

    /// Returns true if CouchDB would show this revision rather than one that is `earlier` in the file.
    pub(crate) fn beats(&self, earlier: &Self) -> bool {
        if self.is_listed || self.descends_from(earlier) {
            return true;
        }
        !earlier.descends_from(self)
            && (!self.is_deleted(), &self.rev) >= (!earlier.is_deleted(), &earlier.rev)
    }

    /// Records that this revision has lost against `winner`. Only a live conflict holds data.
    pub(crate) fn lose_to(&self, winner: &Self, remarks: &mut Remarks) {
        let is_repeated = self.has_rev() && self.rev == winner.rev;
        let is_replaced = self.is_listed && winner.is_listed || winner.descends_from(self);
        if self.is_deleted() || is_repeated || is_replaced {
            remarks.count(Remark::Superseded);
        } else {
            remarks.omissions.add("losing revisions", &self.id);
        }
    }

    /// Returns true if this winner becomes no item, and records why.
    pub(crate) fn skip(&self, keeps_revisions: bool, remarks: &mut Remarks) -> bool {
        if self.is_deleted() {
            remarks.count(Remark::Deleted);
        } else if !keeps_revisions && self.id.starts_with("_design/") {
            remarks.omissions.add("design documents", &self.id);
        } else {
            return false;
        }
        true
    }

    /// Returns the document without its revisions.
    pub(crate) fn into_record(mut self, remarks: &mut Remarks) -> JsonMembers {
        if self.has_rev() {
            remarks.count(Remark::DroppedRevision);
        }
        if let Some((_, all)) = self.document.iter_mut().find(|(name, _)| name == "_attachments") {
            match attachments::with_data(all) {
                Ok(whole) => *all = whole,
                Err(_) => remarks.count(Remark::Stub),
            }
        }
        self.document.retain(|(name, _)| !METADATA.contains(&name.as_str()));
        self.document
    }

    /// Returns the item for a `revisions` table.
    pub(crate) fn into_item(mut self, remarks: &mut Remarks) -> Result<FileItem, LocatedFault> {
        let is_edited = self.rev.is_some_and(|rev| rev.generation() > 1);
        if is_edited && find(&self.document, "_revisions").is_none() {
            remarks.count(Remark::NoAncestry);
        }
        if let Some((_, all)) = self.document.iter_mut().find(|(name, _)| name == "_attachments") {
            *all = attachments::with_data(all).map_err(|fault| fault.at(self.at))?;
            attachments::count_unknown(all, &mut remarks.unknown);
        }
        FileItem::new(self.at, self.id, ItemContent::Revision(object(&self.document)))
    }

    fn is_deleted(&self) -> bool {
        find(&self.document, "_deleted").is_some_and(|deleted| deleted.as_str() == "true")
    }

    fn descends_from(&self, other: &Self) -> bool {
        other.rev.as_ref().is_some_and(|rev| self.ancestor(rev.generation()).as_ref() == Some(rev))
    }

    fn ancestor(&self, generation: u64) -> Option<RevisionId> {
        let steps = self.rev.as_ref()?.generation().checked_sub(generation)?;
        let hashes = member(find(&self.document, "_revisions")?, "ids")?.elements()?;
        RevisionId::new(generation, &string(hashes.get(usize::try_from(steps).ok()?)?)?).ok()
    }
}
