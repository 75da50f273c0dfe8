//! A golden file that no test reads would pin nothing.

use std::collections::BTreeSet;
use std::fs;

use super::{
    bounded_counters, changes, changing_quorums, claims, declared_home, expiry, folder, frames,
    listeners, own_times, pages, partial_copies, protocol_4, protocol_5, protocol_6, protocol_7,
    redis, relative, requests, revisions, rows, sendings, strategies, sub_batches, texts, tunnels,
    volatile_caches,
};

#[test]
fn every_golden_file_is_checked() {
    let names = changes::all().into_iter().chain(strategies::changes()).map(|(name, _)| name);
    let names = names.chain(protocol_4::changes().into_iter().map(|(name, _)| name));
    let names = names.chain(protocol_5::changes().into_iter().map(|(name, _)| name));
    let names = names.chain(rows::all().into_iter().map(|(name, _)| name));
    let names =
        names.chain(frames::all().into_iter().chain(strategies::frames()).map(|(name, _)| name));
    let names =
        names.chain(["journal-frame", "position", "catalog", "version", "cursor", "session"]);
    let names = names.chain([
        "token",
        "principal",
        "principal-grants",
        "principal-spaces",
        "token-pull",
        "token-push",
        "token-reply",
        "token-file",
        "frame-part",
        "frame-offer-in-parts",
        "cursor-in-place",
        "cursor-beside",
        "cursor-of-index",
        "cursor-with-changes",
        "request-record",
        "stored-row",
        "stored-row-replicas",
        "exceptions",
        "joined-item",
        "item-diff",
        "journal-frame-item-diff",
        "row-base-and-writes",
        "journal-frame-dropped",
        "journal-frame-joined",
        "journal-frame-taken",
        "catalog-with-members",
        "catalog-with-cut",
        "timeline",
        "voter-record",
        "row-in-epoch",
        "row-tentative",
        "row-expiring",
        "catalog-with-times",
        "catalog-with-functions",
        "catalog-with-spaces",
        "request-record-tentative",
        "void-write",
        "catalog-with-reign",
        "catalog-with-protocol",
        "catalog-with-protocol-5",
        "catalog-of-version-7",
        "probe",
        "probe-reply",
        "principal-conditions",
    ]);
    let names = names.chain(requests::requests().into_iter().map(|(name, _)| name));
    let names = names.chain(requests::responses().into_iter().map(|(name, _)| name));
    let names = names.chain(listeners::NAMES).chain([changing_quorums::NAME]).chain(tunnels::NAMES);
    let names = names.chain(protocol_6::NAMES).chain(protocol_7::NAMES).chain(claims::NAMES);
    let names = names.chain(own_times::NAMES);
    let names = names.chain([declared_home::NAME]).chain(volatile_caches::NAMES);
    let names = names.chain(bounded_counters::NAMES).chain(revisions::NAMES).chain(texts::NAMES);
    let names = names.chain(expiry::NAMES).chain([sub_batches::NAME]).chain(sendings::NAMES);
    let names = names.chain(partial_copies::NAMES);
    let names = names.chain(pages::NAMES).chain(redis::NAMES).chain(relative::NAMES);
    let names: BTreeSet<_> = names.map(|name| format!("{name}.hex")).collect();
    let files = fs::read_dir(folder()).unwrap().map(|file| file.unwrap().file_name());
    let files = files.map(|name| name.into_string().unwrap()).filter(|name| name != "README.md");
    assert_eq!(files.collect::<BTreeSet<_>>(), names);
}
