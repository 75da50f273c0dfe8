//! A counter's delta holds one total or a reset, and its row lists its totals, bases and live changes.

use serde::{Deserialize, Serialize};
use tombolo_datatypes::{CounterDelta, CounterState, Tallies, Tally};

use super::{Format, RowOrigin};
use crate::envelope::{append, decode_exact, take};
use crate::live::{decode_live, encode_live};
use crate::replica_table::{ReplicaLookup, ReplicaTable, WireDot};
use crate::rules::{ascending, require};
use crate::wire::EntryV1;
use crate::{DecodeError, EncodeError};

const DELTA: &str = "counter delta";
const ROW: &str = "counter row";

const TALLIES: &str = "tallies";

#[derive(Serialize, Deserialize)]
enum CounterDeltaV1 {
    Adjusted {
        up: u128,
        down: u128,
    },
    Reset(Vec<TallyV1>),
    /// The author's total, restarted by this change.
    Restarted {
        up: u128,
        down: u128,
    },
    /// A total restarted by an earlier change.
    AdjustedSince {
        restarted_at: u64,
        up: u128,
        down: u128,
    },
    /// A reset, with the restart sequences of its restarted tallies.
    ResetSince(Vec<TallyV1>, Vec<WireDot>),
}

#[derive(Serialize, Deserialize)]
struct CounterRowV1 {
    totals: Vec<TallyV1>,
    bases: Vec<TallyV1>,
    live: Vec<EntryV1<()>>,
}

/// The restart sequences of the totals and of the bases. Omitted if no tally has restarted.
type Restarts = (Vec<WireDot>, Vec<WireDot>);

impl Format for CounterState {
    const KIND: u8 = 2;

    fn encode_delta(
        delta: &CounterDelta,
        replicas: &mut ReplicaTable,
    ) -> Result<Vec<u8>, EncodeError> {
        append(DELTA, Vec::new(), &delta_wire(delta, replicas)?)
    }

    fn decode_delta(
        bytes: &[u8],
        replicas: ReplicaLookup<'_>,
    ) -> Result<CounterDelta, DecodeError> {
        Ok(match decode_exact(DELTA, bytes)? {
            CounterDeltaV1::Adjusted { up, down } => {
                CounterDelta::Adjusted(Tally { up, down, restarted_at: 0 })
            }
            CounterDeltaV1::Restarted { up, down } => {
                CounterDelta::Restarted(Tally { up, down, restarted_at: 0 })
            }
            CounterDeltaV1::AdjustedSince { restarted_at, up, down } => {
                require(DELTA, restarted_at > 0)?;
                CounterDelta::Adjusted(Tally { up, down, restarted_at })
            }
            CounterDeltaV1::Reset(seen) => {
                CounterDelta::Reset(decode_tallies(&seen, &[], replicas)?)
            }
            CounterDeltaV1::ResetSince(seen, restarted_at) => {
                require(DELTA, !restarted_at.is_empty())?;
                CounterDelta::Reset(decode_tallies(&seen, &restarted_at, replicas)?)
            }
        })
    }

    fn encode_row(&self, replicas: &mut ReplicaTable) -> Result<Vec<u8>, EncodeError> {
        let totals = encode_tallies(&self.totals, replicas)?;
        let bases = encode_tallies(&self.bases, replicas)?;
        let live = encode_live(&self.live, replicas, |(), _| Ok(()))?;
        let restarts =
            [&self.totals, &self.bases].map(|tallies| encode_restarts(tallies, replicas));
        let [of_totals, of_bases] = restarts;
        let restarts = (of_totals?, of_bases?);
        let out = append(ROW, Vec::new(), &CounterRowV1 { totals, bases, live })?;
        if restarts == Restarts::default() { Ok(out) } else { append(ROW, out, &restarts) }
    }

    fn decode_row(
        bytes: &[u8],
        replicas: ReplicaLookup<'_>,
        _: RowOrigin,
    ) -> Result<Self, DecodeError> {
        let (row, rest) = take::<CounterRowV1>(ROW, bytes)?;
        let (of_totals, of_bases) = if rest.is_empty() {
            Restarts::default()
        } else {
            let restarts: Restarts = decode_exact(ROW, rest)?;
            require(ROW, restarts != Restarts::default())?;
            restarts
        };
        Ok(Self {
            totals: decode_tallies(&row.totals, &of_totals, replicas)?,
            bases: decode_tallies(&row.bases, &of_bases, replicas)?,
            live: decode_live(row.live, replicas, Ok)?,
        })
    }
}

fn delta_wire(
    delta: &CounterDelta,
    replicas: &mut ReplicaTable,
) -> Result<CounterDeltaV1, EncodeError> {
    Ok(match delta {
        CounterDelta::Adjusted(Tally { up, down, restarted_at: 0 }) => {
            CounterDeltaV1::Adjusted { up: *up, down: *down }
        }
        CounterDelta::Adjusted(Tally { up, down, restarted_at }) => {
            CounterDeltaV1::AdjustedSince { restarted_at: *restarted_at, up: *up, down: *down }
        }
        CounterDelta::Restarted(Tally { up, down, restarted_at }) => {
            // The enclosing change supplies the restart sequence.
            require(DELTA, *restarted_at == 0)?;
            CounterDeltaV1::Restarted { up: *up, down: *down }
        }
        CounterDelta::Reset(seen) => {
            let tallies = encode_tallies(seen, replicas)?;
            match encode_restarts(seen, replicas)? {
                restarted_at if restarted_at.is_empty() => CounterDeltaV1::Reset(tallies),
                restarted_at => CounterDeltaV1::ResetSince(tallies, restarted_at),
            }
        }
    })
}

/// A tally on the wire. Encoders omit zero tallies and decoders reject them, so that equal counters have equal bytes.
///
/// A separate list holds the restart sequences of the tallies that have restarted.
#[derive(Serialize, Deserialize)]
struct TallyV1 {
    replica: u32,
    up: u128,
    down: u128,
}

fn encode_tallies(
    tallies: &Tallies,
    replicas: &mut ReplicaTable,
) -> Result<Vec<TallyV1>, EncodeError> {
    let listed = tallies.iter().filter(|(_, tally)| !tally.is_zero());
    listed
        .map(|(replica, tally)| {
            let replica = replicas.index(replica)?;
            Ok(TallyV1 { replica, up: tally.up, down: tally.down })
        })
        .collect()
}

fn encode_restarts(
    tallies: &Tallies,
    replicas: &mut ReplicaTable,
) -> Result<Vec<WireDot>, EncodeError> {
    let listed = tallies.iter().filter(|(_, tally)| tally.restarted_at > 0 && !tally.is_zero());
    listed.map(|(replica, tally)| Ok((replicas.index(replica)?, tally.restarted_at))).collect()
}

fn decode_tallies(
    wire: &[TallyV1],
    restarts: &[WireDot],
    replicas: ReplicaLookup<'_>,
) -> Result<Tallies, DecodeError> {
    let restarts = replicas.vector(restarts)?;
    let entries = wire.iter().map(|t| {
        let replica = replicas.get(t.replica)?;
        Ok((replica, Tally { up: t.up, down: t.down, restarted_at: restarts.get(&replica) }))
    });
    let entries: Vec<_> = entries.collect::<Result<_, DecodeError>>()?;
    ascending(TALLIES, entries.iter().map(|(replica, _)| replica))?;
    require(TALLIES, entries.iter().all(|(_, tally)| !tally.is_zero()))?;
    let entries: Tallies = entries.into_iter().collect();
    require(TALLIES, restarts.iter().all(|(replica, _)| entries.contains(&replica)))?;
    Ok(entries)
}
