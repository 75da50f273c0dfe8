//! Recovery finds the end of a journal and makes it safe to append to.
//!
//! It reads every segment head and the frames of the last segment. Replay checks the other frames.
//!
//! - An empty folder gets a first segment, written under a temporary name and then renamed.
//! - A last segment without an intact head was only prepared or barely started, and is removed.
//! - A torn tail, which may span several unsynced frames, is overwritten with zeros.
//! - A gap, an earlier damaged head, or damage to a provably durable frame is an error.
//!
//! The zeros must be durable before the next append. Otherwise an intact frame after a torn one could pass
//! for the successor of a new frame of the same length. After a crash during zeroing, the next recovery finds
//! the same frames or fewer. A half-zeroed frame can be intact only if it equals the appended one, which was
//! never reported as failed.
//!
//! Recovery ends with a sync, because a killed process may have left frames in the page cache only.

use std::{io, sync::Arc};

use super::{
    JournalOptions, JournalPosition, OpenError, SegmentInfo,
    frame::{self, FrameRole, FrameTag},
    probe,
    segment::{FOLDER, FileKind, SegmentHead, clear, fill_zeros, head_fits},
    tail::{self, JournalTail},
};
use crate::disk::{Disk, DiskFile};

#[derive(Debug)]
pub(super) struct RecoveredJournal {
    pub(super) nonce: u64,
    /// Never empty. Appends go to the last segment.
    pub(super) segments: Vec<SegmentInfo>,
    pub(super) file: Arc<dyn DiskFile>,
    pub(super) next_number: u64,
    pub(super) spares: Vec<u64>,
}

/// An open segment file and its head, if intact.
struct SegmentFile {
    number: u64,
    file: Arc<dyn DiskFile>,
    file_bytes: u64,
    head: Option<SegmentHead>,
}

/// All started segments, and at most one unstarted segment.
struct Heads {
    segments: Vec<SegmentInfo>,
    /// The file and the head tag of the last started segment.
    last: Option<(Arc<dyn DiskFile>, FrameTag)>,
    unstarted: Option<SegmentFile>,
}

pub(super) fn is_absent(disk: &dyn Disk) -> io::Result<bool> {
    let is_segment = |name: &String| {
        matches!(FileKind::parse(name), Some(FileKind::Log(_) | FileKind::Spare(_)))
    };
    match disk.list(FOLDER) {
        Ok(names) => Ok(!names.iter().any(is_segment)),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(true),
        Err(error) => Err(error),
    }
}

pub(super) fn recover(
    disk: &dyn Disk,
    options: &JournalOptions,
    first_head: impl FnOnce() -> Vec<u8>,
) -> Result<RecoveredJournal, OpenError> {
    disk.create_folder(FOLDER).map_err(io_error(FOLDER))?;
    let (mut logs, spares) = scan_folder(disk, options)?;
    if logs.is_empty() {
        if let Some(segment) = spares.last() {
            return Err(OpenError::SegmentMissing { segment: segment + 1 });
        }
        create_first(disk, options, &first_head())?;
        logs.push(1);
    }
    if let Some(pair) = logs.windows(2).find(|pair| pair[0] + 1 != pair[1]) {
        return Err(OpenError::SegmentMissing { segment: pair[0] + 1 });
    }
    recover_tail(disk, read_heads(disk, &logs)?, spares)
}

/// Returns the numbers of segments and usable spares in ascending order. Removes leftover files.
fn scan_folder(
    disk: &dyn Disk,
    options: &JournalOptions,
) -> Result<(Vec<u64>, Vec<u64>), OpenError> {
    let mut logs = Vec::new();
    let mut spares = Vec::new();
    for name in disk.list(FOLDER).map_err(io_error(FOLDER))? {
        let Some(kind) = FileKind::parse(&name) else { continue };
        match kind {
            FileKind::Log(number) => logs.push(number),
            FileKind::Spare(number) => {
                let file_bytes = disk.open(&kind.name()).and_then(|file| file.len_bytes());
                if file_bytes.map_err(io_error(&name))? == options.segment_bytes
                    && spares.len() < options.spares_max
                {
                    spares.push(number);
                } else {
                    disk.remove(&kind.name()).map_err(io_error(&name))?;
                }
            }
            FileKind::New(_) => disk.remove(&kind.name()).map_err(io_error(&name))?,
        }
    }
    Ok((logs, spares))
}

/// Creates the first segment. Its final name becomes durable at the end of recovery.
fn create_first(disk: &dyn Disk, options: &JournalOptions, head: &[u8]) -> Result<(), OpenError> {
    let prefix = SegmentHead::prefix(0);
    let pieces: [&[u8]; 2] = [&prefix, head];
    let head_bytes = head.len();
    let payload_bytes = frame::measure(&pieces)
        .ok()
        .filter(|_| head_fits(head, options.segment_bytes))
        .ok_or(OpenError::HeadTooLarge { head_bytes })?;
    let tag =
        FrameTag { role: FrameRole::Head, behind: 0, segment: 1, number: 1, nonce: options.nonce };
    let mut buffer = Vec::new();
    frame::encode(&mut buffer, tag, payload_bytes, &pieces);

    let new = FileKind::New(1).name();
    let name = FileKind::Log(1).name();
    let file = disk.create(&new).map_err(io_error(&new))?;
    let written = fill_zeros(&*file, 0, options.segment_bytes)
        .and_then(|()| file.write_all_at(&buffer, 0))
        .and_then(|()| file.sync_data());
    if written.is_err()
        && let Err(error) = disk.remove(&new)
    {
        tracing::debug!(%error, "cannot remove a partial journal segment; the next start removes it");
    }
    written.map_err(io_error(&new))?;
    disk.sync_dir(FOLDER).map_err(io_error(FOLDER))?;
    disk.rename(&new, &name).map_err(io_error(&new))
}

