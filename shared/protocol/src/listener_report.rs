//! The Redis listeners of two regions tell each other where they are, and how many subscribers they have.

use tombolo_causality::RegionId;

use crate::envelope::{append, decode_exact, strip_version};
use crate::{DecodeError, EncodeError};

const VERSION: u8 = 1;
/// The version with a [`SentinelStatus`].
const VERSION_WITH_SENTINEL: u8 = 2;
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
    /// It is absent before [`SentinelStatus::PROTOCOL_MIN`].
    pub sentinel: Option<SentinelStatus>,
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

/// The facts with which the sentinels of all regions agree on a master.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SentinelStatus {
    /// The `host:port` of the sender's Sentinel listener, or nothing.
    pub address: String,
    /// True if a client has asked the sender for a master.
    pub is_used: bool,
    /// The regions that tell the sender that they are ready. The receiver may have no link to them.
    pub ready: Vec<(RegionId, ListenerAddresses)>,
}

/// The addresses that a region announces. Each is `host:port`, or nothing.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ListenerAddresses {
    /// Its Redis listener.
    pub redis: String,
    /// Its Sentinel listener.
    pub sentinel: String,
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
type SentinelV2 = (String, bool, Vec<(RegionId, String, String)>);

impl SentinelStatus {
    /// The first protocol that reads it.
    pub const PROTOCOL_MIN: u8 = 6;

    fn to_wire(&self) -> SentinelV2 {
        let ready = self.ready.iter().cloned();
        let ready =
            ready.map(|(region, ListenerAddresses { redis, sentinel })| (region, redis, sentinel));
        (self.address.clone(), self.is_used, ready.collect())
    }

    fn from_wire((address, is_used, ready): SentinelV2) -> Self {
        let read = |(region, redis, sentinel)| (region, ListenerAddresses { redis, sentinel });
        Self { address, is_used, ready: ready.into_iter().map(read).collect() }
    }
}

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
    /// Encodes the report.
    pub fn encode(&self) -> Result<Vec<u8>, EncodeError> {
        let ListenerStatus { address, is_advertised, is_ready, master_names } = self.status.clone();
        let update = self.update.as_ref().map(|CountsUpdate { base, id, counts }| {
            let counts = counts.iter().map(|(channel, count)| (channel.0.to_be_bytes(), *count));
            (*base, *id, counts.collect())
        });
        let report: ReportV1 =
            (address, is_advertised, is_ready, master_names, self.applied, update);
        match &self.sentinel {
            Some(sentinel) => {
                append(WHAT, vec![VERSION_WITH_SENTINEL], &(report, sentinel.to_wire()))
            }
            None => append(WHAT, vec![VERSION], &report),
        }
    }

    /// The inverse of [`Self::encode`].
    pub fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        let (report, sentinel): (ReportV1, _) = if let [VERSION_WITH_SENTINEL, rest @ ..] = bytes {
            let (report, sentinel) = decode_exact(WHAT, rest)?;
            (report, Some(SentinelStatus::from_wire(sentinel)))
        } else {
            (decode_exact(WHAT, strip_version(WHAT, VERSION, bytes)?)?, None)
        };
        let (address, is_advertised, is_ready, master_names, applied, update) = report;
        let update = update.map(|(base, id, counts)| {
            let read = |(channel, count)| (ChannelDigest(u64::from_be_bytes(channel)), count);
            CountsUpdate { base, id, counts: counts.into_iter().map(read).collect() }
        });
        let status = ListenerStatus { address, is_advertised, is_ready, master_names };
        Ok(Self { status, applied, update, sentinel })
    }
}
