//! One page may cost microseconds, and another a tenth of a second. The cheap ones must not wait behind the others.
//!
//! So a page begins with a small budget. If that runs out, the page pauses, and goes on where long work belongs.
//! All its work counts in the steps of a selector.

use tombolo_datatypes::Steps;

/// The most steps of a page with a filter, fields or a count. Its last row may pass them.
const PAGE_STEPS_MAX: usize = 16_000_000;
/// The steps that a page with a filter, fields or a count gets before it needs a permit for filters.
const BRIEF_STEPS: usize = 1_000_000;
/// The steps that a plain page gets on the worker.
const WORKER_STEPS: usize = 64 << 10;

/// The cost of reaching a row.
const ROW_STEPS: usize = 64;
/// The part of a stored row that one step skims.
const SKIMMED_BYTES: usize = 16;
/// The part of an item's memory that one step decodes and renders.
const DECODED_BYTES: usize = 4;

/// The place where a page is being read.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum ScanStage {
    /// The worker tries a short, plain page, which saves two changes of thread.
    Worker,
    /// A blocking thread tries a query, under an ordinary permit.
    Brief,
    /// A blocking thread finishes the page.
    Last,
}

pub(super) struct PageBudget {
    pub(super) stage: ScanStage,
    pub(super) steps: Steps,
    /// The steps after which the page pauses.
    allowance: usize,
}

impl PageBudget {
    pub(super) fn new(stage: ScanStage) -> Self {
        let allowance = match stage {
            ScanStage::Worker => WORKER_STEPS,
            ScanStage::Brief => BRIEF_STEPS,
            ScanStage::Last => usize::MAX,
        };
        let steps =
            if stage == ScanStage::Last { Steps::default() } else { Steps::strict(allowance) };
        Self { stage, steps, allowance }
    }

    /// Pays for skimming a row. Returns false if the page must pause first.
    pub(super) fn try_skim(&mut self, row_bytes: usize) -> bool {
        self.steps.add(ROW_STEPS + row_bytes / SKIMMED_BYTES);
        self.steps.spent() < self.allowance
    }

    /// Pays for decoding an item. Returns false if the page must pause first.
    pub(super) fn try_decode(&mut self, memory_bytes: usize) -> bool {
        self.add_decoded(memory_bytes);
        self.steps.spent() < self.allowance
    }

    pub(super) fn add_decoded(&mut self, bytes: usize) {
        self.steps.add(ROW_STEPS + bytes / DECODED_BYTES);
    }

    /// True if a query must end its page.
    pub(super) fn is_spent(&self) -> bool {
        self.steps.spent() >= PAGE_STEPS_MAX
    }
}
