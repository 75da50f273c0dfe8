//! Workers open rooms and sockets independently, and none of them can bound their number alone.
//!
//! So each takes a place in a shared count. Its gauge holds the total, and the metrics show it.

use tombolo_api::mount::Resource;
use tombolo_region::metrics::UintGauge;

use crate::close::CloseCause;

#[derive(Debug)]
pub(crate) struct LimitedCount {
    /// The name of the limit in a refusal.
    what: &'static str,
    used: UintGauge,
    limit: u64,
}

/// One place in a count, until it is dropped.
#[derive(Debug)]
pub(crate) struct CountedPlace(UintGauge);

impl LimitedCount {
    pub(crate) fn new(what: &'static str, used: &UintGauge, limit: usize) -> Self {
        Self { what, used: used.clone(), limit: limit as u64 }
    }

    pub(crate) fn take(&self) -> Result<CountedPlace, CloseCause> {
        self.used.inc();
        let place = CountedPlace(self.used.clone());
        if self.used.get() > self.limit { Err(CloseCause::Full(self.what)) } else { Ok(place) }
    }

    /// Gives `resource` this count and its limit.
    pub(crate) fn report(&self, resource: Resource) -> Resource {
        resource.at(self.used.get(), self.limit)
    }
}

impl Drop for CountedPlace {
    fn drop(&mut self) {
        self.0.dec();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_full_count_refuses_until_a_place_is_free() {
        let count = LimitedCount::new("rooms", &UintGauge::new("test", "test").unwrap(), 1);
        let first = count.take().unwrap();
        assert_eq!(count.take().unwrap_err(), CloseCause::Full("rooms"));
        drop(first);
        assert!(count.take().is_ok());
    }
}
