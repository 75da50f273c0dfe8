//! A large value crosses a link with little bandwidth, and the link stays up.

use std::num::NonZeroU64;
use std::time::Duration;

use tombolo_simulation::Random;
use tombolo_wan::LinkShape;

use crate::support::{Distance, LocalCluster, eventually, noise};

/// A megabyte takes several times as long as a peer may be silent.
const BYTES_PER_S: NonZeroU64 = NonZeroU64::new(256 << 10).unwrap();
/// The length of a value just below the limit.
const CHARACTERS: usize = (1 << 20) - 16;

#[test]
fn the_longest_value_crosses_a_slow_link_and_leaves_it_up() {
    let shape = LinkShape::with_delay(Duration::from_millis(5)).bandwidth(BYTES_PER_S);
    let cluster = LocalCluster::start_with(Distance::Relay(shape), &|_| {});
    let [a, b, c] = cluster.all();
    a.define("notes", "register");
    cluster.wait_links_of("a", "up");
    let lost = || cluster.all().map(|region| region.log().matches("the link is down").count());
    let lost_before = lost();
    let value = noise(&mut Random::new(5), CHARACTERS);
    a.put("notes", "long", value.as_str());
    a.put("notes", "short", 1);
    // Other regions' writes do not wait for the large value.
    b.put("notes", "other", 2);
    eventually("what another region has written arrives", || c.value("notes", "other") == 2);
    assert!(c.value("notes", "long").is_null());
    for region in [b, c] {
        eventually("what is long arrives", || region.value("notes", "long") == value);
        eventually("what came after it arrives", || region.value("notes", "short") == 1);
    }
    cluster.converge();
    assert_eq!(lost(), lost_before);
}
