//! The load is the rate of applications' requests, of their errors and of CPU time, in one interval.
#![expect(clippy::cast_precision_loss, reason = "rates need few digits")]

use std::time::Instant;

use rustix::time::{ClockId, clock_gettime};

use crate::telemetry::metrics::RequestMetrics;

#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) struct Load {
    pub(crate) requests_per_s: f64,
    pub(crate) errors_per_s: f64,
    pub(crate) cpu_cores: f64,
}

/// The totals since the process began.
#[derive(Clone, Copy, Debug)]
pub(super) struct Totals {
    at: Instant,
    requests: u64,
    errors: u64,
    cpu_s: f64,
}

impl Totals {
    pub(super) fn read(metrics: &RequestMetrics) -> Self {
        let (requests, errors) = metrics.of_applications();
        let cpu = clock_gettime(ClockId::ProcessCPUTime);
        let cpu_s = cpu.tv_sec as f64 + cpu.tv_nsec as f64 / 1e9;
        Self { at: Instant::now(), requests, errors, cpu_s }
    }

    pub(super) fn since(self, earlier: Self) -> Load {
        let seconds = self.at.duration_since(earlier.at).as_secs_f64();
        let rate = |amount: f64| (amount / seconds * 1e3).round() / 1e3;
        Load {
            requests_per_s: rate((self.requests - earlier.requests) as f64),
            errors_per_s: rate((self.errors - earlier.errors) as f64),
            cpu_cores: rate(self.cpu_s - earlier.cpu_s),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::http::route::RouteClass::{ConsolePage, Item, Ready};

    #[test]
    fn the_load_counts_requests_for_data_and_only_server_errors() {
        let metrics = RequestMetrics::new();
        let before = Totals { cpu_s: 1.0, ..Totals::read(&metrics) };
        for (class, status) in
            [(Item, 200_u16), (Item, 404), (Item, 503), (Ready, 503), (ConsolePage, 200)]
        {
            metrics.record_request(Some(class), None, status.try_into().unwrap(), Duration::ZERO);
        }
        let after =
            Totals { at: before.at + Duration::from_secs(2), cpu_s: 1.5, ..Totals::read(&metrics) };
        assert_eq!(
            after.since(before),
            Load { requests_per_s: 1.5, errors_per_s: 0.5, cpu_cores: 0.25 }
        );
    }
}
