//! The journal survives power cuts and process kills.
//!
//! Each seed runs several processes in turn on one disk. Each appends, syncs, rolls, releases and prepares at
//! random, crashes at a random call, and loses a random part of the unsynced data. The test reopens the
//! journal (crashing again half the time) and compares it with a model. A test with a lying disk proves that
//! the comparison can fail.

use std::sync::Arc;

use tombolo_simulation::{
    Random,
    disk::{DiskFault, Lie, SimulatedDisk},
};
use tombolo_storage::journal::{
    AppendError, Journal, JournalOptions, JournalPosition, JournalReader, ReadError,
};

const SEEDS: u64 = 2_000;
const RUNS: usize = 4;
const SEGMENT_BYTES: u64 = 4096;

/// The expected content of the journal.
#[derive(Default)]
struct JournalModel {
    /// Every payload appended and not known to be lost, from the first ever.
    payloads: Vec<Vec<u8>>,
    /// The position of each payload. Only those of retained payloads are used.
    positions: Vec<JournalPosition>,
    /// The number of payloads that must survive: synced, or returned by a recovery.
    durable: usize,
    /// Payloads of segments before this may be gone.
    released_before: u64,
}

/// The result of one seed.
type Verdict = Result<(), String>;

/// The runs of one seed.
struct JournalHistory {
    disk: SimulatedDisk,
    random: Random,
    lie: Option<Lie>,
    /// A fixed payload length, so that frames of different runs and segments share offsets and could be
    /// confused.
    equal_len: Option<usize>,
    model: JournalModel,
}

impl JournalHistory {
    fn new(seed: u64, lie: Option<Lie>) -> Self {
        let mut random = Random::new(seed);
        let disk = SimulatedDisk::new(random.next_u64());
        let equal_len = random.one_in(3).then(|| 8 * usize::try_from(random.below(40)).unwrap());
        Self { disk, random, lie, equal_len, model: JournalModel::default() }
    }

    fn run(mut self) -> Verdict {
        for _ in 0..RUNS {
            self.inject_lie();
            let calls_max = if self.random.one_in(4) { 20 } else { 400 };
            let crash_at = 1 + self.random.below(calls_max);
            self.disk.inject(DiskFault::CrashAtCall(crash_at));
            match self.open() {
                Ok((journal, reader)) if self.check(&reader)? => {
                    self.run_process(journal, &reader)?;
                }
                Err(error) if !self.disk.has_crashed() => return Err(error),
                _ => {}
            }
            self.crash();
            while self.random.one_in(2) {
                let crash_at = 1 + self.random.below(40);
                self.disk.inject(DiskFault::CrashAtCall(crash_at));
                if self.open().is_ok() && self.disk.has_crashed() {
                    return Err("opened on a crashed disk".to_owned());
                }
                self.crash();
            }
        }
        let (_, reader) = self.open()?;
        self.check(&reader).map(drop)
    }

    fn inject_lie(&self) {
        if let Some(lie) = self.lie {
            self.disk.inject(DiskFault::Lie(lie));
        }
    }

    /// Cuts the power. One time in three it only kills the process, which keeps unsynced writes visible.
    fn crash(&mut self) {
        if self.random.one_in(3) {
            self.disk.process_end();
        } else {
            self.disk.power_cut();
        }
        self.inject_lie();
    }

    fn open(&self) -> Result<(Journal, JournalReader), String> {
        let options = JournalOptions {
            segment_bytes: SEGMENT_BYTES,
            spares_max: 2,
            newest_bytes_max: 0,
            nonce: 0x5eed,
        };
        Journal::open(Arc::new(self.disk.clone()), &options, || head(0))
            .map_err(|error| format!("refused to open: {error} ({error:?})"))
    }

    /// Runs random operations until the crash or a step limit.
    fn run_process(&mut self, mut journal: Journal, reader: &JournalReader) -> Verdict {
        for _ in 0..120 {
            let done = match self.random.below(20) {
                0..11 => self.append(&mut journal),
                11..17 => self.sync(&mut journal),
                17 => journal.recycler().run(),
                18 => {
                    self.release(&mut journal);
                    Ok(())
                }
                _ => self.check_readers(reader).map(|()| Ok(()))?,
            };
            match done {
                Err(_) if self.disk.has_crashed() => return Ok(()),
                Err(error) => return Err(format!("{error} ({error:?})")),
                Ok(()) => {}
            }
        }
        self.check_readers(reader)
    }

    /// Appends a payload. A failed append may still have written it.
    fn append(&mut self, journal: &mut Journal) -> Result<(), AppendError> {
        let payload = self.payload();
        let count = self.model.payloads.len();
        self.model.payloads.push(payload.clone());
        let (left, right) = payload.split_at(payload.len() / 2);
        let position = journal.append(&[left, right], || head(count))?;
        self.model.positions.push(position);
        Ok(())
    }

    /// Generates a numbered payload. Some exceed a segment, some are zeros, and some imitate headers.
    fn payload(&mut self) -> Vec<u8> {
        let mut payload = (self.model.payloads.len() as u64).to_le_bytes().to_vec();
        let len = match self.random.below(12) {
            0 => 0,
            1 => self.random.below(3 * SEGMENT_BYTES),
            2..5 => self.random.below(SEGMENT_BYTES / 2),
            _ => self.random.below(200),
        };
        let len = self.equal_len.unwrap_or(usize::try_from(len).unwrap());
        match self.random.below(4) {
            0 => payload.resize(payload.len() + len, 0),
            1 => payload.extend(b"TmbJ\x01\0\0\0".iter().cycle().take(len)),
            _ => payload.extend(self.random.bytes(len)),
        }
        payload
    }

