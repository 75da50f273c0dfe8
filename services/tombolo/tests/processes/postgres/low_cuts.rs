//! A region on PostgreSQL stops serving after a cut below its commits, as one on files does.

use tombolo_harness::postgres::Server;

use super::use_database;
use crate::strategies::low_cuts::{assert_serves_no_data, void_the_home};
use crate::support::{Distance, LocalCluster};

#[test]
fn a_voided_region_in_a_database_stays_so_after_a_restart() {
    let server = Server::new().unwrap();
    let mut cluster = LocalCluster::start_with(Distance::None, &|settings| {
        if settings.region.name.as_str() == "a" {
            use_database(settings, &server.url());
        }
    });
    void_the_home(&mut cluster);
    assert_serves_no_data(cluster.at("a"));
    cluster.at_mut("a").restart();
    assert_serves_no_data(cluster.at("a"));
}
