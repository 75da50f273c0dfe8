//! These resources belong to the region's storage, to its queues and to the cluster's catalog.

use tombolo_region::{AUDIT_QUEUE_MAX, Region};
use tombolo_replication::access::TokenSet;
use tombolo_replication::{Catalog, Exceptions, INDEXES_MAX, Membership, Reign, Streams};
use tombolo_storage::Overlay;
use tombolo_storage::database::TransactionIds;

use super::items::LARGEST_ITEM;
use super::resource::{Fills, Resource};

pub(super) const JOURNAL: &str = "journal";
/// The resources that grow while a member is away.
pub(super) const GROW_WHILE_HELD: [&str; 3] = ["disk", JOURNAL, LARGEST_ITEM];

/// A vector never loses an entry, so it warns early.
const VECTOR_WARNING_PERCENT: u64 = 50;

pub(super) fn resources(region: &Region) -> impl Iterator<Item = Resource> {
    storage(region).into_iter().chain(catalog(region)).chain(queues(region))
}

fn storage(region: &Region) -> Vec<Resource> {
    let settings = region.settings();
    let view = region.data().view();
    vec![
        Resource::bytes(
            JOURNAL,
            "the journal",
            "Bring back or remove the member that is behind, or raise journal.journal_bytes_max. \
             At the limit, that member will need a state transfer. If `tombolo members` shows one in \
             progress, wait for its end. A stalled archive keeps the journal too.",
        )
        .set_by("journal.journal_bytes_max")
        .fills(Fills::WithTime)
        .at(region.maintenance().journal().retained_bytes(), settings.journal.journal_bytes_max),
        // The keys are on disk, so this stays empty. Dashboards and alerts may name it.
        Resource::bytes(
            "idempotency_keys",
            "idempotency keys during an upgrade",
            "Upgrade or start each member and witness that `tombolo doctor` names, or raise \
             requests.idempotency_bytes_max in every region.",
        )
        .set_by("requests.idempotency_bytes_max")
        .fills(Fills::WithTime)
        .at(0_usize, settings.requests.idempotency_bytes_max),
        Resource::bytes(
            "transfer_spool",
            "the disk for copying a region",
            "Raise replication.spool_bytes_max and restart the region, or send fewer writes until the copy has ended.",
        )
        .set_by("replication.spool_bytes_max")
        .fills(Fills::WithTime)
        .at(region.cluster().spool_bytes(), settings.replication.spool_bytes_max),
        Resource::count(
            "version_vector",
            "the entries of the version vector",
            "Stop a region that keeps restarting, and bring back or remove a member that is away. \
             Only an export into a new cluster frees entries.",
        )
        .fills(Fills::WithTime)
        .warns_at_percent(VECTOR_WARNING_PERCENT)
        .at(view.vector().len(), Streams::REPLICAS_MAX),
        Resource::count(
            "quarantine",
            "the quarantined changes",
            "Send clients to a region that has applied them, and report the reason that the log gives.",
        )
        .fills(Fills::WithTime)
        .at(view.exceptions().len(), Exceptions::CHANGES_MAX),
    ]
}

