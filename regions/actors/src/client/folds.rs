//! A request with several items has their functions run one after another.
//!
//! So it holds one place in a lane, and no other reader waits for all of its items.

use std::collections::BTreeMap;
use std::time::Duration;

use tokio::time::{Instant, timeout};
use tombolo_replication::request::{Item, ItemValue, WrittenItem};
use tombolo_resolvers::Input;

use crate::error::SubmitError;
use crate::folding::Fold;
use crate::region::Region;
use crate::rendering::Rendering;

/// The time after which a page ends at its next function.
pub(super) const FOLDING_TIME_MAX: Duration = Duration::from_secs(1);

/// The most bytes of values in a page that functions have filled.
pub(super) const FOLDED_BYTES_MAX: usize = 4 << 20;

/// The longest time for which functions delay the response to a write.
const WRITTEN_WAIT_MAX: Duration = Duration::from_secs(5);

/// The folds that a list of items needs, by the items' places.
#[derive(Default)]
pub(super) struct Folds(BTreeMap<usize, Rendering>);

impl Folds {
    pub(super) fn add(&mut self, index: usize, fold: Option<Rendering>) {
        self.0.extend(fold.map(|fold| (index, fold)));
    }

    /// Resolves `items`, and returns the place of the first one that must be left out.
    ///
    /// The first `required` items are left out only beyond `bytes_max`. The others also end a full or slow page.
    pub(super) async fn resolve(
        self,
        region: &Region,
        items: impl Iterator<Item = (usize, &mut Item)>,
        required: usize,
        bytes_max: usize,
    ) -> Result<Option<usize>, SubmitError> {
        if self.0.is_empty() {
            return Ok(None);
        }
        let until = Instant::now() + FOLDING_TIME_MAX;
        let mut bytes = 0;
        for (index, item) in items {
            let is_required = index < required;
            if let Some(fold) = self.0.get(&index) {
                if is_required {
                    region.resolve(item, fold).await?;
                } else if Instant::now() >= until || region.resolve(item, fold).await.is_err() {
                    // The next page begins with this item, and reports the error if it persists.
                    return Ok(Some(index));
                }
            }
            bytes += item.value.as_ref().map_or(0, ItemValue::bytes);
            if index > 0 && bytes > if is_required { bytes_max } else { FOLDED_BYTES_MAX } {
                return Ok(Some(index));
            }
        }
        Ok(None)
    }
}

/// Resolves the values in the response to a write. The write is made, so items that cannot wait keep their siblings.
pub(super) async fn resolve_written(
    region: &Region,
    items: impl Iterator<Item = &mut WrittenItem>,
) {
    let needed: Vec<_> = items.filter_map(|it| Some((needed(region, it)?, &mut it.item))).collect();
    if needed.is_empty() {
        return;
    }
    let resolved = Box::pin(timeout(WRITTEN_WAIT_MAX, async {
        let mut bytes = 0;
        for (fold, item) in needed {
            region.resolve(item, &fold).await?;
            bytes += item.value.as_ref().map_or(0, ItemValue::bytes);
            if bytes > FOLDED_BYTES_MAX {
                break;
            }
        }
        Ok::<_, SubmitError>(())
    }));
    if let Err(error) = resolved.await.unwrap_or(Err(SubmitError::Overloaded)) {
        tracing::debug!(%error, "the response to a write shows siblings");
    }
}

fn needed(region: &Region, written: &WrittenItem) -> Option<Rendering> {
    let item = &written.item;
    let value = written.item.value.as_ref()?;
    let view = region.0.views.load();
    let table = view.catalog().by_id(&item.id.table)?;
    Fold::of_writes(view.catalog(), table, item, || match (view.get(&item.id), value) {
        (Ok(Some(state)), _) if written.has_current_values || *state.context() == item.version => {
            Input::contested(&state)
        }
        // The item has changed again. A write replaces all deletions, so its siblings were its only writes.
        (_, ItemValue::Siblings(values)) => {
            let input = |(value, written): &(_, _)| Input {
                value: Some(Clone::clone(value)),
                written: *written,
            };
            Some(values.iter().map(input).collect())
        }
        _ => None,
    })
    .map(Rendering::Fold)
}
