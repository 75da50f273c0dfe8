//! A clock that was a day ahead does no harm once it is corrected, whether or not a majority has outvoted it.

use serde_json::json;
use tombolo_settings::Settings;

use super::{DAY_MS, await_outvoted, is_present, set_clock};
use crate::backups::archiver::{archive_in, await_archived, restore_copy};
use crate::support::{
    Distance, LocalCluster, LocalRegion, RespClient, eventually, item, listen_for_redis,
};

/// The company of `a` while its clock is wrong.
#[derive(Clone, Copy, PartialEq)]
enum Peers {
    None,
    CutOff,
    Linked,
}

struct Incident {
    cluster: LocalCluster,
    peers: Peers,
}

impl Incident {
    fn start(peers: Peers, change: &dyn Fn(&mut Settings)) -> Self {
        let cluster = match peers {
            Peers::None => LocalCluster::start_alone(change),
            Peers::CutOff | Peers::Linked => LocalCluster::start_with(Distance::None, change),
        };
        Self { cluster, peers }
    }

    /// Lets `a` do `work` while its clock is a day ahead, and corrects that clock.
    fn run(&mut self, work: impl FnOnce(&LocalRegion)) {
        self.converge();
        if self.peers == Peers::CutOff {
            self.cluster.control_links_of("a", "pause");
        }
        set_clock(&mut self.cluster, "a", DAY_MS);
        if self.peers == Peers::Linked {
            await_outvoted(self.cluster.at("a"));
        }
        work(self.cluster.at("a"));
        set_clock(&mut self.cluster, "a", 0);
        if self.peers == Peers::CutOff {
            self.cluster.control_links_of("a", "resume");
        }
        self.converge();
    }

    fn converge(&self) {
        if self.peers != Peers::None {
            self.cluster.converge();
        }
    }

    /// Returns the name of a region whose clock has always been right, if there is one.
    fn bystander_name(peers: Peers) -> &'static str {
        if peers == Peers::None { "a" } else { "b" }
    }

    fn bystander(&self) -> &LocalRegion {
        self.cluster.at(Self::bystander_name(self.peers))
    }
}

/// Returns whether each of the keys `visits` and `profile` is dated in the present, after one pipeline has written both.
fn pipeline_after(incident: &mut Incident) -> [bool; 2] {
    incident.bystander().define("redis-0", "redis");
    incident.run(|a| RespClient::to(a).set_up("INCR visits"));
    let region = incident.bystander();
    assert_eq!(
        RespClient::to(region).ask("MULTI; INCR visits; SET profile x; EXEC"),
        "OK; QUEUED; QUEUED; [2 OK]"
    );
    ["visits", "profile"].map(|key| is_present(&region.get(&item("redis-0", key))["written_at"]))
}

#[test]
fn in_a_lone_region_the_other_keys_of_a_change_get_the_present() {
    let mut incident = Incident::start(Peers::None, &listen_for_redis);
    assert_eq!(pipeline_after(&mut incident), [false, true]);
    let a = incident.cluster.at_mut("a");
    a.crash_and_start();
    assert_eq!(RespClient::to(a).ask("SET visits 7; GET visits"), "OK; 7");
}

#[test]
fn with_a_majority_no_key_gets_the_wrong_time() {
    let mut incident = Incident::start(Peers::Linked, &listen_for_redis);
    assert_eq!(pipeline_after(&mut incident), [true, true]);
}

#[test]
fn after_a_cut_the_other_keys_get_the_present_and_their_later_write_wins() {
    let mut incident = Incident::start(Peers::CutOff, &listen_for_redis);
    assert_eq!(pipeline_after(&mut incident), [false, true]);
    let cluster = &incident.cluster;
    cluster.converge();
    let [_, b, c] = cluster.all();
    cluster.control_links_of("c", "pause");
    RespClient::to(b).set_up("INCR visits; SET profile earlier");
    let earlier = b.get(&item("redis-0", "profile"))["written_at"].take();
    eventually("the clock of c has passed that write", || {
        c.put("redis-0", "tick", "x");
        c.get(&item("redis-0", "tick"))["written_at"].as_str() > earlier.as_str()
    });
    RespClient::to(c).set_up("SET profile later");
    cluster.control_links_of("c", "resume");
    cluster.converge();
    for region in cluster.all() {
        assert_eq!(RespClient::to(region).ask("MGET visits profile"), "[3 later]");
    }
}

fn a_cache_keeps_its_used_keys(peers: Peers) {
    let [old, new]: [Vec<_>; 2] = [("old", 600), ("new", 150)]
        .map(|(prefix, count)| (0..count).map(|nth| format!("{prefix}:{nth}")).collect());
    let set = |keys: &[String]| {
        keys.iter().map(|key| format!("SET {key} {:0900}", 0)).collect::<Vec<_>>().join("; ")
    };
    let mut incident = Incident::start(peers, &listen_for_redis);
    incident.bystander().define_as("redis-0", &json!({"type": "redis", "bytes_max": 500_000}));
    incident.run(|a| RespClient::to(a).set_up(&set(&old)));

    let mut client = RespClient::to(incident.bystander());
    for keys in new.chunks(10) {
        client.set_up(&set(keys));
    }
    eventually("the cache is within its bound", || {
        client.ask("DBSIZE").parse::<u32>().unwrap() <= 520
    });
    incident.converge();
    assert_eq!(client.ask(&format!("EXISTS {}", new.join(" "))), "150");
}

#[test]
fn the_cache_of_a_lone_region_keeps_its_used_keys() {
    a_cache_keeps_its_used_keys(Peers::None);
}

#[test]
fn a_cache_keeps_its_used_keys_after_a_cut() {
    a_cache_keeps_its_used_keys(Peers::CutOff);
}

#[test]
fn a_cache_keeps_its_used_keys_after_a_clock_was_outvoted() {
    a_cache_keeps_its_used_keys(Peers::Linked);
}

/// The backup precedes the incident, so the restore must pass what the wrong clock has written.
fn a_restore_has_all_orders(peers: Peers) {
    let root = tempfile::tempdir().unwrap();
    let mut incident = Incident::start(peers, &|settings| {
        if settings.region.name.as_str() == Incident::bystander_name(peers) {
            archive_in(root.path(), settings);
            settings.backup.interval *= 48;
        }
    });
    incident.bystander().define("orders", "register");
    incident.bystander().define("totals", "counter");
    await_archived(incident.bystander());
    incident.run(|a| a.increment("totals", "orders", 1));

    let region = incident.bystander();
    for number in 0..10 {
        region.put("orders", &number.to_string(), number);
        region.increment("totals", "orders", 1);
    }
    let time = await_archived(region);
    await_archived(region);
    region.put("orders", "late", 0);
    await_archived(region);
    restore_copy(region, root.path().to_str().unwrap(), "orders", &time);
    assert_eq!(region.get("/v1/tables/copy/items")["items"].as_array().unwrap().len(), 10);
}

#[test]
fn the_restore_of_a_lone_region_is_complete() {
    a_restore_has_all_orders(Peers::None);
}

#[test]
fn a_restore_is_complete_after_a_cut() {
    a_restore_has_all_orders(Peers::CutOff);
}

#[test]
fn a_restore_is_complete_after_a_clock_was_outvoted() {
    a_restore_has_all_orders(Peers::Linked);
}
