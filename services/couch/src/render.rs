//! A revision is stored as `{"n":1}`, and a client expects `{"_id":"a","_rev":"1-x","n":1}`.
//!
//! This module adds CouchDB's special members around the stored text, which it never parses.

use std::io;
use std::sync::Arc;

use actix_web::web::Bytes;
use percent_encoding::{AsciiSet, CONTROLS, utf8_percent_encode};
use serde_json::json;
use tombolo_datatypes::{
    Attachment, Checkpoint, JsonText, RevisionBody, RevisionId, RevisionsState,
};

use crate::chunk::{AnswerChunk, ByteForm};
use crate::error::CouchError;
use crate::multipart::MultipartWriter;
use crate::query::CouchQuery;
use crate::reply::{JSON, member, name};

/// The characters that a quoted file name cannot hold.
const UNQUOTABLE: &AsciiSet = &CONTROLS.add(b'"').add(b'\\');

/// The special members that a client asks for.
#[derive(Clone, Debug, Default)]
#[expect(clippy::struct_excessive_bools, reason = "each is a parameter of CouchDB")]
pub(crate) struct RenderOptions {
    pub(crate) revs: bool,
    pub(crate) revs_info: bool,
    pub(crate) conflicts: bool,
    pub(crate) deleted_conflicts: bool,
    /// If set, attachments come with their bytes, unless the client has them from one of these revisions.
    pub(crate) attachments_since: Option<Vec<RevisionId>>,
}

impl RenderOptions {
    pub(crate) fn of(query: &CouchQuery) -> Result<Self, CouchError> {
        let meta = query.flag("meta")?;
        Ok(Self {
            revs: query.flag("revs")?,
            revs_info: query.flag_or("revs_info", meta)?,
            conflicts: query.flag_or("conflicts", meta)?,
            deleted_conflicts: query.flag_or("deleted_conflicts", meta)?,
            attachments_since: attachments_since(query)?,
        })
    }

    /// Returns the form of `doc` in the rows of a list, if `include_docs` asks for it.
    pub(crate) fn of_included_documents(query: &CouchQuery) -> Result<Option<Self>, CouchError> {
        let is_included = query.flag("include_docs")?;
        // A malformed option is refused in either case.
        let options = Self::of(query)?;
        Ok(is_included.then_some(options))
    }
}

fn attachments_since(query: &CouchQuery) -> Result<Option<Vec<RevisionId>>, CouchError> {
    let known = query.revisions("atts_since")?;
    if query.flag("attachments")? {
        return Ok(Some(known.unwrap_or_default()));
    }
    Ok(known)
}

/// The body of an answer, or of one of its parts.
pub(crate) struct TypedBody {
    pub(crate) content_type: String,
    pub(crate) bytes: AnswerChunk,
}

impl TypedBody {
    pub(crate) fn json(bytes: AnswerChunk) -> Self {
        Self { content_type: JSON.to_owned(), bytes }
    }
}

/// A revision whose body is stored.
pub(crate) struct StoredRevision<'a> {
    id: &'a str,
    tree: &'a RevisionsState,
    pub(crate) rev: &'a RevisionId,
    pub(crate) body: &'a RevisionBody,
}

/// The way in which the attachments' bytes are sent.
#[derive(Clone, Copy, PartialEq, Eq)]
enum AttachmentEncoding {
    /// The bytes are sent as Base64 inside the JSON.
    Base64,
    /// The bytes are sent as separate parts after the JSON.
    Parts,
    /// Base64 for the bytes that the body holds, and stubs for the others.
    Base64IfStored,
}

impl<'a> StoredRevision<'a> {
    /// Finds `rev`, or else the winner unless it is deleted.
    pub(crate) fn find(
        id: &'a str,
        tree: &'a RevisionsState,
        rev: Option<&'a RevisionId>,
    ) -> Result<Self, CouchError> {
        if let Some(rev) = rev {
            let body = tree.body(rev).ok_or_else(CouchError::missing)?;
            return Ok(Self { id, tree, rev, body });
        }
        let winner = tree.winner().ok_or_else(CouchError::missing)?;
        if winner.body.is_deleted {
            return Err(CouchError::not_found("deleted"));
        }
        Ok(Self { id, tree, rev: &winner.id, body: &winner.body })
    }