fn open_segment(disk: &dyn Disk, number: u64) -> Result<SegmentFile, OpenError> {
    let name = FileKind::Log(number).name();
    let file = disk.open(&name).map_err(io_error(&name))?;
    let file_bytes = file.len_bytes().map_err(io_error(&name))?;
    let first_bytes = probe::header_bytes(&*file, 0, file_bytes).map_err(io_error(&name))?;
    if let Some(version) = first_bytes.as_ref().and_then(frame::newer_version) {
        return Err(OpenError::VersionUnknown { segment: number, version });
    }
    let head = SegmentHead::read(&*file, number, file_bytes).map_err(io_error(&name))?;
    Ok(SegmentFile { number, file, file_bytes, head })
}

/// Reads all segment heads and checks each against its predecessor. Keeps only the last two files open.
fn read_heads(disk: &dyn Disk, logs: &[u64]) -> Result<Heads, OpenError> {
    let mut heads = Heads { segments: Vec::with_capacity(logs.len()), last: None, unstarted: None };
    for &number in logs {
        let found = open_segment(disk, number)?;
        let Some(head) = found.head else {
            if Some(&number) != logs.last() {
                return Err(OpenError::HeadDamaged { segment: number });
            }
            heads.unstarted = Some(found);
            break;
        };
        if let (Some(before), Some((_, earlier))) = (heads.segments.last_mut(), &heads.last) {
            link_to_previous(&head, before, earlier)?;
        }
        let start = JournalPosition { segment: number, offset: head.start };
        heads.segments.push(SegmentInfo {
            number,
            start,
            end: start,
            file_bytes: found.file_bytes,
            head: head.payload,
        });
        heads.last = Some((found.file, head.tag));
    }
    Ok(heads)
}

/// Finds the end of the journal and clears everything after it.
fn recover_tail(
    disk: &dyn Disk,
    heads: Heads,
    spares: Vec<u64>,
) -> Result<RecoveredJournal, OpenError> {
    let Heads { mut segments, last, unstarted } = heads;
    let (Some((file, tag)), Some(segment)) = (last, segments.last_mut()) else {
        let segment = unstarted.map_or(1, |unstarted| unstarted.number);
        return Err(OpenError::HeadDamaged { segment });
    };
    let tail = find_end(segment, &*file, tag, unstarted.as_ref())?;
    segment.end.offset = tail.end;
    clear_tail(disk, segment, &*file, unstarted)?;
    let name = FileKind::Log(segment.number).name();
    let file = disk.open_log(&name).map_err(io_error(&name))?;
    Ok(RecoveredJournal { nonce: tag.nonce, segments, file, next_number: tail.next_number, spares })
}

/// Checks a head against the previous segment, and records that segment's end.
fn link_to_previous(
    head: &SegmentHead,
    before: &mut SegmentInfo,
    earlier: &FrameTag,
) -> Result<(), OpenError> {
    let fits = head.tag.nonce == earlier.nonce
        && head.tag.number > earlier.number
        && (before.start.offset..=before.file_bytes).contains(&head.previous_end);
    if !fits {
        return Err(OpenError::HeadDamaged { segment: head.tag.segment });
    }
    before.end.offset = head.previous_end;
    Ok(())
}

/// Finds the end of the last segment. Fails if a later frame proves that durable data is damaged.
fn find_end(
    segment: &SegmentInfo,
    file: &dyn DiskFile,
    tag: FrameTag,
    unstarted: Option<&SegmentFile>,
) -> Result<JournalTail, OpenError> {
    let name = FileKind::Log(segment.number).name();
    let tail =
        tail::find(file, tag, segment.start.offset, segment.file_bytes).map_err(io_error(&name))?;
    let search = |file: &dyn DiskFile, number: u64, from: u64, file_bytes: u64| {
        tail::find_durability_proof(file, (number, tag.nonce), from, file_bytes, tail.next_number)
            .map_err(io_error(&FileKind::Log(number).name()))
    };
    let mut later_frame = search(file, segment.number, tail.end, segment.file_bytes)?;
    if let (None, Some(unstarted)) = (later_frame, unstarted) {
        later_frame = search(&*unstarted.file, unstarted.number, 0, unstarted.file_bytes)?;
    }
    match later_frame {
        None => Ok(tail),
        Some(later_frame) => Err(OpenError::FrameDamaged {
            position: JournalPosition { segment: segment.number, offset: tail.end },
            number: tail.next_number,
            later_frame,
        }),
    }
}

fn clear_tail(
    disk: &dyn Disk,
    segment: &SegmentInfo,
    file: &dyn DiskFile,
    unstarted: Option<SegmentFile>,
) -> Result<(), OpenError> {
    // Remove this file first: on a full copy-on-write disk, zeroing needs its space.
    if let Some(unstarted) = unstarted {
        let name = FileKind::Log(unstarted.number).name();
        disk.remove(&name).map_err(io_error(&name))?;
    }
    let name = FileKind::Log(segment.number).name();
    clear(file, segment.end.offset, segment.file_bytes)
        .and_then(|()| file.sync_data())
        .map_err(io_error(&name))?;
    disk.sync_dir(FOLDER).map_err(io_error(FOLDER))
}

fn io_error(name: &str) -> impl FnOnce(io::Error) -> OpenError {
    let name = name.to_owned();
    |source| OpenError::Io { name, source }
}
