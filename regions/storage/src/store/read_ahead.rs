//! A second thread decodes the journal and reads the old rows, while replay applies the changes before them.

use std::sync::mpsc::sync_channel;
use std::thread;

use arc_swap::ArcSwap;
use tombolo_protocol::{ChangeDecoder, JournalFrame, JournalRecord};
use tombolo_replication::SealedChange;

use crate::journal::StoredFrame;
use crate::log::malformed;
use crate::{Prefetched, StorageError, View};

/// A window ends with the frame that reaches this size.
const WINDOW_BYTES: usize = 256 << 10;

/// Consecutive frames, their changes, and the stored rows of their items.
pub(super) struct ReadAheadWindow {
    pub(super) frames: Vec<StoredFrame>,
    pub(super) changes: Vec<SealedChange>,
    pub(super) prefetched: Prefetched,
}

/// Gathers `frames` into windows.
pub(super) fn windows<E: Into<StorageError>>(
    mut frames: impl Iterator<Item = Result<StoredFrame, E>> + Send,
    views: &ArcSwap<View>,
) -> impl Iterator<Item = Result<ReadAheadWindow, StorageError>> + Send {
    core::iter::from_fn(move || read_window(&mut frames, views).transpose())
}

fn read_window<E: Into<StorageError>>(
    journal: &mut impl Iterator<Item = Result<StoredFrame, E>>,
    views: &ArcSwap<View>,
) -> Result<Option<ReadAheadWindow>, StorageError> {
    let mut frames = Vec::new();
    let mut changes = Vec::new();
    let mut decoder = ChangeDecoder::default();
    let mut window_bytes = 0;
    while window_bytes < WINDOW_BYTES
        && let Some(frame) = journal.next().transpose().map_err(Into::into)?
    {
        for record in JournalFrame::decode(&frame.payload).map_err(malformed)?.records() {
            if let JournalRecord::Change(bytes) = record.map_err(malformed)? {
                let change = decoder.decode(bytes).map_err(malformed)?;
                changes.push(SealedChange { change, bytes: bytes.into() });
            }
        }
        window_bytes += frame.payload.len();
        frames.push(frame);
    }
    let deltas = changes.iter().flat_map(|sealed| sealed.change.deltas());
    let prefetched = views.load_full().prefetch(deltas.map(|it| (&it.table, &it.key)));
    Ok((!frames.is_empty()).then_some(ReadAheadWindow { frames, changes, prefetched }))
}

/// Passes `apply` each window, up to the first error. Without a thread, the order of I/O is deterministic.
pub(super) fn for_each(
    mut windows: impl Iterator<Item = Result<ReadAheadWindow, StorageError>> + Send,
    has_thread: bool,
    mut apply: impl FnMut(ReadAheadWindow) -> Result<(), StorageError>,
) -> Result<(), StorageError> {
    if !has_thread {
        return windows.try_for_each(|window| apply(window?));
    }
    thread::scope(|scope| {
        let (sender, receiver) = sync_channel(1);
        // Sending fails only once replay has ended with an error.
        let read = move || {
            crate::allow_database_reads();
            windows.all(|window| sender.send(window).is_ok())
        };
        let reader = thread::Builder::new().name("replay".to_owned());
        reader.spawn_scoped(scope, crate::in_current_space(read)).map_err(StorageError::Disk)?;
        receiver.into_iter().try_for_each(|window| apply(window?))
    })
}