    pub(crate) fn json(
        &self,
        out: &mut AnswerChunk,
        options: &RenderOptions,
    ) -> Result<(), CouchError> {
        self.write(out, options, AttachmentEncoding::Base64)
    }

    /// Returns `multipart/related` if the client needs the bytes of an attachment, or else JSON.
    pub(crate) fn related(&self, options: &RenderOptions) -> Result<TypedBody, CouchError> {
        let mut json = AnswerChunk::default();
        self.write(&mut json, options, AttachmentEncoding::Parts)?;
        let known = self.known_generation(options);
        let attachments = self.body.attachments.iter();
        let mut due = attachments.filter(|(_, attachment)| attachment.revpos > known).peekable();
        if due.peek().is_none() {
            return Ok(TypedBody::json(json));
        }
        let writer = MultipartWriter::new();
        let mut out = AnswerChunk::default();
        writer.part(&mut out, &[("Content-Type", JSON)], json);
        for (name, attachment) in due {
            let disposition =
                format!("attachment; filename=\"{}\"", utf8_percent_encode(name, UNQUOTABLE));
            let headers = [
                ("Content-Disposition", &*disposition),
                ("Content-Type", &attachment.content_type),
            ];
            let mut part = AnswerChunk::default();
            part.attach(bytes(attachment)?, ByteForm::Plain);
            writer.part(&mut out, &headers, part);
        }
        writer.finish(&mut out);
        let content_type = format!("multipart/related; boundary=\"{}\"", writer.boundary());
        Ok(TypedBody { content_type, bytes: out })
    }

    fn write(
        &self,
        out: &mut AnswerChunk,
        options: &RenderOptions,
        encoding: AttachmentEncoding,
    ) -> Result<(), CouchError> {
        open(out, self.id, &self.rev.to_string(), &self.body.json);
        if self.body.is_deleted {
            member(out, "_deleted", &true);
        }
        self.history(out, options);
        if options.conflicts {
            self.other_leaves(out, "_conflicts", |body| !body.is_deleted);
        }
        if options.deleted_conflicts {
            self.other_leaves(out, "_deleted_conflicts", |body| body.is_deleted);
        }
        if !self.body.attachments.is_empty() {
            name(out, "_attachments");
            self.attachments(out, self.known_generation(options), encoding)?;
        }
        out.push(b'}');
        Ok(())
    }

    /// Appends the other leaves that are wanted as the member `name`, if there are any.
    fn other_leaves(&self, out: &mut Vec<u8>, name: &str, is_wanted: fn(&RevisionBody) -> bool) {
        let others =
            self.tree.leaves().filter(|leaf| leaf.id != *self.rev && is_wanted(&leaf.body));
        let revs: Vec<_> = others.map(|leaf| leaf.id.to_string()).collect();
        if !revs.is_empty() {
            member(out, name, &revs);
        }
    }

    fn history(&self, out: &mut Vec<u8>, options: &RenderOptions) {
        if !options.revs && !options.revs_info {
            return;
        }
        let ancestry = self.tree.ancestry(self.rev);
        if options.revs {
            name(out, "_revisions");
            out.push(b'{');
            member(out, "start", &self.rev.generation());
            member(out, "ids", &ancestry.iter().map(RevisionId::hash).collect::<Vec<_>>());
            out.push(b'}');
        }
        if options.revs_info {
            let status = |rev| match self.tree.body(rev) {
                Some(body) if body.is_deleted => "deleted",
                Some(_) => "available",
                None => "missing",
            };
            let rows =
                ancestry.iter().map(|rev| json!({"rev": rev.to_string(), "status": status(rev)}));
            member(out, "_revs_info", &rows.collect::<Vec<_>>());
        }
    }

