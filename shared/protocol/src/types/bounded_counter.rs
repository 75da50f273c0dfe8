//! A bounded counter's delta holds a claim, amounts or a deletion, and its row lists its claims and stocks.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use tombolo_causality::{CollectFew as _, ReplicaId};
use tombolo_datatypes::{
    BoundedCounterDelta, BoundedCounterState, Contribution, CounterId, CounterState, Demand, Stock,
};

use super::{Format, RowOrigin};
use crate::envelope::{append, collect_exact, decode_exact};
use crate::live::{decode_live, encode_live};
use crate::replica_table::{ReplicaLookup, ReplicaTable, WireDot};
use crate::rules::{FormatViolation, ascending, require};
use crate::wire::EntryV1;
use crate::{DecodeError, EncodeError};

const DELTA: &str = "bounded counter delta";
const ROW: &str = "bounded counter row";

/// Values by the index of their replica, ascending by replica.
type ByReplica<T> = Vec<(u32, T)>;

#[derive(Serialize, Deserialize)]
enum DeltaV1 {
    Created { floor: i64, value: i64 },
    Reclaimed(WireDot),
    Posted(WireDot, ByReplica<i64>),
    Deleted(Vec<WireDot>),
}

/// The amounts, and the demand with its period.
type ContributionV1 = (ByReplica<i128>, u64, u64);

/// The counter, its floor, its first value and its contributions.
type StockV1 = (WireDot, i64, i64, ByReplica<ContributionV1>);

type RowV1 = (Vec<EntryV1<WireDot>>, Vec<StockV1>);

impl Format for BoundedCounterState {
    const KIND: u8 = 6;

    fn encode_delta(
        delta: &BoundedCounterDelta,
        replicas: &mut ReplicaTable,
    ) -> Result<Vec<u8>, EncodeError> {
        check_delta(delta)?;
        let wire = match delta {
            &BoundedCounterDelta::Created { floor, value } => DeltaV1::Created { floor, value },
            BoundedCounterDelta::Reclaimed(id) => DeltaV1::Reclaimed(replicas.dot(id.0)?),
            BoundedCounterDelta::Posted(id, amounts) => DeltaV1::Posted(
                replicas.dot(id.0)?,
                encode_map(amounts, replicas, |it, _| Ok(*it))?,
            ),
            BoundedCounterDelta::Deleted(ids) => {
                DeltaV1::Deleted(collect_exact(ids.iter().map(|id| replicas.dot(id.0)))?)
            }
        };
        append(DELTA, Vec::new(), &wire)
    }

    fn decode_delta(
        bytes: &[u8],
        replicas: ReplicaLookup<'_>,
    ) -> Result<BoundedCounterDelta, DecodeError> {
        let id = |dot| replicas.dot(dot).map(CounterId);
        let delta = match decode_exact(DELTA, bytes)? {
            DeltaV1::Created { floor, value } => BoundedCounterDelta::Created { floor, value },
            DeltaV1::Reclaimed(dot) => BoundedCounterDelta::Reclaimed(id(dot)?),
            DeltaV1::Posted(dot, amounts) => {
                BoundedCounterDelta::Posted(id(dot)?, decode_map(amounts, replicas, Ok)?)
            }
            DeltaV1::Deleted(dots) => {
                BoundedCounterDelta::Deleted(collect_exact(dots.into_iter().map(id))?)
            }
        };
        check_delta(&delta)?;
        Ok(delta)
    }

    fn encode_row(&self, replicas: &mut ReplicaTable) -> Result<Vec<u8>, EncodeError> {
        let claims = encode_live(&self.claims, replicas, |id, replicas| replicas.dot(id.0))?;
        let stocks = self.stocks.values().map(|stock| {
            let contributions =
                encode_map(&stock.contributions, replicas, |contribution, replicas| {
                    let posted = encode_map(&contribution.posted, replicas, |it, _| Ok(*it))?;
                    Ok((posted, contribution.demand.amount, contribution.demand.period))
                })?;
            Ok::<_, EncodeError>((
                replicas.dot(stock.id.0)?,
                stock.floor,
                stock.first_value,
                contributions,
            ))
        });
        let row: RowV1 = (claims, collect_exact(stocks)?);
        append(ROW, Vec::new(), &row)
    }

    fn decode_row(
        bytes: &[u8],
        replicas: ReplicaLookup<'_>,
        _: RowOrigin,
    ) -> Result<Self, DecodeError> {
        let (claims, stocks): RowV1 = decode_exact(ROW, bytes)?;
        let id = |dot| replicas.dot(dot).map(CounterId);
        let stocks = stocks.into_iter().map(|(dot, floor, first_value, contributions)| {
            let contributions = decode_map(contributions, replicas, |(posted, amount, period)| {
                let posted = decode_map(posted, replicas, Ok)?;
                Ok(Contribution { posted, demand: Demand { amount, period } })
            })?;
            Ok::<_, DecodeError>(Stock { id: id(dot)?, floor, first_value, contributions })
        });
        let stocks = collect_exact(stocks)?;
        ascending(ROW, stocks.iter().map(|stock| stock.id))?;
        let stocks = stocks.into_iter().map(|stock| (stock.id, stock)).collect_few();
        Ok(Self { claims: decode_live(claims, replicas, id)?, stocks })
    }

    fn check_row(&self) -> Result<(), FormatViolation> {
        let claimed: BTreeSet<&CounterId> =
            self.claims.all().map(|claim| &claim.value).collect_few();
        require(ROW, claimed.into_iter().eq(self.stocks.keys()))?;
        self.stocks.values().try_for_each(|stock| {
            let mut sums =
                stock.contributions.values().flat_map(|contribution| contribution.posted.values());
            require(ROW, is_creation(stock.floor, stock.first_value) && sums.all(|it| *it != 0))
        })
    }
}

fn is_creation(floor: i64, value: i64) -> bool {
    [-CounterState::VALUE_MAX, floor, value, CounterState::VALUE_MAX].is_sorted()
}

fn check_delta(delta: &BoundedCounterDelta) -> Result<(), FormatViolation> {
    match delta {
        &BoundedCounterDelta::Created { floor, value } => require(DELTA, is_creation(floor, value)),
        BoundedCounterDelta::Reclaimed(_) => Ok(()),
        BoundedCounterDelta::Posted(_, amounts) => {
            require(DELTA, amounts.values().all(|amount| *amount != 0))
        }
        BoundedCounterDelta::Deleted(ids) => ascending(DELTA, ids.iter()),
    }
}

fn encode_map<T, W>(
    map: &BTreeMap<ReplicaId, T>,
    replicas: &mut ReplicaTable,
    value: impl Fn(&T, &mut ReplicaTable) -> Result<W, EncodeError>,
) -> Result<ByReplica<W>, EncodeError> {
    collect_exact(map.iter().map(|(key, it)| Ok((replicas.index(*key)?, value(it, replicas)?))))
}

fn decode_map<T, W>(
    wire: ByReplica<W>,
    replicas: ReplicaLookup<'_>,
    value: impl Fn(W) -> Result<T, DecodeError>,
) -> Result<BTreeMap<ReplicaId, T>, DecodeError> {
    let entries = wire.into_iter().map(|(index, it)| Ok((replicas.get(index)?, value(it)?)));
    let entries = collect_exact::<_, DecodeError>(entries)?;
    ascending("replicas of a bounded counter", entries.iter().map(|(replica, _)| *replica))?;
    Ok(entries.into_iter().collect_few())
}