    fn sync(&mut self, journal: &mut Journal) -> Result<(), AppendError> {
        journal.sync()?;
        self.model.durable = self.model.payloads.len();
        Ok(())
    }

    fn release(&mut self, journal: &mut Journal) {
        let before = journal.end().segment.saturating_sub(self.random.below(4));
        let durable_segment = journal.reader().end().segment;
        journal.release_before(before);
        self.model.released_before = self.model.released_before.max(before.min(durable_segment));
    }

    /// Checks that readers of the open journal see exactly the durable frames.
    fn check_readers(&mut self, reader: &JournalReader) -> Verdict {
        let (first, payloads) = match read(reader) {
            Ok(read) => read,
            Err(_) if self.disk.has_crashed() => return Ok(()),
            Err(error) => return Err(error),
        };
        self.compare(first, &payloads)?;
        // A roll syncs by itself, so more than the model knows may be visible.
        self.model.durable = self.model.durable.max(first + payloads.len());
        Ok(())
    }

    /// Checks a reopened journal and resets the model to it. Returns false if the disk crashed meanwhile.
    fn check(&mut self, reader: &JournalReader) -> Result<bool, String> {
        let (first, payloads) = match read(reader) {
            Ok(read) => read,
            Err(_) if self.disk.has_crashed() => return Ok(false),
            Err(error) => return Err(error),
        };
        self.compare(first, &payloads)?;
        let count = first + payloads.len();
        self.model.payloads.truncate(count);
        self.model.durable = count;
        self.model.positions.truncate(count);
        // A frame whose append was interrupted has no position yet; it is in the last segment.
        self.model.positions.resize(count, reader.end());
        Ok(true)
    }

    fn compare(&self, first: usize, payloads: &[Vec<u8>]) -> Verdict {
        let model = &self.model;
        let must_begin = model
            .positions
            .iter()
            .position(|position| position.segment >= model.released_before)
            .unwrap_or(model.durable);
        let count = first + payloads.len();
        if first > must_begin {
            return Err(format!("begins at {first} instead of {must_begin}"));
        }
        if count < model.durable {
            return Err(format!("ends at {count}, but {} were durable", model.durable));
        }
        if model.payloads.get(first..count) != Some(payloads) {
            return Err(format!("{first}..{count} differ from what was appended"));
        }
        Ok(())
    }
}

/// Returns the first payload's number and all payloads. Also checks the segment heads.
fn read(reader: &JournalReader) -> Result<(usize, Vec<Vec<u8>>), String> {
    let segments = reader.segments();
    let mut first = number(&segments[0].head);
    let mut payloads = Vec::new();
    for frame in reader.frames(reader.first()) {
        let frame = frame.map_err(|error| format!("{error} ({error:?})"))?;
        payloads.push((frame.position, frame.payload));
    }
    if let Some((_, payload)) = payloads.first() {
        first = number(payload);
    }
    for segment in &segments {
        let before = payloads.iter().filter(|(at, _)| *at < segment.start).count();
        if number(&segment.head) != first + before {
            return Err(format!("the head of {segment:?} says {}", number(&segment.head)));
        }
    }
    Ok((first, payloads.into_iter().map(|(_, payload)| payload).collect()))
}

/// Encodes a segment head: the number of earlier payloads.
fn head(count: usize) -> Vec<u8> {
    (count as u64).to_le_bytes().to_vec()
}

fn number(bytes: &[u8]) -> usize {
    usize::try_from(u64::from_le_bytes(bytes[..8].try_into().unwrap())).unwrap()
}

fn assert_seed_holds(seed: u64) {
    let verdict = JournalHistory::new(seed, None).run();
    assert_eq!(
        verdict,
        Ok(()),
        "seed {seed}: SEED={seed} cargo test -p tombolo-simulation journal_crash::one_seed"
    );
}

#[test]
fn synced_frames_survive_and_nothing_is_invented() {
    for seed in 0..SEEDS {
        assert_seed_holds(seed);
    }
}

/// Runs the seed in `SEED`, or else the first one beyond the long test.
#[test]
fn one_seed_alone_holds() {
    let seed = std::env::var("SEED").map_or(SEEDS, |seed| seed.parse().unwrap());
    assert_seed_holds(seed);
}

#[test]
fn a_disk_that_lies_about_syncs_is_found_out() {
    for lie in [Lie::SyncData, Lie::SyncDir] {
        let caught =
            (0..40).filter(|&seed| JournalHistory::new(seed, Some(lie)).run().is_err()).count();
        assert!(caught > 0, "{lie:?}");
    }
}

/// The reader refuses a saved position that the journal no longer has.
#[test]
fn a_position_past_the_end_is_refused() {
    let history = JournalHistory::new(1, None);
    let (mut journal, reader) = history.open().unwrap();
    let start = journal.append(&[b"unsynced"], Vec::new).unwrap();
    assert_eq!(reader.read_at(start).unwrap(), None);
    assert!(matches!(reader.read_at(journal.end()), Err(ReadError::PastEnd { .. })));
}
