//! Received parts wait here for the leader.
//!
//! A merge takes several syncs, whatever its size. With one merge for each part, a disk that syncs in 5 ms would
//! limit a copy to 70,000 items a second. So consecutive parts are merged as one.

use std::collections::VecDeque;

use super::PartContent;
use crate::reconciler::Span;

/// The most parts that wait.
const WAITING_PARTS_MAX: usize = 8;

/// The memory of waiting items at which no further part is read.
const WAITING_BYTES_MAX: usize = 4 << 20;

#[derive(Debug)]
struct ReceivedPart {
    content: PartContent,
    span: Option<Span>,
    /// The number of parts that it combines.
    parts: usize,
    bytes: usize,
}

/// The parts that wait for their merge, in order.
#[derive(Debug, Default)]
pub(super) struct ReceivedParts(VecDeque<ReceivedPart>);

impl PartContent {
    /// Returns the memory of its items.
    pub fn item_bytes(&self) -> usize {
        let Self::Items { items, .. } = self else { return 0 };
        items.iter().map(|(key, state)| key.as_str().len() + state.footprint().bytes).sum()
    }
}

impl ReceivedParts {
    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn has_room(&self) -> bool {
        let parts: usize = self.0.iter().map(|part| part.parts).sum();
        let bytes: usize = self.0.iter().map(|part| part.bytes).sum();
        parts < WAITING_PARTS_MAX && bytes < WAITING_BYTES_MAX
    }

    /// Adds the next part. `span` is the key range that its items cover.
    pub(super) fn push(&mut self, content: PartContent, span: Option<Span>) {
        let bytes = content.item_bytes();
        let mut next = ReceivedPart { content, span, parts: 1, bytes };
        if !self.0.back_mut().is_some_and(|last| last.try_append(&mut next)) {
            self.0.push_back(next);
        }
    }

    /// Removes the content of the next merge.
    pub(super) fn pop(&mut self) -> Option<(PartContent, Option<Span>)> {
        self.0.pop_front().map(|part| (part.content, part.span))
    }
}

impl ReceivedPart {
    /// Takes over the content of `next` if it continues this part. Returns false otherwise.
    fn try_append(&mut self, next: &mut Self) -> bool {
        match (&mut self.content, &mut next.content) {
            (
                PartContent::Items { table, horizon, items },
                PartContent::Items { table: next_table, horizon: next_horizon, items: more },
            ) if table == next_table && horizon == next_horizon => items.append(more),
            (PartContent::Requests(records), PartContent::Requests(more)) => records.append(more),
            _ => return false,
        }
        if let (Some(span), Some(next)) = (&mut self.span, next.span.take()) {
            span.to = next.to;
        }
        self.parts += next.parts;
        self.bytes += next.bytes;
        true
    }
}
