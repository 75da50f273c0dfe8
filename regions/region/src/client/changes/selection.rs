//! A thousand consumers test each entry with their own filters, and one of those may take a tenth of a second.
//!
//! So a selection first tries an item on the caller's thread, within a few steps. Longer work begins again on a blocking
//! thread, with a permit that only such work needs.

use tokio::task::yield_now;
use tombolo_actors::RequestError;
use tombolo_actors::host::permits::run_blocking;
use tombolo_datatypes::{DataType, Projection, Selector, Steps};
use tombolo_replication::feed::FeedQuery;
use tombolo_replication::request::{CostlyFilter, Item, ItemValue};

use crate::client::ClientContext;
use crate::region::Region;

/// The most steps for all items of one change, which no page can split.
const FEED_CHANGE_STEPS_MAX: usize = 100_000_000;
/// The steps that the caller's thread gives an item beyond a few passes over it. Other tasks run after as many.
const SHORT_STEPS: usize = 10_000;
/// The largest value that is tried on the caller's thread.
const SHORT_BYTES: usize = 256 << 10;

/// One consumer's filter and fields.
#[derive(Clone, Debug)]
pub struct FeedSelection {
    filter: Option<Selector>,
    fields: Option<Projection>,
    /// The owner of its long work.
    owner: String,
    change_steps: usize,
    /// The steps since other tasks last had a turn.
    turn_steps: usize,
}

/// The form in which a consumer gets an item.
#[derive(Debug)]
pub enum Selected {
    /// The consumer gets the whole item.
    Whole,
    /// The consumer gets only the fields that it has asked for.
    Projected(Box<Item>),
    /// The item does not match, so the consumer gets it without its value.
    Unmatched,
}

impl FeedSelection {
    /// Returns `None` if `query` wants all items whole.
    pub fn of(
        FeedQuery { filter, fields, .. }: &FeedQuery,
        client: &ClientContext,
    ) -> Option<Self> {
        if filter.is_none() && fields.is_none() {
            return None;
        }
        Some(Self {
            filter: filter.clone(),
            fields: fields.clone(),
            owner: client.filter_owner(filter.as_ref()).to_owned(),
            change_steps: 0,
            turn_steps: 0,
        })
    }

    /// Renews the budget of a change. Returns the steps that the last one took.
    pub fn end_change(&mut self) -> usize {
        core::mem::take(&mut self.change_steps)
    }

    /// Judges an item. A deleted one stays whole, and so does one whose value the feed leaves out for its size.
    pub async fn select(
        &mut self,
        region: &Region,
        item: &Item,
        data_type: DataType,
    ) -> Result<Selected, RequestError> {
        let bytes = match &item.value {
            None => return Ok(Selected::Whole),
            Some(ItemValue::Json(text, _)) if data_type.is_summary(text) => {
                return Ok(Selected::Whole);
            }
            Some(value) => value.bytes(),
        };
        if self.turn_steps >= SHORT_STEPS {
            self.turn_steps = 0;
            yield_now().await;
        }
        let allowed = Steps::ITEM_MAX.min(FEED_CHANGE_STEPS_MAX.saturating_sub(self.change_steps));
        if bytes <= SHORT_BYTES
            && let Ok((selected, steps)) =
                self.apply(item, data_type, Steps::strict(allowed.min(SHORT_STEPS + bytes / 2)))
        {
            self.change_steps += steps;
            self.turn_steps += steps;
            return Ok(selected);
        }
        let permit = region.0.filter_permits.acquire(&self.owner).await?;
        let selection = self.clone();
        let item = item.clone();
        let steps = Steps::with_item_max(allowed);
        let applied =
            run_blocking(permit, move || selection.apply(&item, data_type, steps)).await?;
        let (selected, steps) = applied.map_err(|mut costly| {
            if allowed < Steps::ITEM_MAX {
                costly.cause.steps_max = FEED_CHANGE_STEPS_MAX;
            }
            costly
        })?;
        self.change_steps += steps;
        Ok(selected)
    }

    /// Returns the item's form, and the steps that it took.
    fn apply(
        &self,
        item: &Item,
        data_type: DataType,
        mut steps: Steps,
    ) -> Result<(Selected, usize), CostlyFilter> {
        if let Some(filter) = &self.filter
            && !item.matches(filter, data_type, &mut steps)?
        {
            return Ok((Selected::Unmatched, steps.spent()));
        }
        let Some(fields) = &self.fields else { return Ok((Selected::Whole, steps.spent())) };
        let mut projected = Box::new(item.clone());
        let read_bytes = projected.project(fields, data_type);
        Ok((Selected::Projected(projected), steps.spent() + read_bytes / size_of::<u64>()))
    }
}
