//! This test measures how costs grow with the number of regions, and checks docs/design/spaces.md.
//!
//! `TOMBOLO_SCALE_REGIONS` lists the sizes, and `TOMBOLO_SEED` gives the seed.

mod backlog;
mod idle;
mod incarnations;

use std::{env, fs};

use crate::disk::SimulatedDisk;
use crate::test_cluster::Cluster;

const PAGE: &str = "../../docs/design/spaces.md";

/// One interval of idle heartbeats and of the agreement's reports.
const WINDOW_MS: u64 = 300;

/// The percentage by which a figure may differ from the page's.
const TOLERANCE: u64 = 25;
/// The tolerance, in percent, for figures that depend on the buffers of storage or on the jitter of redials.
const WIDE_TOLERANCE: u64 = 200;

/// A row of the page, its value and its tolerance.
type Figure = (&'static str, u64, u64);

fn seed() -> u64 {
    env::var("TOMBOLO_SEED").map_or(1, |seed| seed.parse().expect("TOMBOLO_SEED is a number"))
}

fn measure(count: usize) -> Vec<Figure> {
    let mut started = None;
    let heap =
        allocation_counter::measure(|| started.insert(Cluster::start(count, seed())).wait(1_800));
    let mut cluster = started.unwrap();
    let regions = count as u64;
    let idle = cluster.traffic(|it| it.wait(WINDOW_MS));

    let mut spread_ms = 0;
    let lone = cluster.traffic(|it| {
        it.put([0], 1);
        spread_ms = it.wait_until(Cluster::has_converged);
    });
    let busy = cluster.traffic(|it| it.wait(WINDOW_MS));
    let burst = cluster.traffic(|it| {
        it.put([0; 100], 1);
        it.wait_until(Cluster::has_converged);
    });

    cluster.set_cuts(|from, to| from % 2 != to % 2);
    cluster.wait(5_000);
    cluster.put(0..count, 1);
    cluster.set_cuts(|_, _| false);
    let mut heal_ms = 0;
    let healing = cluster.traffic(|it| heal_ms = it.wait_until(Cluster::has_converged));

    let disks = cluster.disks.clone();
    drop(cluster);
    let erased = allocation_counter::measure(|| disks.iter().for_each(SimulatedDisk::erase));
    let heap_bytes = u64::try_from(heap.bytes_current + erased.bytes_current).unwrap();
    let rate = |total: u64| total * 1_000 / WINDOW_MS / regions;
    vec![
        ("a lone change, bytes to each peer", lone.batches.bytes / (regions - 1), TOLERANCE),
        (
            "one of 100 changes at once, bytes to each peer",
            burst.batches.bytes / (regions - 1) / 100,
            TOLERANCE,
        ),
        ("an acknowledgement, bytes", idle.acknowledgements.bytes_each(), TOLERANCE),
        ("a heartbeat, bytes", idle.heartbeats.bytes_each(), TOLERANCE),
        ("an idle region sends, frames/s", rate(idle.all.frames), TOLERANCE),
        ("an idle region sends, bytes/s", rate(idle.all.bytes), TOLERANCE),
        ("a busy region sends beside its changes, bytes/s", rate(busy.all.bytes), TOLERANCE),
        ("heap of an idle region, KiB", heap_bytes / regions / 1_024, WIDE_TOLERANCE),
        ("a change reaches all regions, ms", spread_ms, TOLERANCE),
        ("all converge after a partition, ms", heal_ms, WIDE_TOLERANCE),
        (
            "batches that a region sends until then",
            healing.batches.frames / regions,
            WIDE_TOLERANCE,
        ),
    ]
}

/// Returns the numbers in the page's row of that name.
fn row(page: &str, name: &str) -> Vec<u64> {
    let cells = page.lines().find_map(|line| line.strip_prefix(&format!("| {name} |")));
    let cells = cells.unwrap_or_else(|| panic!("the page has no row {name:?}")).split('|');
    cells.filter_map(|cell| cell.trim().replace(',', "").parse().ok()).collect()
}

#[test]
#[expect(clippy::print_stdout, reason = "the page takes its figures from this output")]
fn costs_grow_as_the_page_says() {
    let page = fs::read_to_string(PAGE).unwrap();
    let sizes = env::var("TOMBOLO_SCALE_REGIONS").unwrap_or_else(|_| "3,9".to_owned());
    let mut outdated = Vec::new();
    for size in sizes.split(',') {
        let count = size.parse().ok().filter(|count| (2..=64).contains(count));
        let count: usize = count.expect("TOMBOLO_SCALE_REGIONS lists numbers from 2 to 64");
        let column = row(&page, "regions").iter().position(|it| *it == count as u64);
        for (name, value, tolerance) in measure(count) {
            println!("{count} regions: {name}: {value}");
            let stated = column.and_then(|column| row(&page, name).get(column).copied());
            let Some(stated) = stated else { continue };
            if value.abs_diff(stated) * 100 > value.min(stated) * tolerance {
                outdated.push(format!("{count} regions: {name}: {value}, not {stated}"));
            }
        }
    }
    assert!(outdated.is_empty(), "docs/design/spaces.md is outdated: {outdated:#?}");
}
