//! A region copies over a narrow link while the others write more than their journals hold.

use std::fs;

use super::*;

const DELAY: Duration = Duration::from_millis(2);

/// Returns a cluster in which `c` has begun a copy that takes more than a minute.
fn copying_slowly() -> LocalCluster {
    let distance = Distance::Relay(LinkShape::with_delay(DELAY));
    let cluster = cut_off_c(LocalCluster::start_with(distance, &|settings| {
        short_log(settings);
        // Heartbeats queue behind the copy for seconds.
        settings.replication.silence_max = Duration::from_secs(20);
    }));
    write_many(cluster.at("a"), 1);
    shape_links(&cluster, NonZeroU64::new(32 << 10));
    reconnect(&cluster);
    eventually("c copies", || cluster.at("c").metric("tombolo_transfer_copies_total") > 0.0);
    cluster
}

fn shape_links(cluster: &LocalCluster, bandwidth_bytes_per_s: Option<NonZeroU64>) {
    let shape = LinkShape { bandwidth_bytes_per_s, ..LinkShape::with_delay(DELAY) };
    for peer in ["a", "b"] {
        cluster.wan().slow(peer, "c", shape).unwrap();
    }
}

/// Returns the names of the spool's files.
fn spool_files(region: &LocalRegion) -> Vec<String> {
    let entries = fs::read_dir(&region.data_dir).unwrap();
    let names = entries.map(|entry| entry.unwrap().file_name().into_string().unwrap());
    names.filter(|name| name.starts_with("spool-")).collect()
}

#[test]
fn a_copy_that_outlasts_the_journals_is_not_repeated() {
    let cluster = copying_slowly();
    let [a, b, c] = cluster.all();
    // The values compress well, so they fill the journals and not the link. Each round is a quarter of a journal.
    let value = "x".repeat(CHARACTERS);
    let mut rounds = 0;
    while rounds < 8 || [a, b].iter().all(|it| !it.log().contains("has outlasted the journal")) {
        assert!(rounds < 200, "the donor keeps its journal");
        for region in [a, b] {
            (0..10)
                .for_each(|_| region.put("notes", &format!("hot-{}", region.name), value.as_str()));
            region.increment("hits", "home", 1);
        }
        rounds += 1;
        throttle(Duration::from_millis(100));
    }
    eventually("the journals keep their limit", || is_trimmed(a) && is_trimmed(b));
    assert!(!has_caught_up(c));
    eventually("a peer shows the progress", || {
        let members = a.call_admin("GET", "/v1/members").expect(200);
        members["members"][2]["transfer"]["phase"] == "copying"
    });
    let listed = CliRun::at(c, &["members"]).expect(0);
    assert!(listed.lines().iter().any(|line| line.contains(" (copying from ")), "{listed:?}");

    shape_links(&cluster, None);
    converge(&cluster);
    assert_eq!(c.value("hits", "home"), 1 + 2 * rounds);
    assert_eq!(c.metric("tombolo_transfer_copies_total").to_string(), "1");
    assert!(c.log().contains("applied the spool"));
    assert_eq!(spool_files(c), [""; 0]);
    eventually("no transfer is shown", || {
        a.call_admin("GET", "/v1/members").expect(200)["members"][2]["transfer"].is_null()
    });
}

#[test]
fn a_start_deletes_the_spool_of_the_last_process() {
    let mut cluster = LocalCluster::start();
    let left = cluster.at("c").data_dir.join("spool-7");
    cluster.at_mut("c").kill();
    fs::write(&left, "batches").unwrap();
    cluster.at_mut("c").start();
    assert_eq!(spool_files(cluster.at("c")), [""; 0]);
}
