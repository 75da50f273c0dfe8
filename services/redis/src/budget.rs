//! All clients' requests, replies and messages share one budget of memory.

use prometheus::IntGauge;
use tombolo_api::mount::{Fills, Resource};

/// The largest budget, however much memory the region has.
const REDIS_CLIENTS_BYTES_MAX: usize = 1 << 30;

#[derive(Debug)]
pub(crate) struct Budget {
    used: IntGauge,
    bytes_max: usize,
}

/// A part of a gauge, until it is dropped.
#[derive(Debug)]
pub(crate) struct Held {
    gauge: IntGauge,
    amount: i64,
}

impl Budget {
    pub(crate) fn new(used: IntGauge, bytes_max: usize) -> Self {
        Self { used, bytes_max: bytes_max.min(REDIS_CLIENTS_BYTES_MAX) }
    }

    pub(crate) fn hold(&self, bytes: usize) -> Held {
        Held::new(&self.used, bytes)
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

impl Held {
    pub(crate) fn new(gauge: &IntGauge, amount: usize) -> Self {
        let mut held = Self { gauge: gauge.clone(), amount: 0 };
        held.resize(amount);
        held
    }

    pub(crate) fn resize(&mut self, amount: usize) {
        let before =
            core::mem::replace(&mut self.amount, i64::try_from(amount).unwrap_or_default());
        if before != self.amount {
            self.gauge.add(self.amount - before);
        }
    }
}

impl Drop for Held {
    fn drop(&mut self) {
        self.resize(0);
    }
}
