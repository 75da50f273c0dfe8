//! A thousand clients that each stay within their own limit could still exhaust the memory. So all their requests,
//! replies and messages also share one budget.

use prometheus::IntGauge;
use tombolo_api::mount::{Fills, Resource};

/// The largest budget, however much memory the region has.
const REDIS_CLIENTS_BYTES_MAX: usize = 1 << 30;

#[derive(Debug)]
pub(crate) struct ClientsBudget {
    used: IntGauge,
    bytes_max: usize,
}

/// A part of a gauge, until it is dropped.
#[derive(Debug)]
pub(crate) struct GaugeShare {
    gauge: IntGauge,
    amount: i64,
}

impl ClientsBudget {
    pub(crate) fn new(used: IntGauge, bytes_max: usize) -> Self {
        Self { used, bytes_max: bytes_max.min(REDIS_CLIENTS_BYTES_MAX) }
    }

    pub(crate) fn hold(&self, bytes: usize) -> GaugeShare {
        GaugeShare::new(&self.used, bytes)
    }

    pub(crate) fn resource(&self) -> Resource {
        Resource::bytes(
            "redis_memory",
            "the buffers of Redis clients",
            "Shorten pipelines, find the clients that read slowly, or give the region more memory.",
        )
        .set_by("region.memory_bytes_max")
        .fills(Fills::InBursts)
        .at(self.used.get(), self.bytes_max)
    }

    pub(crate) fn is_exceeded(&self) -> bool {
        usize::try_from(self.used.get()).is_ok_and(|used| used > self.bytes_max)
    }
}

impl GaugeShare {
    pub(crate) fn new(gauge: &IntGauge, amount: usize) -> Self {
        let mut share = Self { gauge: gauge.clone(), amount: 0 };
        share.resize(amount);
        share
    }

    pub(crate) fn resize(&mut self, amount: usize) {
        let amount = i64::try_from(amount).unwrap_or_default();
        if amount != self.amount {
            self.gauge.add(amount - self.amount);
            self.amount = amount;
        }
    }
}

impl Drop for GaugeShare {
    fn drop(&mut self) {
        self.resize(0);
    }
}