    fn attachments(
        &self,
        out: &mut AnswerChunk,
        known: u64,
        encoding: AttachmentEncoding,
    ) -> Result<(), CouchError> {
        out.push(b'{');
        for (file, attachment) in &self.body.attachments {
            name(out, file);
            out.push(b'{');
            member(out, "content_type", &attachment.content_type);
            member(out, "revpos", &attachment.revpos);
            member(out, "digest", &attachment.digest);
            let is_due = match encoding {
                AttachmentEncoding::Base64 | AttachmentEncoding::Parts => attachment.revpos > known,
                AttachmentEncoding::Base64IfStored => attachment.data.bytes().is_some(),
            };
            if !is_due {
                member(out, "length", &attachment.data.length());
                member(out, "stub", &true);
            } else if encoding == AttachmentEncoding::Parts {
                member(out, "length", &attachment.data.length());
                member(out, "follows", &true);
            } else {
                name(out, "data");
                out.push(b'"');
                out.attach(bytes(attachment)?, ByteForm::Base64);
                out.push(b'"');
            }
            out.push(b'}');
        }
        out.push(b'}');
        Ok(())
    }

    /// Returns the generation up to which attachments are stubs.
    fn known_generation(&self, options: &RenderOptions) -> u64 {
        let Some(known) = &options.attachments_since else { return u64::MAX };
        let ancestry = self.tree.ancestry(self.rev);
        // The ancestry is sorted with the newest revision first.
        let is_ancestor =
            |rev: &RevisionId| ancestry.binary_search_by(|ancestor| rev.cmp(ancestor)).is_ok();
        let shared = known.iter().filter(|rev| is_ancestor(rev));
        shared.map(RevisionId::generation).max().unwrap_or(0)
    }
}

/// Appends the winning revision, even if it is deleted.
pub(crate) fn winner(
    out: &mut AnswerChunk,
    id: &str,
    tree: &RevisionsState,
    options: &RenderOptions,
) -> Result<(), CouchError> {
    StoredRevision::find(id, tree, tree.winner().map(|leaf| &leaf.id))?.json(out, options)
}

/// Renders a revision as a replicator sends it: with its ancestry in `tree`, and the attachments that `body` holds.
pub fn replicated_revision(
    id: &str,
    tree: &RevisionsState,
    rev: &RevisionId,
    body: &RevisionBody,
) -> io::Result<Vec<u8>> {
    let mut out = AnswerChunk::default();
    let options = RenderOptions { revs: true, ..RenderOptions::default() };
    let written = StoredRevision { id, tree, rev, body }.write(
        &mut out,
        &options,
        AttachmentEncoding::Base64IfStored,
    );
    written.map_err(io::Error::other)?;
    Ok(out.into_vec())
}

pub(crate) fn local(id: &str, checkpoint: &Checkpoint) -> Vec<u8> {
    let mut out = Vec::new();
    open(&mut out, id, &format!("0-{}", checkpoint.number), &checkpoint.json);
    out.push(b'}');
    out
}

/// Returns the leaves that descend from `rev`, best first. An unknown revision stands for itself.
pub(crate) fn latest(tree: &RevisionsState, rev: RevisionId) -> Vec<RevisionId> {
    let leaves = tree.leaves_from(&rev);
    if leaves.is_empty() { vec![rev] } else { leaves.iter().map(|leaf| leaf.id.clone()).collect() }
}

pub(crate) fn bytes(attachment: &Attachment) -> Result<Bytes, CouchError> {
    let shared = attachment.data.bytes().map(|bytes| Bytes::from_owner(Arc::clone(bytes)));
    shared.ok_or_else(|| CouchError::internal("The stored attachment is damaged"))
}

/// Appends a document without its closing brace.
fn open(out: &mut Vec<u8>, id: &str, rev: &str, body: &JsonText) {
    out.push(b'{');
    member(out, "_id", id);
    member(out, "_rev", rev);
    if let [b'{', members @ .., b'}'] = body.as_str().as_bytes()
        && !members.is_empty()
    {
        out.push(b',');
        out.extend_from_slice(members);
    }
}
