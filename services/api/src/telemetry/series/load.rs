//! The load is the rate of applications' requests, of their errors and of CPU time, in one interval.
#![expect(clippy::cast_precision_loss, reason = "rates need few digits")]

use std::time::Instant;

use rustix::time::{ClockId, clock_gettime};

use crate::telemetry::metrics::ApplicationCounts;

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
    pub(super) fn read(ApplicationCounts { requests, errors, .. }: ApplicationCounts) -> Self {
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

    use actix_web::HttpResponse;
    use tombolo_region::metrics::{Instrument as _, IntCounter};

    use super::*;
    use crate::http::route::Route::{Batch, ConsolePage, Item, Ready};
    use crate::problem::Shortage;
    use crate::telemetry::metrics::RequestMetrics;

    #[test]
    fn the_load_counts_requests_for_data_and_as_errors_faults_and_shortages() {
        let commands = IntCounter::unnamed();
        let metrics = RequestMetrics::new().with_commands(Some(commands.clone()));
        let before = Totals { cpu_s: 1.0, ..Totals::read(metrics.of_applications()) };
        for (route, status, code) in [
            (Item, 200_u16, ""),
            (Item, 404, "no_such_item"),
            (Item, 503, "home_unavailable"),
            (Item, 503, "overloaded"),
            (Item, 429, "too_many_idempotency_keys"),
            (Batch, 200, "storage_full"),
            (Ready, 503, "not_ready"),
            (ConsolePage, 429, "rate_limited"),
        ] {
            let mut response = HttpResponse::new(status.try_into().unwrap());
            Shortage::mark(&mut response, Shortage::of_code(code));
            metrics.record_request(Some(route), None, response.status(), Duration::ZERO);
            metrics.record_shortage(Some(route), &response);
        }
        metrics.record_refused_commands(Shortage::of_code("storage_full").unwrap(), 1);
        commands.inc_by(2);
        let counts = metrics.of_applications();
        assert_eq!(counts.refused, [1, 0, 2, 0, 1]);
        let after =
            Totals { at: before.at + Duration::from_secs(2), cpu_s: 1.5, ..Totals::read(counts) };
        assert_eq!(
            after.since(before),
            Load { requests_per_s: 4.0, errors_per_s: 2.5, cpu_cores: 0.25 }
        );
    }
}
