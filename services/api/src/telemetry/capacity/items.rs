//! A queue whose workers are down grows until it is refused, and an operator must learn which key that is.
//!
//! An item has a limit on its memory, and a collection also on its size. Each limit is a resource, whose use is that of
//! the largest item. Keys are users' text, so they appear only in the report, and never in a metric.

use core::cmp::Reverse;

use tombolo_bodies::capacity::CapacityItemBody;
use tombolo_datatypes::ItemHead;
use tombolo_region::Region;
use tombolo_storage::{LISTED_ITEM_BYTES, LargestItems};

use super::resource::{Fills, Resource};

pub(super) const LARGEST_ITEM: &str = "largest_item";

/// The items that a resource names.
const NAMED_ITEMS: usize = 10;

/// A limit on each item, and the items that are nearest to it.
pub(super) struct ItemResource {
    pub(super) resource: Resource,
    pub(super) items: Vec<CapacityItemBody>,
}

/// Returns the resources for the items of an earlier `sample`, and those that were written since.
pub(super) fn resources(region: &Region, sample: LargestItems) -> [ItemResource; 3] {
    let view = region.data().view();
    let largest = view.update_largest(sample);
    let limits = region.settings().item_limits();
    let rank = |resource: Resource, limit: usize, bytes_of: fn(&ItemHead) -> Option<usize>| {
        let items = largest.iter().filter_map(|(item, head)| {
            Some(CapacityItemBody {
                bytes: bytes_of(head)? as u64,
                table: view.catalog().by_id(&item.table)?.name.to_string(),
                key: item.key.as_str().to_owned(),
            })
        });
        let mut items: Vec<_> = items.collect();
        items.sort_by_key(|item| Reverse(item.bytes));
        items.truncate(NAMED_ITEMS);
        let used = items.first().map_or(0, |item| item.bytes).max(resource.used);
        ItemResource { resource: resource.fills(Fills::WithTime).at(used, limit), items }
    };
    let memory_bytes_max = region.settings().overlay.collections_bytes_max;
    // The gauge falls only at the next collection, so it speaks only for items that are too small for the list.
    let unlisted_bytes = region.metrics().largest_item_bytes.get().min(LISTED_ITEM_BYTES as u64);
    let memory = Resource::bytes(
        LARGEST_ITEM,
        "the memory of the largest item, with its tombstones",
        "Bring back or remove a member that is away, so that tombstones are collected. \
         Otherwise shrink or split the item, or give the region more memory.",
    )
    .set_by("overlay.collections_bytes_max")
    .at(unlisted_bytes, memory_bytes_max);
    let redis = Resource::bytes(
        "largest_redis_collection",
        "the size of the largest Redis collection",
        "Remove elements, or spread them over several keys. For a queue, check its workers.",
    )
    .set_by("items.redis_bytes_max");
    let set = Resource::bytes(
        "largest_set",
        "the size of the largest set",
        "Remove elements, split the set, or raise items.item_bytes_max in every region.",
    )
    .set_by("items.item_bytes_max");
    [
        rank(memory, memory_bytes_max, |head| Some(head.memory_bytes)),
        rank(redis, limits.redis_bytes_max, |head| {
            head.data_type.is_redis().then_some(head.size_bytes)
        }),
        rank(set, limits.item_bytes_max, |head| head.data_type.is_set().then_some(head.size_bytes)),
    ]
}
