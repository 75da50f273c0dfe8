//! The Redis listeners of two regions tell each other where they are, and how many subscribers they have.

use crate::envelope::{append, decode_exact, strip_version};
use crate::{DecodeError, EncodeError};

const VERSION: u8 = 1;
const WHAT: &str = "report of a Redis listener";

/// The report of one listener to one peer. It travels in a [publication](crate::Publication).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ListenerReport {
    /// The sender's state.
    pub status: ListenerStatus,
    /// The id of the receiver's last update that the sender has applied, or 0.
    pub applied: u64,
    /// Changes of the sender's subscribers.
    pub update: Option<CountsUpdate>,
}

/// The facts about a listener that Sentinel clients need.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ListenerStatus {
    /// Its `host:port`, or nothing if it knows none that others could reach.
    pub address: String,
    /// True if an operator has set the address.
    pub is_advertised: bool,
    /// True if its region is ready.
    pub is_ready: bool,
    /// The names of masters that its clients have asked for.
    pub master_names: Vec<String>,
}

/// New numbers of subscribers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CountsUpdate {
    /// The id of the update that it follows. With 0, it replaces all counts.
    pub base: u64,
    /// Its id, which is never 0.
    pub id: u64,
    /// The subscribers of each channel that has changed.
    pub counts: Vec<(ChannelDigest, u32)>,
}

/// Stands for a channel, whose name may be long.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct ChannelDigest(u64);

type UpdateV1 = (u64, u64, Vec<([u8; 8], u32)>);
type ReportV1 = (String, bool, bool, Vec<String>, u64, Option<UpdateV1>);

impl ChannelDigest {
    /// Returns the digest of an ordinary channel.
    pub fn of_ordinary(name: &[u8]) -> Self {
        Self::new(0, name)
    }

    /// Returns the digest of a shard channel.
    pub fn of_shard(name: &[u8]) -> Self {
        Self::new(1, name)
    }

    fn new(kind: u8, name: &[u8]) -> Self {
        let mut start = [0; 8];
        blake3::Hasher::new().update(&[kind]).update(name).finalize_xof().fill(&mut start);
        Self(u64::from_be_bytes(start))
    }
}

impl ListenerReport {
    /// The first protocol that reads it.
    pub const PROTOCOL_MIN: u8 = 5;

    /// Encodes the report.
    pub fn encode(&self) -> Result<Vec<u8>, EncodeError> {
        let ListenerStatus { address, is_advertised, is_ready, master_names } = self.status.clone();
        let update = self.update.as_ref().map(|CountsUpdate { base, id, counts }| {
            let counts = counts.iter().map(|(channel, count)| (channel.0.to_be_bytes(), *count));
            (*base, *id, counts.collect())
        });
        let report: ReportV1 =
            (address, is_advertised, is_ready, master_names, self.applied, update);
        append(WHAT, vec![VERSION], &report)
    }

    /// The inverse of [`Self::encode`].
    pub fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        let (address, is_advertised, is_ready, master_names, applied, update): ReportV1 =
            decode_exact(WHAT, strip_version(WHAT, VERSION, bytes)?)?;
        let update = update.map(|(base, id, counts)| {
            let read = |(channel, count)| (ChannelDigest(u64::from_be_bytes(channel)), count);
            CountsUpdate { base, id, counts: counts.into_iter().map(read).collect() }
        });
        let status = ListenerStatus { address, is_advertised, is_ready, master_names };
        Ok(Self { status, applied, update })
    }
}
