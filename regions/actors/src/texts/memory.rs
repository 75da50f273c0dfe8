//! A text of a million keystrokes is stored in 7 MB, and takes 300 MB in the engine.
//!
//! So a text is measured and its memory reserved before it is loaded. A caller gives up its turn while it waits,
//! because those behind it may hold the memory. A text that exceeds the region's whole bound is never loaded.

use tombolo_datatypes::ItemState;
use tombolo_memory::{Account, Purpose, Reservation, SMALL_BYTES};

use super::Texts;
use crate::error::SubmitError;

/// The memory in which one call loads a text.
#[derive(Debug)]
pub(crate) struct LoadMemory {
    reservation: Reservation,
    /// The size that has found no room.
    lacking: usize,
}

impl Texts {
    /// Estimates the memory of a loaded text. A short one counts as nothing, and one beyond the bound fails.
    pub(crate) async fn measure(&self, state: &ItemState) -> Result<usize, SubmitError> {
        let long = state.text().filter(|text| text.updates.bytes() > SMALL_BYTES);
        let Some(text) = long.cloned() else { return Ok(0) };
        let bytes =
            self.run(text.updates.bytes(), move |engine| Ok(engine.memory_bytes(&text))).await?;
        check_bound(bytes, self.memory_bound)?;
        Ok(bytes)
    }
}

/// Fails if a document of this size would exhaust the region's memory even alone.
pub(super) fn check_bound(bytes: usize, bound: Option<u64>) -> Result<(), SubmitError> {
    if bound.is_some_and(|bound| bytes as u64 > bound) {
        return Err(SubmitError::TextExceedsMemory { bytes });
    }
    Ok(())
}

impl LoadMemory {
    pub(crate) fn new(account: &Account) -> Self {
        Self { reservation: account.empty(Purpose::Work), lacking: 0 }
    }

    /// Returns true if `state` may be loaded. Otherwise the caller ends its turn, and calls [`Self::wait`].
    pub(crate) async fn try_cover(
        &mut self,
        texts: &Texts,
        state: &ItemState,
    ) -> Result<bool, SubmitError> {
        // A text grows little during one wait.
        if self.reservation.bytes() > 0 {
            return Ok(true);
        }
        self.lacking = texts.measure(state).await?;
        Ok(self.reservation.try_resize(self.lacking).is_ok())
    }

    pub(crate) async fn wait(&mut self) -> Result<(), SubmitError> {
        Ok(self.reservation.resize(self.lacking).await?)
    }
}
