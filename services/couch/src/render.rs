//! A revision is rendered as its stored body with CouchDB's special members around it.

use std::io;
use std::sync::Arc;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use percent_encoding::{AsciiSet, CONTROLS, utf8_percent_encode};
use serde_json::json;
use tombolo_datatypes::{
    Attachment, Checkpoint, JsonText, RevisionBody, RevisionId, RevisionsState,
};

use crate::error::CouchError;
use crate::multipart::Writer;
use crate::query::Query;
use crate::reply::{JSON, member, name};

/// The characters that a quoted file name cannot hold.
const UNQUOTABLE: &AsciiSet = &CONTROLS.add(b'"').add(b'\\');

/// The special members that a client asks for.
#[derive(Clone, Debug, Default)]
#[expect(clippy::struct_excessive_bools, reason = "each is a parameter of CouchDB")]
pub(crate) struct Options {
    pub(crate) revs: bool,
    pub(crate) revs_info: bool,
    pub(crate) conflicts: bool,
    pub(crate) deleted_conflicts: bool,
    /// If set, attachments come with their bytes, unless the client has them from one of these revisions.
    pub(crate) attachments_since: Option<Vec<RevisionId>>,
}

impl Options {
    pub(crate) fn of(query: &Query) -> Result<Self, CouchError> {
        let meta = query.flag("meta")?;
        Ok(Self {
            revs: query.flag("revs")?,
            revs_info: query.flag_or("revs_info", meta)?,
            conflicts: query.flag_or("conflicts", meta)?,
            deleted_conflicts: query.flag_or("deleted_conflicts", meta)?,
            attachments_since: query
                .revisions("atts_since")?
                .or(query.flag("attachments")?.then(Vec::new)),
        })
    }
}

/// A revision whose body is stored.
pub(crate) struct Document<'a> {
    id: &'a str,
    tree: &'a RevisionsState,
    pub(crate) rev: &'a RevisionId,
    pub(crate) body: &'a RevisionBody,
}

/// The place of the attachments' bytes.
#[derive(Clone, Copy)]
enum Carrier {
    Base64,
    Parts,
    /// Base64 for the bytes that the body holds, and stubs for the others.
    Held,
}

impl<'a> Document<'a> {
    /// Finds `rev`, or else the winner unless it is deleted.
    pub(crate) fn find(
        id: &'a str,
        tree: &'a RevisionsState,
        rev: Option<&'a RevisionId>,
    ) -> Result<Self, CouchError> {
        let (rev, body) = match (rev, tree.winner()) {
            (Some(rev), _) => (rev, tree.body(rev).ok_or_else(CouchError::missing)?),
            (None, Some(leaf)) if leaf.body.is_deleted => {
                return Err(CouchError::not_found("deleted"));
            }
            (None, Some(leaf)) => (&leaf.id, &leaf.body),
            (None, None) => return Err(CouchError::missing()),
        };
        Ok(Self { id, tree, rev, body })
    }

    pub(crate) fn json(&self, out: &mut Vec<u8>, options: &Options) -> Result<(), CouchError> {
        self.write(out, options, Carrier::Base64)
    }

    /// Returns a content type and a body: `multipart/related` if the bytes of an attachment are due, or else JSON.
    pub(crate) fn related(&self, options: &Options) -> Result<(String, Vec<u8>), CouchError> {
        let mut json = Vec::new();
        self.write(&mut json, options, Carrier::Parts)?;
        let known = self.known_generation(options);
        let mut due = self.body.attachments.iter().filter(|(_, it)| it.revpos > known).peekable();
        if due.peek().is_none() {
            return Ok((JSON.to_owned(), json));
        }
        let writer = Writer::new();
        let mut out = Vec::new();
        writer.part(&mut out, &[("Content-Type", JSON)], &json);
        for (name, attachment) in due {
            let disposition =
                format!("attachment; filename=\"{}\"", utf8_percent_encode(name, UNQUOTABLE));
            let headers = [
                ("Content-Disposition", &*disposition),
                ("Content-Type", &attachment.content_type),
            ];
            writer.part(&mut out, &headers, bytes(attachment)?);
        }
        writer.finish(&mut out);
        Ok((format!("multipart/related; boundary=\"{}\"", writer.boundary()), out))
    }

