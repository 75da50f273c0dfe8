//! Many tasks add to one total, such as the memory of all rooms, and none of them can bound it alone.
//!
//! So each task reserves its part of a budget. The budget's gauge holds the total, and the metrics show it.

use prometheus::core::{AtomicU64, GenericGauge};
use tombolo_api::mount::Resource;

use crate::close::CloseCause;

#[derive(Clone, Debug)]
pub(crate) struct Budget {
    /// The name of the limit in a refusal.
    what: &'static str,
    used: GenericGauge<AtomicU64>,
    limit: u64,
}

/// A part of a budget. Dropping it returns that part.
#[derive(Debug)]
pub(crate) struct Reservation {
    budget: Budget,
    amount: u64,
}

impl Budget {
    pub(crate) fn new(what: &'static str, used: &GenericGauge<AtomicU64>, limit: usize) -> Self {
        Self { what, used: used.clone(), limit: limit as u64 }
    }

    #[cfg(test)]
    pub(crate) fn of(limit: usize) -> Self {
        Self::new("memory", &GenericGauge::new("test", "test").unwrap(), limit)
    }

    pub(crate) fn reserve(&self, amount: usize) -> Result<Reservation, CloseCause> {
        let mut reservation = Reservation { budget: self.clone(), amount: 0 };
        reservation.resize(amount)?;
        Ok(reservation)
    }

    /// Gives `resource` this budget's use and limit.
    pub(crate) fn report(&self, resource: Resource) -> Resource {
        resource.at(self.used.get(), self.limit)
    }

    pub(crate) fn is_half_used(&self) -> bool {
        self.used.get() > self.limit / 2
    }
}

impl Reservation {
    /// Changes the amount. Only growth can fail, and then nothing changes.
    pub(crate) fn resize(&mut self, amount: usize) -> Result<(), CloseCause> {
        let Budget { what, used, limit } = &self.budget;
        let amount = amount as u64;
        if amount <= self.amount {
            used.sub(self.amount - amount);
        } else {
            used.add(amount - self.amount);
            if used.get() > *limit {
                used.sub(amount - self.amount);
                return Err(CloseCause::Full(what));
            }
        }
        self.amount = amount;
        Ok(())
    }
}

impl Drop for Reservation {
    fn drop(&mut self) {
        self.budget.used.sub(self.amount);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_full_budget_refuses_until_a_reservation_ends() {
        let budget = Budget::of(10);
        let first = budget.reserve(6).unwrap();
        let mut second = budget.reserve(4).unwrap();
        assert_eq!(second.resize(5), Err(CloseCause::Full("memory")));
        drop(first);
        assert_eq!(second.resize(10), Ok(()));
    }
}
