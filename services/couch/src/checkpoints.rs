//! A device that changes regions could skip documents, if the new region showed it an outdated checkpoint.
//!
//! A replicator keeps its checkpoint on both sides, and trusts the source's wherever a session's id matches. Say that
//! a device pushes up to 9 to one region, whose checkpoint reaches a second region only up to 5. If the second showed
//! that session, the device would go on after 9 there, and skip four documents.
//!
//! So a stored checkpoint names only sessions that pushed to the replica that wrote it. Any other replica first catches
//! up with that one, or else shows no session. Hiding only the newest session would not do: two tabs push at once, so
//! an older session may have gone on. A pull's checkpoint is shown as it is, because its source is the region.

mod expiry;

use core::time::Duration;
use std::collections::BTreeMap;
use std::sync::LazyLock;

use serde_json::value::{RawValue, to_raw_value};
use tombolo_causality::ReplicaId;
use tombolo_datatypes::{Cell, Checkpoint, Crdt, JsonText, Presence, RevisionsState};
use tombolo_replication::access::Scope;

pub(crate) use self::expiry::Expiry;
use crate::database::CouchDatabase;
use crate::error::CouchError;

/// The longest wait for the region that wrote a checkpoint.
const CHECKPOINT_WAIT_MAX: Duration = Duration::from_secs(2);

const SESSION: &str = "session_id";
const HISTORY: &str = "history";

type JsonMembers<'a> = BTreeMap<String, &'a RawValue>;

/// Returns the start that `key` shares with all local documents of its key prefix, or `None` for a document's key.
pub(crate) fn local_prefix(key: &str) -> Option<&str> {
    static SEPARATOR: LazyLock<String> = LazyLock::new(|| Checkpoint::key("", ""));
    let start = key.find(SEPARATOR.as_str())?;
    key.get(..start + SEPARATOR.len())
}

/// Returns the local document `id` as this region may show it.
pub(crate) async fn read(db: &CouchDatabase, id: &str) -> Result<Option<Checkpoint>, CouchError> {
    let region = db.caller.region();
    let mut tree = db.tree(&db.view().await?, id).await?;
    // This region has all that was pushed to the trusted replica.
    let mut trusted = region.replica();
    if let Some(author) = author(&tree)
        && author.region != region.name()
        && tree.checkpoint().is_some_and(|checkpoint| Push::parse(db, &checkpoint.json).is_some())
        && region.catch_up_with(author, CHECKPOINT_WAIT_MAX, db.caller.user()).await
    {
        trusted = author;
        tree = db.load(Scope::Read, id).await?;
    }
    let Some(checkpoint) = tree.checkpoint() else { return Ok(None) };
    expiry::record_read(db, db.key(id)?, &tree).await;
    if author(&tree) != Some(trusted)
        && let Some(push) = Push::parse(db, &checkpoint.json)
    {
        return Ok(Some(Checkpoint { number: checkpoint.number, json: push.without_sessions()? }));
    }
    Ok(Some(checkpoint.clone()))
}

/// Returns what to store for the local document `json`, which replaces the one in `tree`.
pub(crate) fn to_store(
    db: &CouchDatabase,
    tree: &RevisionsState,
    json: JsonText,
) -> Result<JsonText, CouchError> {
    // The sessions of another replica may still be pushing there.
    if author(tree).is_some_and(|author| author != db.caller.region().replica())
        && let Some(push) = Push::parse(db, &json)
    {
        return push.with_newest_session();
    }
    Ok(json)
}

/// Returns the replica that wrote the local document in `tree`.
fn author(tree: &RevisionsState) -> Option<ReplicaId> {
    let (root, _) = tree.cells();
    Some(root.winning_write(None, Presence::Added)?.written.dot.replica)
}

/// The checkpoint of a push by PouchDB or by CouchDB's replicator.
struct Push<'a> {
    members: JsonMembers<'a>,
    /// An entry for each session, the newest first.
    history: Vec<&'a RawValue>,
}

impl<'a> Push<'a> {
    /// Returns `None` for the checkpoint of a pull, and for an application's own local document.
    fn parse(db: &CouchDatabase, json: &'a JsonText) -> Option<Self> {
        let members: JsonMembers<'a> = serde_json::from_str(json.as_str()).ok()?;
        let sequence = members.get("last_seq").or(members.get("source_last_seq"))?;
        let codec = db.codec();
        let is_pull = serde_json::from_str::<String>(sequence.get())
            .is_ok_and(|sequence| codec.decode_own(&sequence).is_some());
        if is_pull || !members.contains_key(SESSION) {
            return None;
        }
        let history: &'a RawValue = members.get(HISTORY)?;
        Some(Self { history: serde_json::from_str(history.get()).ok()?, members })
    }

    /// Removes the sessions. The sequence stays: it holds for this region, and serves a client that keeps no checkpoint
    /// itself.
    ///
    /// PouchDB rewrites a checkpoint only if that sequence changes. So a device whose documents fit one batch offers
    /// them with each sync, until it has pushed a new change.
    fn without_sessions(mut self) -> Result<JsonText, CouchError> {
        self.members.remove(SESSION);
        self.history.clear();
        self.into_json()
    }

    fn with_newest_session(mut self) -> Result<JsonText, CouchError> {
        self.history.truncate(1);
        self.into_json()
    }

    fn into_json(self) -> Result<JsonText, CouchError> {
        let history = to_raw_value(&self.history).map_err(CouchError::internal)?;
        let mut members: JsonMembers<'_> = self.members;
        members.insert(HISTORY.to_owned(), &history);
        let text = serde_json::to_vec(&members).map_err(CouchError::internal)?;
        JsonText::parse(&text).map_err(CouchError::internal)
    }
}
