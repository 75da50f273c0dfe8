//! These metrics describe the spaces. This module also knows the metrics that belong to no single space.

use std::collections::BTreeMap;

use tombolo_causality::RegionId;
use tombolo_region::metrics::Page;
use tombolo_replication::space::{CopyState, Space, SpaceName, Spaces};

/// The sections that describe the process.
const PROCESS_SECTIONS: [&str; 2] = ["Identity provider", "Process and TLS"];
/// The prefixes of metrics that describe the process, but lie outside `PROCESS_SECTIONS`.
const PROCESS_NAMES: [&str; 7] = [
    "tombolo_build_info",
    "tombolo_collection_cache_bytes",
    "tombolo_http_connections",
    "tombolo_memory_",
    "tombolo_nodes",
    "tombolo_tokens_outdated",
    "tombolo_trace",
];
/// The metrics that describe a database.
const DATABASE_NAMES: [&str; 3] =
    ["tombolo_database_awaited_connections", "tombolo_database_connections", "tombolo_database_up"];

pub(crate) fn report(
    list: &Spaces,
    region: RegionId,
    is_up: impl Fn(&Space) -> bool,
    page: &mut Page,
) {
    let out = page.section("Spaces");
    let up = out.gauge(
        "tombolo_space_up",
        "1 while this process runs its region's copy of a space, or stands by for it, else 0.",
    );
    for space in list.live() {
        if space.copy(region).is_some_and(|copy| copy.state.runs()) {
            up.value(&[("space", space.name.as_str())], is_up(space));
        }
    }
    // Dropped spaces can share a name with each other and with a live one.
    let mut states = BTreeMap::<SpaceName, Vec<CopyState>>::new();
    for space in list.all.iter().filter(|space| !space.is_dropped || !space.is_settled()) {
        states.entry(space.name).or_default().extend(space.copies.iter().map(|copy| copy.state));
    }
    let copies = out.gauge(
        "tombolo_space_copies",
        "The regions' copies of a space, by state. A dropped space counts until all are erased.",
    );
    for (name, states) in states {
        for state in CopyState::ALL {
            let count = states.iter().filter(|listed| **listed == state).count();
            copies.value(&[("space", name.as_str()), ("state", state.name())], count);
        }
    }
}

/// Adds the page of `space`. A metric of the process gets no label, and is added only if `page` lacks it.
pub(crate) fn add(page: &mut Page, space: SpaceName, own: Page) {
    for section in own.sections {
        let families = &mut page.section(section.title).families;
        for mut family in section.families {
            let is_of_process = PROCESS_SECTIONS.contains(&section.title)
                || PROCESS_NAMES.iter().any(|start| family.name.starts_with(start));
            if !is_of_process {
                family.add_label("space", space.as_str());
            }
            match families.iter_mut().find(|listed| listed.name == family.name) {
                None => families.push(family),
                Some(_) if is_of_process => {}
                Some(listed) => listed.append(family),
            }
        }
    }
}

pub(crate) fn remove_database(page: &mut Page) {
    page.section("Nodes").families.retain(|family| !DATABASE_NAMES.contains(&family.name));
}
