//! A follower has the parts of a region, but no thread, no link and no running actor.
//!
//! Its mailboxes are closed, so every command fails without effect.

use std::sync::Arc;

use actix::Addr;
use actix::dev::channel::channel;
use arc_swap::ArcSwap;
use tokio::time::Instant;
use tombolo_agreement::VoterState;
use tombolo_settings::Settings;
use tombolo_storage::{Follower, Identity, StorageError, token_file};

use super::actors::{Actors, FeedParts, RequestPools};
use super::process::Process;
use super::threads::Threads;
use super::wiring::Wiring;
use crate::access::audit::Audit;
use crate::access::tokens::Tokens;
use crate::cluster::agreement::{AgreementHandle, Voter};
use crate::cluster::homes::{Homes, StrandedRule};
use crate::cluster::members::MemberCalls;
use crate::cluster::tables::TableCalls;
use crate::error::StartError;
use crate::host::supervisor::Supervisor;
use crate::host::{clock, watch};
use crate::peers::deciders::DeciderNotes;
use crate::peers::forwarding::ForwardHandlers;
use crate::peers::links::Links;
use crate::recovery::backups::Backups;
use crate::recovery::verification::Verifier;
use crate::status::archive_hold::ArchiveHold;
use crate::status::feed_status::FeedStatus;
use crate::status::health::RegionHealth;
use crate::status::membership_status::MembershipStatus;
use crate::status::membership_view::MembershipView;
use crate::status::metrics::RegionMetrics;
use crate::status::observer::ObserverSlot;
use crate::status::outage_limit::OutageLimit;
use crate::status::refusals::Refusals;
use crate::status::transfer_status::TransferStatus;

/// Creates the parts with the current view and tokens of `follower`. The caller keeps both up to date.
pub(crate) fn actors(
    follower: &Follower,
    process: Process,
    settings: Settings,
    stranded_rule: StrandedRule,
    (published, current_until): (watch::Receiver<u64>, watch::Receiver<Instant>),
) -> Result<Actors, StartError> {
    clock::shift(settings.clock.offset_ms);
    let disk = follower.metadata();
    let journal = follower.reader();
    let threads = Threads::absent();
    let identity = Identity::read(&*disk)?.ok_or(StorageError::Lost { what: "identity" })?;
    let own = identity.replica;
    let views = Arc::new(ArcSwap::new(follower.views().load_full()));
    let membership = Arc::new(MembershipView::new(&settings, Arc::clone(&views)));
    let membership_status =
        Arc::new(MembershipStatus::new(own, disk.clone(), membership.clone(), None));
    let links = Arc::new(Links::new(own.region, process.tls.clone()));
    let metrics = Arc::new(RegionMetrics::default());
    let transfer = TransferStatus::new(None).0;
    let disk_space = Arc::default();
    let observer_slot = ObserverSlot::default();
    let leader = Addr::new(channel(1).0);
    let voter = Voter { own, durable: VoterState::default(), is_confirmed: false };
    let clock = links.region_clock(settings.leader.clock_skew_max);
    let wiring = Wiring {
        settings: &settings,
        start: None,
        replica: own,
        links: &links,
        membership: &membership,
        membership_status: &membership_status,
        views: &views,
        metrics: &metrics,
        memory: follower.memory().clone(),
        transfer: &transfer,
        observer_slot: &observer_slot,
        agreement: &AgreementHandle::new(&settings, voter, &links, &disk)?.0,
        health: &Arc::new(RegionHealth::new(
            &disk_space,
            &views,
            None,
            settings.replication.silence_max,
            Refusals::new(disk.clone(), None),
            OutageLimit::new(own, &views, 0),
        )),
        feed: Arc::new(FeedStatus::new(&settings, Arc::clone(&clock))),
        archive: Arc::new(ArchiveHold::new(&settings)),
        transition_slot: Arc::default(),
        clock,
        stranded_rule,
        awaits_states: false,
    };
    let catalog_order = wiring.catalog_order(&leader, &published);
    let replicas = wiring.replicas(&published);
    let tables = TableCalls { catalog_order: catalog_order.clone(), metrics: Arc::clone(&metrics) };
    let file = token_file::read(&*disk)?;
    let tokens = Arc::new(Tokens::new(&settings, &links, &file, false));
    tokens.replace(&file);
    Ok(Actors {
        memory: wiring.memory,
        expired_conflicts: watch::channel(Arc::default()).1,
        anomalies: Arc::default(),
        transition_slot: wiring.transition_slot,
        clock: wiring.clock,
        audit: Arc::new(Audit::start(&disk, &threads.links)),
        backups: Backups::new(&identity.cluster, own, None, &disk),
        is_first_run: false,
        confirmed_start: None,
        started_at_ms: clock::wall_ms(),
        replication_address: settings.listen.replication,
        feed: FeedParts::new(journal.clone(), wiring.feed, &settings),
        archive: wiring.archive,
        homes: Arc::new(Homes::new(
            Arc::clone(&replicas),
            tables.clone(),
            journal.clone(),
            stranded_rule,
        )),
        members: MemberCalls { catalog_order },
        handlers: ForwardHandlers::default(),
        deciders: Arc::new(DeciderNotes::copy_of(Vec::new())),
        verifier: Verifier::new().0,
        // No request waits for other regions here.
        request_pools: RequestPools::new(&settings, 0),
        supervisor: Supervisor::default(),
        current_until: Some(current_until),
        identity,
        disk,
        disk_space,
        views,
        journal,
        metrics,
        leader,
        links,
        membership,
        membership_status,
        tables,
        replicas,
        tokens,
        transfer,
        observer_slot,
        published,
        threads,
        process,
        settings,
    })
}
