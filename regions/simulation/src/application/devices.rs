//! Devices edit notes online and offline, and push their revisions to any region.
//!
//! ```text
//! pull ─▶ edit a leaf, or push a branch of it elsewhere ─▶ regions agree ─▶ their leaves are those of the model
//! ```
//!
//! The model is a plain map of every revision that was sent. It shares no logic with the data type.

use core::cell::RefCell;
use core::iter::successors;
use core::time::Duration;
use std::collections::{BTreeMap, BTreeSet};

use futures_util::future::try_join_all;
use tokio::time::sleep;
use tombolo_causality::CollectFew as _;
use tombolo_datatypes::{
    Attachment, Blob, DataType, DraftAttachment, Leaf, Revise, RevisionDraft, RevisionError,
    RevisionId, RevisionsState,
};
use tombolo_replication::request::{Guarantees, WriteOptions};
use tombolo_replication::{Schema, Strategy};
use tombolo_resolvers::ResolverKind;

use super::{Application, json, write};
use crate::Random;
use crate::clients::short_key;
use crate::coverage::PathKind;
use crate::invariant::{Invariant, Violation};
use crate::network::RegionIndex;
use crate::survey::WorldSurvey;

const NOTES: &str = "notes";
const KEYS: u64 = 8;
const PHOTO: &str = "photo";

/// The content of a revision.
#[derive(Clone, Debug, PartialEq, Eq)]
struct RevisionContent {
    is_deleted: bool,
    json: String,
    photo: Option<Vec<u8>>,
}

/// All revisions of one note that devices have sent.
#[derive(Default)]
struct SentRevisions {
    /// Each revision's parent and content.
    sent: BTreeMap<RevisionId, (Option<RevisionId>, RevisionContent)>,
    acknowledged: BTreeSet<RevisionId>,
}

/// The state that the devices share.
pub(super) struct Devices<'a> {
    application: Application<'a>,
    /// The number of regions that must hold a write.
    w: usize,
    models: BTreeMap<u64, RefCell<SentRevisions>>,
}

impl<'a> Devices<'a> {
    pub(super) fn new(application: Application<'a>, w: usize) -> Self {
        let models = (0..KEYS).map(|key| (key, RefCell::default())).collect_few();
        Self { application, w, models }
    }

    pub(super) async fn run_and_check(&self) -> Result<(), Violation> {
        let plan = &self.application.0.plan;
        let mut random = Random::new(plan.seed ^ 0xde71_ce55);
        let kind = (DataType::Revisions, ResolverKind::Merge);
        let settings = (Strategy::MultiLeader, Schema::default());
        self.application.define(NOTES, kind, settings, &mut random).await?;
        let devices = (0..2 * plan.regions).map(|it| self.work(it / 2, random.next_u64()));
        let refused = |error| Invariant::I3.violated(format!("a sound edit is refused: {error}"));
        try_join_all(devices).await.map_err(refused)?;
        let survey = self.application.0.wait_until_quiet().await?;
        for key in 0..KEYS {
            self.check_members(key, &survey).await?;
        }
        Ok(())
    }

    async fn work(&self, region: RegionIndex, seed: u64) -> Result<(), RevisionError> {
        let workload = self.application.0;
        let mut random = Random::new(seed);
        while !workload.is_healed() {
            let key = random.below(KEYS);
            let pulled = self.pull(region, key).await;
            sleep(Duration::from_millis(1 + random.below(3 * workload.plan.think_ms))).await;
            let Some(tree) = pulled else { continue };
            let model = &self.models[&key];
            let (to, (id, revise)) = if random.one_in(4) {
                let branch = model.borrow_mut().branch(&tree, &mut random)?;
                (random.index(workload.plan.regions), branch)
            } else {
                (region, model.borrow_mut().edit(&tree, &mut random)?)
            };
            if self.push(to, key, revise).await {
                model.borrow_mut().acknowledged.insert(id);
                workload.record_path(PathKind::RevisionStored);
            }
            // This releases photos that other regions may still pass on by a stub.
            if random.one_in(2) {
                self.push(to, key, Revise::Compact).await;
            }
        }
        Ok(())
    }

    async fn pull(&self, region: RegionIndex, key: u64) -> Option<RevisionsState> {
        let answer = self.application.call(region, async move |client| {
            let view = client.view(Some(NOTES), None, Guarantees::default()).await?;
            let Some(table) = view.catalog().by_name(NOTES) else { return Ok(None) };
            let state = view.get(table, &short_key(&key.to_string()))?;
            Ok(Some(state.and_then(|state| state.revisions().cloned()).unwrap_or_default()))
        });
        answer.await?.ok()?
    }

    /// Returns true if the write is acknowledged.
    async fn push(&self, region: RegionIndex, key: u64, revise: Revise) -> bool {
        let writes = [write(NOTES, key, revise.into())];
        let timeout = Duration::from_secs(1);
        let guarantees = Guarantees { w: Some(self.w), timeout, ..Guarantees::default() };
        let answer = self.application.call(region, async move |client| {
            let options = WriteOptions { guarantees, ..WriteOptions::default() };
            client.write(&writes, &options).await.map(drop)
        });
        answer.await == Some(Ok(()))
    }

