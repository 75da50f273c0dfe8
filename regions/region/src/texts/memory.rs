//! A text of a million keystrokes is stored in 7 MB, and takes 300 MB in the engine.
//!
//! So a text is measured and its memory reserved before it is loaded. A caller releases its lock while it waits,
//! because those behind it may hold the memory. A text that exceeds the region's whole bound is never loaded.
//!
//! Scans and feeds show `null` for such a text. An error would stop their readers at that item for ever, and an entry
//! without a value would look like a deletion.

use tombolo_actors::SubmitError;
use tombolo_datatypes::ItemState;
use tombolo_memory::{Meter, SMALL_BYTES};

use super::Texts;

impl Texts {
    /// Estimates the memory of a loaded text. A short one counts as nothing, and one beyond the bound fails.
    pub(crate) async fn measure(&self, state: &ItemState) -> Result<usize, SubmitError> {
        let long = state.text().filter(|text| text.updates.bytes() > SMALL_BYTES);
        let Some(text) = long.cloned() else { return Ok(0) };
        let bytes =
            self.run(text.updates.bytes(), move |engine| Ok(engine.memory_bytes(&text))).await?;
        check_bound(bytes, self.actors.settings().memory_bytes_max())?;
        Ok(bytes)
    }

    /// Reserves the memory to load `state`, without waiting. Call it within [`Meter::retry`].
    pub(crate) async fn reserve_load(
        &self,
        state: &ItemState,
        meter: &Meter,
    ) -> Result<(), SubmitError> {
        // A text grows little during one wait, so a second attempt does not measure it again.
        if meter.bytes() == 0 {
            meter.fit(self.measure(state).await?)?;
        }
        Ok(())
    }
}

/// Fails if a document of this size would exhaust the region's memory even alone.
pub(super) fn check_bound(bytes: usize, bound: Option<u64>) -> Result<(), SubmitError> {
    if bound.is_some_and(|bound| bytes as u64 > bound) {
        return Err(SubmitError::TextExceedsMemory { bytes });
    }
    Ok(())
}
