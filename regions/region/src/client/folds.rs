//! Some items get their value only after they are read, and a page may hold a thousand that each run a function.
//!
//! A request renders its items one after another. So it takes only one place in the queue of a function, and no other
//! reader waits for all of its items.

use std::collections::BTreeMap;
use std::time::Duration;

use tokio::time::{Instant, timeout};
use tombolo_actors::SubmitError;
use tombolo_replication::request::{Item, ItemValue, WrittenItem};
use tombolo_resolvers::Input;

use super::{Client, ClientContext};
use crate::folding::Fold;
use crate::region::Region;
use crate::rendering::Rendering;

/// The time after which a page ends at its next function.
pub(super) const FOLDING_TIME_MAX: Duration = Duration::from_secs(1);

/// The most bytes of values in a page that functions have filled.
pub(super) const FOLDED_BYTES_MAX: usize = 4 << 20;

/// The longest time for which functions delay the response to a write.
const WRITTEN_WAIT_MAX: Duration = Duration::from_secs(5);

/// The required items of a read that names its keys. Unlike a page, it fails if one has no value to show.
pub(super) const ALL_ITEMS: usize = usize::MAX;

/// The renderings that a list of items needs, by the items' places.
#[derive(Default)]
pub(super) struct Renderings(BTreeMap<usize, Rendering>);

impl Renderings {
    pub(super) fn add(&mut self, index: usize, rendering: Option<Rendering>) {
        if let Some(rendering) = rendering {
            self.0.insert(index, rendering);
        }
    }

    /// Resolves `items`, and returns the place of the first one that must be left out.
    ///
    /// The first `required` items are left out only beyond `bytes_max`. The others also end a full or slow page.
    pub(super) async fn resolve(
        self,
        client: &mut Client<'_>,
        items: impl Iterator<Item = (usize, &mut Item)>,
        required: usize,
        bytes_max: usize,
    ) -> Result<Option<usize>, SubmitError> {
        if self.0.is_empty() {
            return Ok(None);
        }
        let region = client.region;
        let meter = client.meter();
        let account = &meter.account();
        let until = Instant::now() + FOLDING_TIME_MAX;
        let mut bytes = 0;
        for (index, item) in items {
            let is_required = index < required;
            if let Some(rendering) = self.0.get(&index) {
                if required == ALL_ITEMS {
                    region.resolvers().resolve(item, rendering, account).await?;
                } else if is_required {
                    region.resolvers().resolve_listed(item, rendering, account).await?;
                } else if Instant::now() >= until
                    || region.resolvers().resolve_listed(item, rendering, account).await.is_err()
                {
                    // The next page begins with this item, and reports the error if it persists.
                    return Ok(Some(index));
                }
                meter.add(item.value.as_ref().map_or(0, ItemValue::bytes))?;
            }
            bytes += item.value.as_ref().map_or(0, ItemValue::bytes);
            let limit = if is_required { bytes_max } else { FOLDED_BYTES_MAX };
            if index > 0 && bytes > limit {
                return Ok(Some(index));
            }
        }
        Ok(None)
    }
}

/// Resolves the values in the response to a write. The write is made, so items that cannot wait keep their siblings.
pub(super) async fn resolve_written(
    region: &Region,
    context: &mut ClientContext,
    items: impl Iterator<Item = &mut WrittenItem>,
) {
    let mut needed = Vec::new();
    for written in items {
        if let Some(rendering) = rendering_of(region, written) {
            needed.push((rendering, &mut written.item));
        }
    }
    if needed.is_empty() {
        return;
    }
    let account = context.account(region.memory());
    let resolved = Box::pin(timeout(WRITTEN_WAIT_MAX, async {
        let mut bytes = 0;
        for (rendering, item) in needed {
            region.resolvers().resolve(item, &rendering, &account).await?;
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

/// Returns the run of a function that a written item needs, if it has concurrent writes.
fn rendering_of(region: &Region, written: &WrittenItem) -> Option<Rendering> {
    let item = &written.item;
    let value = written.item.value.as_ref()?;
    let view = region.data().borrow_view();
    let table = view.catalog().by_id(&item.id.table)?;
    let inputs = || {
        if let Ok(Some(state)) = view.get(&item.id)
            && (written.has_current_values || *state.context() == item.version)
        {
            return Input::contested(&state);
        }
        // The item has changed again. A write replaces all deletions, so its siblings were its only writes.
        let ItemValue::Siblings(siblings) = value else { return None };
        let inputs = siblings
            .iter()
            .map(|(value, written)| Input { value: Some(value.clone()), written: *written });
        Some(inputs.collect())
    };
    Fold::of_writes(view.catalog(), table, item, inputs).map(Rendering::Fold)
}
