//! Editors write shared texts in all regions, while those compact them.
//!
//! Every character is inserted once, so the final string shows which edits it holds. A deletion is conditional on
//! the version that its editor has read, so the model knows its characters.

use core::cell::{Cell, RefCell};
use core::time::Duration;
use std::collections::BTreeSet;
use std::sync::Arc;

use futures_util::future::try_join_all;
use tokio::time::sleep;
use tombolo_causality::{CollectFew as _, VersionVector};
use tombolo_datatypes::{DataType, Operation, TextEdit, TextOperation};
use tombolo_replication::leader::Condition;
use tombolo_replication::request::{Guarantees, ItemWrite, WriteOptions};
use tombolo_replication::{ItemKey, Schema, Strategy};
use tombolo_resolvers::ResolverKind;

use super::{Application, values, write};
use crate::Random;
use crate::clients::short_key;
use crate::coverage::PathKind;
use crate::invariant::{Invariant, Violation};
use crate::network::RegionIndex;
use crate::survey::WorldSurvey;

const PAGES: &str = "pages";
const KEYS: u64 = 2;

/// The text that is also deleted as a whole.
const SCRATCH: u64 = 0;

/// All characters from here on take two UTF-16 code units.
const FIRST_CHARACTER: u32 = 0x1_0000;

/// The characters of all texts, each with its key.
#[derive(Default)]
struct SentCharacters {
    /// Their insertion was acknowledged.
    inserted: BTreeSet<(u64, char)>,
    /// Their deletion was sent.
    doomed: BTreeSet<(u64, char)>,
    /// Their deletion was acknowledged.
    deleted: BTreeSet<(u64, char)>,
}

/// The state that the editors share.
pub(super) struct Editors<'a> {
    application: Application<'a>,
    /// The number of regions that must hold a write.
    w: usize,
    next_character: Cell<u32>,
    model: RefCell<SentCharacters>,
}

impl<'a> Editors<'a> {
    pub(super) fn new(application: Application<'a>, w: usize) -> Self {
        Self { application, w, next_character: FIRST_CHARACTER.into(), model: RefCell::default() }
    }

    pub(super) async fn run_and_check(&self) -> Result<(), Violation> {
        let plan = &self.application.0.plan;
        let mut random = Random::new(plan.seed ^ 0xed17_0125);
        let settings = (Strategy::MultiLeader, Schema::default());
        self.application
            .define(PAGES, (DataType::Text, ResolverKind::Merge), settings, &mut random)
            .await?;
        try_join_all((0..2 * plan.regions).map(|it| self.work(it / 2, random.next_u64()))).await?;
        let survey = self.application.0.wait_until_quiet().await?;
        for key in 0..KEYS {
            self.check_members(key, &survey).await?;
        }
        Ok(())
    }

    async fn work(&self, region: RegionIndex, seed: u64) -> Result<(), Violation> {
        let workload = self.application.0;
        let mut random = Random::new(seed);
        while !workload.is_healed() {
            sleep(Duration::from_millis(1 + random.below(4 * workload.plan.think_ms))).await;
            let key = random.below(KEYS);
            let Some((text, version)) = self.read(region, key).await else { continue };
            let at = random.index(text.len() + 1);
            let condition = Some(Condition::version(version));
            match random.below(12) {
                0 => self.compact(region, key).await?,
                1 if key == SCRATCH => {
                    self.model.borrow_mut().doomed.extend(text.iter().map(|it| (key, *it)));
                    self.send(
                        region,
                        vec![ItemWrite { condition, ..write(PAGES, key, Operation::Delete) }],
                    )
                    .await;
                }
                2..6 if at < text.len() => {
                    self.model.borrow_mut().doomed.insert((key, text[at]));
                    let deletion =
                        ItemWrite { condition, ..patch(key, Some((units(at), 2)), None) };
                    if self.send(region, vec![deletion]).await == [true] {
                        self.model.borrow_mut().deleted.insert((key, text[at]));
                    }
                }
                _ => self.insert(region, key, at, 1 + random.index(3)).await,
            }
        }
        Ok(())
    }