fn catalog(region: &Region) -> Vec<Resource> {
    let view = region.data().view();
    let catalog = view.catalog();
    let indexes = catalog.iter().map(|table| table.shape.schema.indexes.len()).max();
    let failovers = catalog.iter().map(|table| cuts(&table.reign)).max();
    vec![
        Resource::count(
            "tables",
            "the tables",
            "Drop unused tables, or let users share a table by key prefixes.",
        )
        .fills(Fills::WithTime)
        .at(catalog.len(), Catalog::TABLES_MAX),
        Resource::count("indexes", "indexes per table", "Drop unused indexes.")
            .fills(Fills::ByOperators)
            .at(indexes.unwrap_or(0), INDEXES_MAX),
        Resource::count("resolvers", "the custom resolvers", "Delete unused resolvers.")
            .fills(Fills::ByOperators)
            .at(catalog.functions().len(), Catalog::FUNCTIONS_MAX),
        Resource::count("members", "the members", "Remove the members that are gone.")
            .fills(Fills::ByOperators)
            .at(region.cluster().members().listed().len(), Membership::MEMBERS_MAX),
        Resource::count(
            "unplanned_failovers",
            "unplanned failovers per table",
            "Bring back or remove a member that is away, and find out why the home keeps failing.",
        )
        .fills(Fills::WithTime)
        .at(failovers.unwrap_or(0), Reign::CUTS_MAX),
        Resource::count(
            "tokens",
            "the valid tokens",
            "Revoke unused tokens, and give users and devices JWTs instead.",
        )
        .fills(Fills::WithTime)
        .at(region.access().tokens().count_valid(), TokenSet::TOKENS_MAX),
        Resource::count(
            "token_records",
            "the tokens, with revoked and expired ones",
            "Give new tokens an expiry, or use JWTs. A revoked token without an expiry counts for ever.",
        )
        .fills(Fills::WithTime)
        .at(region.access().tokens().count_records(), TokenSet::RECORDS_MAX),
    ]
}

/// Counts the failovers whose void writes a table remembers.
fn cuts(reign: &Reign) -> usize {
    reign.ends.iter().filter(|end| end.cut.is_some()).count()
}

fn queues(region: &Region) -> Vec<Resource> {
    let settings = region.settings();
    vec![
        Resource::count(
            "feeds",
            "the streams of the change feed and the live feeds of devices",
            "Raise changes.streams_max and http.connections_max, or spread the clients over more regions.",
        )
        .set_by("changes.streams_max")
        .at(region.feed().consumers(), settings.changes.streams_max),
        Resource::count(
            "waiting_requests",
            "the requests that wait for other regions",
            "Check `tombolo links`. If they are healthy, raise http.waiting_requests_max.",
        )
        .set_by("http.waiting_requests_max")
        .fills(Fills::InBursts)
        .at(region.peers().waiting_requests(), settings.http.waiting_requests_max),
        Resource::bytes(
            "held_back_changes",
            "changes waiting for earlier ones",
            "Repair the link that `tombolo links` shows as down or lagging.",
        )
        .set_by("replication.held_back_bytes_max")
        .fills(Fills::InBursts)
        .at(region.metrics().held_back_bytes.get(), settings.replication.held_back_bytes_max),
        Resource::bytes(
            "unconfirmed_writes",
            "the unconfirmed writes of one table",
            "Repair the link to the follower that `tombolo links` shows as down or lagging.",
        )
        .fills(Fills::InBursts)
        .at(region.metrics().tentative_bytes.get(), Overlay::tentative_limit(settings.memory_bytes_max())),
        Resource::count(
            "audit_queue",
            "the audit entries that wait for the disk",
            "Check the disk, and stop a client that floods the admin listener.",
        )
        .fills(Fills::InBursts)
        .at(region.access().audit().waiting(), AUDIT_QUEUE_MAX),
    ]
}

/// PostgreSQL stops all writes before its transaction ids wrap around, so they are a resource.
pub(super) fn wraparound(ids: TransactionIds) -> Resource {
    Resource::count(
        "database_wraparound",
        "the database's transaction ids before a wraparound",
        "Drop unused replication slots, end old and prepared transactions, and then run VACUUM in each \
         database of the server. At the limit, PostgreSQL refuses all writes.",
    )
    .fills(Fills::WithTime)
    .at(ids.used, ids.limit)
}

#[cfg(test)]
mod tests {
    use tombolo_causality::{Incarnation, RegionId, ReplicaId};
    use tombolo_replication::{Cut, ReignEnd};

    use super::*;

    #[test]
    fn only_a_failover_that_voids_writes_counts() {
        let replica = ReplicaId::new(RegionId::new("a").unwrap(), Incarnation(1));
        let end = |cut| ReignEnd { epoch: 1, replica, accepted: 0, fenced_by: None, cut };
        let reign = Reign { ends: vec![end(None), end(Some(Cut::Open))], ..Reign::default() };
        assert_eq!(cuts(&reign), 1);
    }
}
