//! A traced change gets a `ship` span for each peer, and an `apply` span in each peer.
//!
//! An `apply` is a trace of its own with a link to the write, because it may come hours later.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Instant;

use opentelemetry::trace::{Link, Span as _, SpanBuilder, SpanKind};
use opentelemetry::{Context, KeyValue};
use opentelemetry_sdk::trace::SdkTracer;
use parking_lot::{Mutex, MutexGuard};
use tombolo_causality::{RegionId, VersionVector};
use tombolo_region::{Applied, Authored, Observer};

use super::WallClock;
use super::propagation::{child_of, sampled};
use super::tally::TraceTally;

/// Traced changes that wait for one peer's acknowledgement. Later ones get no `ship` span.
const UNACKNOWLEDGED_CHANGES_MAX: usize = 16_384;

/// The traced changes that each peer lacks, oldest first.
type Unacknowledged = BTreeMap<RegionId, VecDeque<Authored>>;

/// The observer that turns replication events into spans.
#[derive(Debug)]
pub(super) struct ReplicationSpans {
    tracer: SdkTracer,
    unacknowledged: Mutex<Unacknowledged>,
    tally: Arc<TraceTally>,
}

impl ReplicationSpans {
    pub(super) fn new(tracer: SdkTracer, tally: Arc<TraceTally>) -> Self {
        Self { tracer, unacknowledged: Mutex::default(), tally }
    }

    fn unacknowledged(&self) -> MutexGuard<'_, Unacknowledged> {
        self.unacknowledged.lock()
    }
}

impl Observer for ReplicationSpans {
    fn authored(&self, authored: Authored, peers: &[RegionId]) {
        let mut unacknowledged = self.unacknowledged();
        unacknowledged.retain(|peer, _| peers.contains(peer));
        for peer in peers {
            let changes = unacknowledged.entry(*peer).or_default();
            if changes.len() < UNACKNOWLEDGED_CHANGES_MAX {
                changes.push_back(authored);
            } else {
                self.tally.metrics.spans_queue_full.inc();
            }
        }
    }

    fn acknowledged(&self, peer: RegionId, vector: &VersionVector) {
        let is_held = |it: &mut Authored| it.change.seq <= vector.get(&it.change.replica);
        // The leader takes the lock too, so it is released before each span is made.
        let next = || self.unacknowledged().get_mut(&peer)?.pop_front_if(is_held);
        let clock = WallClock::now();
        while let Some(Authored { change, written_in, durable }) = next() {
            SpanBuilder::from_name("ship")
                .with_kind(SpanKind::Producer)
                .with_start_time(clock.at(durable))
                .with_attributes([
                    KeyValue::new("tombolo.change", change.to_string()),
                    KeyValue::new("tombolo.peer", peer.to_string()),
                ])
                .start_with_context(&self.tracer, &child_of(written_in))
                .end_with_timestamp(clock.at(Instant::now()));
        }
    }

    fn applied(&self, applied: Applied) {
        let clock = WallClock::now();
        SpanBuilder::from_name("apply")
            .with_kind(SpanKind::Consumer)
            .with_start_time(clock.at(applied.taken))
            .with_attributes([KeyValue::new("tombolo.change", applied.change.to_string())])
            .with_links(vec![Link::with_context(sampled(applied.written_in))])
            .start_with_context(&self.tracer, &Context::new())
            .end_with_timestamp(clock.at(applied.durable));
    }
}

#[cfg(test)]
mod tests {
    use opentelemetry::trace::TracerProvider as _;
    use opentelemetry_sdk::trace::SdkTracerProvider;
    use tombolo_causality::{Dot, Incarnation, ReplicaId};
    use tombolo_replication::SpanContext;

    use super::*;

    #[test]
    fn an_absent_peer_holds_a_bounded_number_of_changes_until_it_is_removed() {
        let spans = ReplicationSpans::new(SdkTracerProvider::default().tracer(""), Arc::default());
        let written_in = SpanContext { trace: [1; 16], span: [1; 8] };
        let change = Dot::new(ReplicaId::new(RegionId::new("a").unwrap(), Incarnation(1)), 1);
        let authored = Authored { change, written_in, durable: Instant::now() };
        let peer = RegionId::new("b").unwrap();
        for _ in 0..=UNACKNOWLEDGED_CHANGES_MAX {
            spans.authored(authored, &[peer]);
        }
        spans.acknowledged(peer, &VersionVector::new());
        assert_eq!(spans.unacknowledged()[&peer].len(), UNACKNOWLEDGED_CHANGES_MAX);
        assert_eq!(spans.tally.metrics.spans_queue_full.get(), 1);
        spans.authored(authored, &[]);
        assert!(spans.unacknowledged().is_empty());
    }
}
