//! The reader expands relative frames, so that its callers see each change as its author encoded it.
//!
//! A frame states its base vector, or names an earlier frame of its segment that does. So a read may begin at any
//! frame. Neither a release nor a torn tail can take a base from a frame that remains.

use std::sync::Arc;

use parking_lot::Mutex;
use tombolo_protocol::{BaseVector, FrameBase, RelativeFrame};

use super::{JournalPosition, PAYLOAD_BYTES_MAX, ReadError, StoredFrame};

/// The most bases in memory. Each reader needs one at a time, and most share the newest.
const CACHED_BASES_MAX: usize = 16;

/// The base vectors that the readers of one journal have used last, by the positions of their frames.
#[derive(Debug, Default)]
pub(super) struct Bases {
    /// The most recently used one comes first.
    cached: Mutex<Vec<(JournalPosition, Arc<BaseVector>)>>,
}

impl Bases {
    /// Expands `frame` if it is relative. `read` returns another frame as it is stored.
    pub(super) fn expand(
        &self,
        frame: StoredFrame,
        read: impl FnOnce(JournalPosition) -> Result<Option<StoredFrame>, ReadError>,
    ) -> Result<StoredFrame, ReadError> {
        let position = frame.position;
        let Some(relative) = decode(&frame)? else { return Ok(frame) };
        let base = match relative.base {
            FrameBase::Stated(_) => self.get_or_load(position, || stated_base(&frame))?,
            FrameBase::At(offset) if offset < position.offset => {
                let stated_at = JournalPosition { offset, ..position };
                self.get_or_load(stated_at, || {
                    stated_base(&read(stated_at)?.ok_or(ReadError::FrameDamaged { position })?)
                })?
            }
            FrameBase::At(_) => return Err(ReadError::FrameDamaged { position }),
        };
        let payload = relative.expand(&base, PAYLOAD_BYTES_MAX);
        let payload = payload.map_err(|source| ReadError::Undecodable { position, source })?;
        Ok(StoredFrame { position, next: frame.next, payload })
    }

    /// Returns the base that the frame at `position` states. `load` runs outside the lock.
    fn get_or_load(
        &self,
        position: JournalPosition,
        load: impl FnOnce() -> Result<BaseVector, ReadError>,
    ) -> Result<Arc<BaseVector>, ReadError> {
        let mut cached = self.cached.lock();
        if let Some(index) = cached.iter().position(|(stated_at, _)| *stated_at == position) {
            cached[..=index].rotate_right(1);
            return Ok(Arc::clone(&cached[0].1));
        }
        drop(cached);
        let base = Arc::new(load()?);
        let mut cached = self.cached.lock();
        cached.insert(0, (position, Arc::clone(&base)));
        cached.truncate(CACHED_BASES_MAX);
        Ok(base)
    }
}

fn decode(frame: &StoredFrame) -> Result<Option<RelativeFrame<'_>>, ReadError> {
    RelativeFrame::decode(&frame.payload)
        .map_err(|source| ReadError::Undecodable { position: frame.position, source })
}

fn stated_base(frame: &StoredFrame) -> Result<BaseVector, ReadError> {
    let damaged = || ReadError::FrameDamaged { position: frame.position };
    match decode(frame)? {
        Some(RelativeFrame { base: FrameBase::Stated(vector), .. }) => {
            BaseVector::new(vector).map_err(|_| damaged())
        }
        _ => Err(damaged()),
    }
}

#[cfg(test)]
mod tests {
    use core::cell::Cell;

    use tombolo_protocol::JournalFrameBuilder;

    use super::*;

    /// Returns an empty frame at `offset`.
    fn frame(offset: u64, stated_at: Option<u64>) -> StoredFrame {
        let plain = JournalFrameBuilder::default().finish().unwrap();
        let payload = RelativeFrame::encode(&plain, &BaseVector::default(), stated_at).unwrap();
        let position = JournalPosition { segment: 1, offset };
        StoredFrame { position, next: JournalPosition { offset: offset + 1, ..position }, payload }
    }

    #[test]
    fn the_least_recently_used_base_is_read_again() {
        let bases = Bases::default();
        let is_read = |stated_at| {
            let was_read = Cell::new(false);
            let read = |position: JournalPosition| {
                was_read.set(true);
                Ok(Some(frame(position.offset, None)))
            };
            bases.expand(frame(1_000, Some(stated_at)), read).unwrap();
            was_read.get()
        };
        let count = CACHED_BASES_MAX as u64;
        assert!((0..count).all(is_read));
        assert!(!is_read(0));
        assert!(is_read(count));
        assert!(!is_read(0));
        assert!(is_read(1));
    }

    #[test]
    fn a_frame_must_name_an_earlier_one_that_states_a_base() {
        let damaged_at = |stated_at, found: StoredFrame| match Bases::default()
            .expand(frame(8, Some(stated_at)), |_| Ok(Some(found)))
        {
            Err(ReadError::FrameDamaged { position }) => Some(position.offset),
            _ => None,
        };
        assert_eq!(damaged_at(4, frame(4, None)), None);
        assert_eq!(damaged_at(4, frame(4, Some(0))), Some(4));
        assert_eq!(damaged_at(8, frame(8, None)), Some(8));
    }
}
