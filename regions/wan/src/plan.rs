//! A plan describes a relay's places, paths and ports.
//!
//! It can be built in any order, and is validated when the relay starts.

use std::collections::BTreeMap;
use std::net::SocketAddr;

use crate::error::WanError;
use crate::shape::LinkShape;

/// The names of a path's source and destination.
pub(crate) type PlacePair = (String, String);

/// The places and the paths between them. A later setting overrides an earlier one.
#[derive(Clone, Debug)]
pub struct WanPlan {
    pub(crate) seed: u64,
    pub(crate) places: BTreeMap<String, SocketAddr>,
    pub(crate) paths: BTreeMap<PlacePair, LinkShape>,
    pub(crate) ports: BTreeMap<PlacePair, u16>,
}

impl WanPlan {
    /// Creates an empty plan. The seed makes the jitter reproducible.
    #[must_use]
    pub fn new(seed: u64) -> Self {
        Self { seed, places: BTreeMap::new(), paths: BTreeMap::new(), ports: BTreeMap::new() }
    }

    /// Adds a place with its real listening address.
    #[must_use]
    pub fn place(mut self, name: &str, address: SocketAddr) -> Self {
        self.places.insert(name.to_owned(), address);
        self
    }

    /// Links two places with the same shape in both directions.
    #[must_use]
    pub fn link(self, a: &str, b: &str, shape: LinkShape) -> Self {
        self.one_way(a, b, shape).one_way(b, a, shape)
    }

    /// Sets the shape of one direction.
    #[must_use]
    pub fn one_way(mut self, from: &str, to: &str, shape: LinkShape) -> Self {
        self.paths.insert((from.to_owned(), to.to_owned()), shape);
        self
    }

    /// Sets the loopback port at which `from` reaches `to`. The default is any free port.
    #[must_use]
    pub fn listen(mut self, from: &str, to: &str, port: u16) -> Self {
        self.ports.insert((from.to_owned(), to.to_owned()), port);
        self
    }

    pub(crate) fn check(&self) -> Result<(), WanError> {
        for ((from, to), shape) in &self.paths {
            for place in [from, to] {
                if !self.places.contains_key(place) {
                    return Err(WanError::UnknownPlace { place: place.clone() });
                }
            }
            if !self.paths.contains_key(&(to.clone(), from.clone())) {
                return Err(WanError::NoReturnPath { from: from.clone(), to: to.clone() });
            }
            shape.check().map_err(|source| WanError::Shape {
                from: from.clone(),
                to: to.clone(),
                source,
            })?;
        }
        match self.ports.keys().find(|pair| !self.paths.contains_key(pair)) {
            Some((from, to)) => Err(WanError::UnknownLink { from: from.clone(), to: to.clone() }),
            None => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::net::Ipv4Addr;
    use std::time::Duration;

    use super::*;

    fn two_places() -> WanPlan {
        let address = SocketAddr::from((Ipv4Addr::LOCALHOST, 1));
        WanPlan::new(0).place("a", address).place("b", address)
    }

    #[test]
    fn a_link_is_a_path_in_both_directions() {
        let shape = LinkShape::with_delay(Duration::from_millis(1));
        let plan = two_places().link("a", "b", shape);
        assert!(plan.check().is_ok());
        assert_eq!(plan.paths.values().copied().collect::<Vec<_>>(), [shape, shape]);
    }

    #[test]
    fn an_invalid_plan_is_refused() {
        let shape = LinkShape::default();
        assert!(matches!(
            two_places().link("a", "c", shape).check(),
            Err(WanError::UnknownPlace { place }) if place == "c"
        ));
        assert!(matches!(
            two_places().one_way("a", "b", shape).check(),
            Err(WanError::NoReturnPath { from, to }) if (from.as_str(), to.as_str()) == ("a", "b")
        ));
        assert!(matches!(
            two_places().listen("a", "b", 80).check(),
            Err(WanError::UnknownLink { from, to }) if (from.as_str(), to.as_str()) == ("a", "b")
        ));
        let long = LinkShape::with_delay(Duration::MAX);
        assert!(matches!(two_places().link("a", "b", long).check(), Err(WanError::Shape { .. })));
    }
}