    async fn check_members(&self, key: u64, survey: &WorldSurvey) -> Result<(), Violation> {
        let mut first = None;
        for region in &survey.members {
            let tree = loop {
                match self.pull(*region, key).await {
                    Some(tree) => break tree,
                    None => self.application.0.wait_to_retry(NOTES, *region).await?,
                }
            };
            let shown: Vec<_> =
                tree.leaves().map(|it| (it.id.clone(), RevisionContent::of(it))).collect();
            let differs =
                |other: &[_]| format!("note {key} has the leaves {shown:?}, not {other:?}");
            let first = first.get_or_insert_with(|| shown.clone());
            if shown != *first {
                return Err(Invariant::Resolved.violated(differs(first)));
            }
            if survey.has_partial_streams {
                continue;
            }
            let model = self.models[&key].borrow();
            let expected = model.leaves(|id| tree.contains(id));
            if shown != expected {
                return Err(Invariant::I3.violated(differs(&expected)));
            }
            let lost = model.acknowledged.iter().find(|id| !tree.contains(id));
            if let Some(lost) = lost.filter(|_| survey.regions_with_losses < self.w) {
                return Err(Invariant::I1.violated(format!("note {key} lacks {lost}")));
            }
            if shown.len() > 1 {
                self.application.0.record_path(PathKind::BranchesCompared);
            }
        }
        Ok(())
    }
}

impl SentRevisions {
    /// Deletes a losing leaf, or edits the winner. Two devices often make the same edit.
    fn edit(
        &mut self,
        tree: &RevisionsState,
        random: &mut Random,
    ) -> Result<(RevisionId, Revise), RevisionError> {
        let loser = tree.conflicts().next().filter(|_| random.one_in(2));
        let parent = loser.or(tree.winner()).map(|leaf| leaf.id.clone());
        let content = self.draw(parent.as_ref(), loser.is_some() || random.one_in(10), random);
        let (id, revise) = tree.edit(parent.as_ref(), content.draft())?;
        self.sent.insert(id.clone(), (parent, content));
        Ok((id, revise))
    }

    /// Edits the winner offline, once or several times. Only the last body is pushed.
    fn branch(
        &mut self,
        tree: &RevisionsState,
        random: &mut Random,
    ) -> Result<(RevisionId, Revise), RevisionError> {
        let mut parent = tree.winner().map(|leaf| leaf.id.clone());
        loop {
            let generation = parent.as_ref().map_or(0, RevisionId::generation) + 1;
            let id = RevisionId::new(generation, &format!("{:x}", random.next_u64()))?;
            let content = self.draw(parent.as_ref(), false, random);
            self.sent.insert(id.clone(), (parent.replace(id.clone()), content.clone()));
            if random.one_in(2) {
                let path = successors(parent, |id| self.sent.get(id)?.0.clone()).collect();
                return Ok((id, Revise::Merge(vec![tree.replicated(path, content.draft())?])));
            }
        }
    }

    /// Draws content that keeps, replaces or drops its parent's photo.
    fn draw(
        &self,
        parent: Option<&RevisionId>,
        is_deleted: bool,
        random: &mut Random,
    ) -> RevisionContent {
        let photo = match random.below(4) {
            0 if !is_deleted => Some(random.bytes(8)),
            1 | 2 if !is_deleted => parent.and_then(|id| self.sent.get(id)?.1.photo.clone()),
            _ => None,
        };
        RevisionContent { is_deleted, json: format!(r#"{{"n":{}}}"#, random.below(2)), photo }
    }

    /// Returns the stored revisions without a stored child, the winner first.
    fn leaves(
        &self,
        is_stored: impl Fn(&RevisionId) -> bool,
    ) -> Vec<(RevisionId, RevisionContent)> {
        let stored = || self.sent.iter().filter(|(id, _)| is_stored(id));
        let parents: BTreeSet<&RevisionId> =
            stored().filter_map(|(_, (parent, _))| parent.as_ref()).collect_few();
        let mut leaves: Vec<_> = stored().filter(|(id, _)| !parents.contains(id)).collect();
        leaves.sort_by_key(|(id, (_, content))| (!content.is_deleted, id.generation(), id.hash()));
        leaves.into_iter().rev().map(|(id, (_, content))| (id.clone(), content.clone())).collect()
    }
}

impl RevisionContent {
    fn of(Leaf { body, .. }: &Leaf) -> Self {
        let photo = body.attachments.get(PHOTO).and_then(|it| Some(it.data.bytes()?.to_vec()));
        Self { is_deleted: body.is_deleted, json: body.json.as_str().to_owned(), photo }
    }

    fn draft(&self) -> RevisionDraft {
        let photos = self.photo.iter().map(|bytes| {
            let (content_type, digest) = Default::default();
            let photo = Attachment { content_type, digest, revpos: 0, data: Blob::new(&**bytes) };
            (PHOTO.to_owned(), DraftAttachment::Inline(photo))
        });
        let is_deleted = self.is_deleted;
        let attachments = photos.collect_few();
        RevisionDraft { is_deleted, json: json(&self.json), attachments }
    }
}