    fn write(
        &self,
        out: &mut Vec<u8>,
        options: &Options,
        carrier: Carrier,
    ) -> Result<(), CouchError> {
        open(out, self.id, &self.rev.to_string(), &self.body.json);
        if self.body.is_deleted {
            member(out, "_deleted", &true);
        }
        self.history(out, options);
        for (is_wanted, name, is_deleted) in [
            (options.conflicts, "_conflicts", false),
            (options.deleted_conflicts, "_deleted_conflicts", true),
        ] {
            if is_wanted {
                let others = self
                    .tree
                    .leaves()
                    .filter(|it| it.id != *self.rev && it.body.is_deleted == is_deleted);
                let revs: Vec<_> = others.map(|it| it.id.to_string()).collect();
                if !revs.is_empty() {
                    member(out, name, &revs);
                }
            }
        }
        if !self.body.attachments.is_empty() {
            name(out, "_attachments");
            self.attachments(out, self.known_generation(options), carrier)?;
        }
        out.push(b'}');
        Ok(())
    }

    fn history(&self, out: &mut Vec<u8>, options: &Options) {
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
                ancestry.iter().map(|it| json!({"rev": it.to_string(), "status": status(it)}));
            member(out, "_revs_info", &rows.collect::<Vec<_>>());
        }
    }

    fn attachments(
        &self,
        out: &mut Vec<u8>,
        known: u64,
        carrier: Carrier,
    ) -> Result<(), CouchError> {
        out.push(b'{');
        for (file, attachment) in &self.body.attachments {
            name(out, file);
            out.push(b'{');
            member(out, "content_type", &attachment.content_type);
            member(out, "revpos", &attachment.revpos);
            member(out, "digest", &attachment.digest);
            let is_due = match carrier {
                Carrier::Base64 | Carrier::Parts => attachment.revpos > known,
                Carrier::Held => attachment.data.bytes().is_some(),
            };
            match (is_due, carrier) {
                (true, Carrier::Base64 | Carrier::Held) => {
                    member(out, "data", &STANDARD.encode(bytes(attachment)?));
                }
                (is_due, _) => {
                    member(out, "length", &attachment.data.length());
                    member(out, if is_due { "follows" } else { "stub" }, &true);
                }
            }
            out.push(b'}');
        }
        out.push(b'}');
        Ok(())
    }

    /// Returns the generation up to which attachments are stubs.
    fn known_generation(&self, options: &Options) -> u64 {
        let Some(known) = &options.attachments_since else { return u64::MAX };
        let ancestry = self.tree.ancestry(self.rev);
        let shared =
            known.iter().filter(|rev| ancestry.binary_search_by(|it| (*rev).cmp(it)).is_ok());
        shared.map(RevisionId::generation).max().unwrap_or(0)
    }
}

/// Appends the winning revision, even if it is deleted.
pub(crate) fn winner(
    out: &mut Vec<u8>,
    id: &str,
    tree: &RevisionsState,
    options: &Options,
) -> Result<(), CouchError> {
    Document::find(id, tree, tree.winner().map(|it| &it.id))?.json(out, options)
}

/// Renders a revision as a replicator sends it: with its ancestry in `tree`, and the attachments that `body` holds.
pub fn replicated_revision(
    id: &str,
    tree: &RevisionsState,
    rev: &RevisionId,
    body: &RevisionBody,
) -> io::Result<Vec<u8>> {
    let mut out = Vec::new();
    let options = Options { revs: true, ..Options::default() };
    let written = Document { id, tree, rev, body }.write(&mut out, &options, Carrier::Held);
    written.map_err(io::Error::other)?;
    Ok(out)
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
    if leaves.is_empty() { vec![rev] } else { leaves.iter().map(|it| it.id.clone()).collect() }
}

pub(crate) fn bytes(attachment: &Attachment) -> Result<&Arc<[u8]>, CouchError> {
    attachment.data.bytes().ok_or_else(|| CouchError::internal("The stored attachment is damaged"))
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
