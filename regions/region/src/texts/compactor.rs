//! The compactor looks at each changed text, and compacts it when it is due.
//!
//! It sweeps over all texts after a start, after a state transfer, and if too many have changed.

use std::collections::BTreeMap;
use std::sync::Weak;
use std::time::Duration;

use tokio::task::yield_now;
use tokio::time::{Instant, sleep};
use tombolo_actors::{Impairment, RequestError};
use tombolo_datatypes::DataType;
use tombolo_replication::request::ErrorCode;
use tombolo_replication::{ItemKey, text_compaction};

use super::Texts;
use super::status::WAITING_TEXTS_MAX;
use crate::sweep::TableSweep;

/// The time between two looks at the changed texts, and for the compactions after one look.
const INTERVAL: Duration = Duration::from_millis(200);

/// The time for which a text rests after a failure.
const RETRY: Duration = Duration::from_secs(30);

#[derive(Debug, Default)]
pub(super) struct TextCompactor {
    waiting: BTreeMap<ItemKey, CompactionPlan>,
    sweep: TableSweep,
}

#[derive(Debug)]
struct CompactionPlan {
    due: Instant,
    /// True if changes do not move the time.
    is_retry: bool,
}

impl TextCompactor {
    pub(super) async fn run(mut self, texts: Weak<Texts>) {
        self.sweep.is_due = true;
        loop {
            sleep(INTERVAL).await;
            let Some(texts) = texts.upgrade() else { return };
            if texts.actors.health().is_catching_up() || !texts.actors.cluster().is_member() {
                self.sweep.is_due = true;
            } else {
                self.plan_all(&texts).await;
                self.compact_due(&texts).await;
            }
        }
    }

    async fn plan_all(&mut self, texts: &Texts) {
        let mut items = texts.status.take_changed();
        self.sweep.is_due |= items.len() == WAITING_TEXTS_MAX;
        match self.sweep.next_page(&texts.actors.data().view(), DataType::is_text) {
            Ok(page) => items.extend(page.into_iter().filter(|it| !self.waiting.contains_key(it))),
            Err(error) => report(texts, None, &error.into()),
        }
        for item in items {
            if let Err(error) = self.plan(texts, &item) {
                report(texts, Some(&item), &error);
            }
            yield_now().await;
        }
    }

    fn plan(&mut self, texts: &Texts, item: &ItemKey) -> Result<(), RequestError> {
        if self.waiting.get(item).is_some_and(|plan| plan.is_retry) {
            return Ok(());
        }
        self.waiting.remove(item);
        let state = texts.actors.data().view().get(item)?;
        let bytes_max = texts.actors.settings().items.item_bytes_max;
        match state
            .and_then(|it| text_compaction::delay(it.text()?, texts.actors.name(), bytes_max))
        {
            Some(delay) if self.waiting.len() < WAITING_TEXTS_MAX => {
                self.waiting.insert(
                    item.clone(),
                    CompactionPlan { due: Instant::now() + delay, is_retry: false },
                );
            }
            delay => self.sweep.is_due |= delay.is_some(),
        }
        Ok(())
    }

    async fn compact_due(&mut self, texts: &Texts) {
        let now = Instant::now();
        let due = self.waiting.iter().filter(|(_, plan)| plan.due <= now);
        let mut due: Vec<_> = due.map(|(item, plan)| (plan.due, item.clone())).collect();
        due.sort_unstable();
        for (_, item) in due.into_iter().take_while(|_| now.elapsed() < INTERVAL) {
            self.waiting.remove(&item);
            let Err(error) = texts.compact(&item, &texts.actors.memory().account()).await else {
                continue;
            };
            let failure = error.failure();
            // A deletion or another compaction has come first.
            if matches!(failure.code, ErrorCode::NoSuchItem | ErrorCode::NoSuchTable) {
                continue;
            }
            report(texts, Some(&item), &error);
            self.waiting
                .insert(item, CompactionPlan { due: Instant::now() + RETRY, is_retry: true });
        }
    }
}

fn report(texts: &Texts, item: Option<&ItemKey>, error: &RequestError) {
    // A stop closes the state before it ends this task.
    if texts.actors.health().impairment() != Some(Impairment::Stopping) {
        let view = texts.actors.data().view();
        let table = item.and_then(|it| view.catalog().by_id(&it.table)).map(|it| it.name.as_str());
        tracing::warn!(%error, table, "cannot compact a text; its updates are kept");
    }
}