    /// Types `count` new characters in one batch.
    async fn insert(&self, region: RegionIndex, key: u64, at: usize, count: usize) {
        let next = |_| char::from_u32(self.next_character.replace(self.next_character.get() + 1));
        let typed: Vec<_> = (0..count).filter_map(next).collect();
        let writes =
            (at..).zip(&typed).map(|(at, it)| patch(key, None, Some((units(at), it.to_string()))));
        let acknowledged = self.send(region, writes.collect()).await;
        for (character, _) in typed.into_iter().zip(acknowledged).filter(|(_, it)| *it) {
            self.model.borrow_mut().inserted.insert((key, character));
            self.application.0.record_path(PathKind::TextEdited);
        }
    }

    /// Tells for each write whether it is acknowledged. The list is empty if none is.
    async fn send(&self, region: RegionIndex, writes: Vec<ItemWrite>) -> Vec<bool> {
        let timeout = Duration::from_secs(1);
        let guarantees = Guarantees { w: Some(self.w), timeout, ..Guarantees::default() };
        let answer = self.application.call(region, async move |client| {
            client.batch(&writes, &WriteOptions { guarantees, ..WriteOptions::default() }).await
        });
        answer.await.into_iter().flatten().flatten().map(|result| result.is_ok()).collect()
    }

    async fn read(&self, region: RegionIndex, key: u64) -> Option<(Vec<char>, VersionVector)> {
        let answer = self.application.call(region, async move |client| {
            client.get(PAGES, &short_key(&key.to_string()), None, Guarantees::default()).await
        });
        let item = answer.await?.ok()?.item;
        let text = values(&item).iter().filter_map(|it| it.as_str()).flat_map(str::chars).collect();
        Some((text, item.version))
    }

    /// Compacts out of turn, so that compactions meet each other, edits and deletions.
    async fn compact(&self, region: RegionIndex, key: u64) -> Result<(), Violation> {
        let answer = self.application.call_region(region, async move |region| {
            let Some(table) = region.data().view().catalog().by_name(PAGES).map(|it| it.id) else {
                return Ok((false, 0));
            };
            let compacted = region
                .texts()
                .compact(
                    &ItemKey { table, key: short_key(&key.to_string()) },
                    &region.memory().account(),
                )
                .await;
            Ok((matches!(compacted, Ok(true)), region.texts().metrics().failures.get()))
        });
        match answer.await {
            Some(Ok((_, 1..))) => {
                return Err(Invariant::I3.violated("the text engine has failed".to_owned()));
            }
            Some(Ok((true, _))) => self.application.0.record_path(PathKind::TextCompacted),
            _ => {}
        }
        Ok(())
    }

    async fn check_members(&self, key: u64, survey: &WorldSurvey) -> Result<(), Violation> {
        let mut first = None;
        for region in &survey.members {
            let text = loop {
                match self.read(*region, key).await {
                    Some((text, _)) => break text,
                    None => self.application.0.wait_to_retry(PAGES, *region).await?,
                }
            };
            let shown: BTreeSet<_> = text.iter().map(|it| (key, *it)).collect_few();
            if shown.len() < text.len() || text != *first.get_or_insert_with(|| text.clone()) {
                return Err(
                    Invariant::Resolved.violated(format!("text {key} is {text:?} and {first:?}"))
                );
            }
            if survey.has_partial_streams || survey.regions_with_losses >= self.w {
                continue;
            }
            let SentCharacters { inserted, doomed, deleted } = &*self.model.borrow();
            if let Some((_, lost)) =
                inserted.difference(doomed).find(|it| it.0 == key && !shown.contains(it))
            {
                return Err(Invariant::I1.violated(format!("text {key} lacks {lost:?}")));
            }
            if let Some((_, back)) = shown.intersection(deleted).next() {
                return Err(Invariant::I1.violated(format!("text {key} has the deleted {back:?}")));
            }
            self.application.0.record_path(PathKind::TextsCompared);
        }
        Ok(())
    }
}

fn patch(key: u64, delete: Option<(u32, u32)>, insert: Option<(u32, String)>) -> ItemWrite {
    write(
        PAGES,
        key,
        Operation::Text(TextOperation::Edit(Arc::new(TextEdit::Patch { delete, insert }))),
    )
}

fn units(characters: usize) -> u32 {
    u32::try_from(2 * characters).unwrap_or(u32::MAX)
}
