//! Saves every page in light and dark at 1,440 px and 390 px, and in light at 2,560 px.
//!
//! The regions run at their real distances. The last pictures show them after one was killed.

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use rustix::process::Signal;
use serde_json::json;
use tombolo_browser::{ConsoleCluster, ENTRIES, Tab, pages, sample};
use tombolo_harness::throttle;

const HEIGHT: u64 = 800;
const HEIGHT_MAX: u64 = 2_400;

fn main() {
    let folder = PathBuf::from(std::env::args_os().nth(1).expect("name a folder"));
    std::fs::create_dir_all(&folder).unwrap();
    let backups =
        [("TOMBOLO__BACKUP__INTERVAL_S", "3600"), ("TOMBOLO__BACKUP__ARCHIVE_INTERVAL_S", "10")];
    let cluster = ConsoleCluster::start_with("real", None, &backups);
    let [us, _, ap] = &cluster.regions;
    sample::fill(&cluster);
    us.define_registers("sessions");
    let strategy = json!({"mode": "leader_follower", "home": us.name, "acks": "sync"});
    us.define("ledger", &json!({"type": "register", "strategy": strategy}));
    let started = Instant::now();
    // The charts need half a minute of traffic.
    while started.elapsed().as_secs() <= 30 {
        for region in &cluster.regions {
            region.load("sessions", [(region.name.clone(), json!("active"))].into_iter());
        }
        throttle(Duration::from_millis(25));
    }
    let tab = Tab::new(us);
    for (name, page) in pages().map(|page| (page, page)).chain(sample::DETAIL_PAGES) {
        tab.open(page);
        save(&tab, &folder, name);
    }
    tab.open("conflicts");
    tab.follow("a.restore", "");
    save(&tab, &folder, "conflict-review");
    tab.open("conflicts");
    tab.follow("a.pick", "");
    save(&tab, &folder, "conflict-pick");

    cluster.signal(ap, Signal::KILL);
    us.load("sessions", (0..240).map(|nth| (format!("guest-{nth}"), json!("active"))));
    tab.open("overview");
    tab.see("#alarms a[href^='failover?table=ledger']", "");
    for page in ENTRIES.map(|(_, tabs)| tabs[0]).into_iter().chain(["links", "storage"]) {
        tab.open(page);
        save(&tab, &folder, &format!("outage-{page}"));
    }
    for table in ["orders", "ledger"] {
        tab.open("overview");
        tab.follow(&format!("#alarms a[href^='failover?table={table}']"), "");
        save(&tab, &folder, &format!("outage-move-{table}"));
    }
}

fn save(tab: &Tab, folder: &Path, name: &str) {
    tab.wait_loaded();
    for (scheme, width) in
        [("light", 2560), ("light", 390), ("dark", 390), ("dark", 1440), ("light", 1440)]
    {
        tab.prefer(scheme);
        tab.resize(width, HEIGHT);
        let height = tab.read("html", "scrollHeight").as_u64().unwrap();
        tab.resize(width, height.min(HEIGHT_MAX));
        // Charts redraw in the frame after a resize.
        tab.evaluate(
            "new Promise(done => requestAnimationFrame(() => requestAnimationFrame(done)))",
        );
        tab.wait_for("!document.querySelector('.chart:empty')");
        let file = folder.join(format!("{name}-{scheme}-{width}.png"));
        std::fs::write(&file, tab.screenshot()).unwrap();
        println!("{}", file.display());
    }
}
