//! This table declares every route once. The router, the checks of access, the audit log, the labels of metrics
//! and the API reference all read it.
//!
//! `admin("/v1/members").get(State).post(AllSpaces(Administer))` says that only the admin listener serves this path,
//! that it takes these two methods, and which [rule](super::Rule) each of them has.

use tombolo_replication::access::Scope::{Administer, Monitor, Operate, Read, Write};

use super::Property::{
    ChangesNothing, Console, FollowersRead, HasEntries, KeyInQuery, NeedsData, NotForwarded,
    PeersAct, PeersRead, Unaudited,
};
use super::Rule::{AllSpaces, Any, AnySpace, Cluster, Open, Page, Scope, Settle, State, Table};
use super::row::{RouteRow, admin, api};
use super::rule::CHANGE_TABLE;

macro_rules! routes {
    ($($route:ident = $row:expr;)*) => {
        /// A resource of the REST API, without the values of its path's variables.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub(crate) enum Route {
            $($route,)*
        }

        const ROUTE_COUNT: usize = [$(Route::$route,)*].len();

        impl Route {
            /// All routes, in the order of their discriminants.
            pub(crate) const ALL: [Self; ROUTE_COUNT] = [$(Self::$route,)*];

            pub(super) fn row(self) -> &'static RouteRow {
                static ROWS: [RouteRow; ROUTE_COUNT] = [$($row,)*];
                &ROWS[self as usize]
            }
        }
    };
}

// The router tries the rows in this order, so the frequent ones come early.
routes! {
    Tables = api("/v1/tables").get(Any).with(&[NeedsData]);
    Table = api("/v1/tables/{table}")
        .get(Any).put(CHANGE_TABLE).patch(CHANGE_TABLE).delete(CHANGE_TABLE)
        .with(&[NeedsData]);
    Item = api("/v1/tables/{table}/items/{key}")
        .get(Scope(Read)).put(Scope(Write)).patch(Scope(Write)).delete(Scope(Write))
        .with(&[NeedsData, Unaudited, FollowersRead]);
    ItemByQuery = api("/v1/tables/{table}/item")
        .get(Scope(Read)).put(Scope(Write)).patch(Scope(Write)).delete(Scope(Write))
        .with(&[NeedsData, Unaudited, FollowersRead, KeyInQuery]);
    Items = api("/v1/tables/{table}/items").get(Scope(Read)).with(&[NeedsData, FollowersRead]);
    History = api("/v1/tables/{table}/items/{key}/history").get(Scope(Read)).with(&[NeedsData]);
    HistoryByQuery = api("/v1/tables/{table}/item/history").get(Scope(Read))
        .with(&[NeedsData, KeyInQuery]);
    Indexes = api("/v1/tables/{table}/indexes").get(Any).with(&[NeedsData]);
    Index = api("/v1/tables/{table}/indexes/{name}").get(Scope(Read))
        .with(&[NeedsData, FollowersRead]);
    Transactions = api("/v1/transactions").post(Scope(Write))
        .with(&[NeedsData, Unaudited, HasEntries]);
    Batch = api("/v1/batch").post(Scope(Write)).with(&[NeedsData, Unaudited, HasEntries]);
    // A dry run has its own path. If it were a query parameter, a call that ignores it would write.
    BatchDryRun = api("/v1/batch/dry-run").post(Scope(Write))
        .with(&[NeedsData, Unaudited, HasEntries]);
    Reads = api("/v1/reads").post(Scope(Read))
        .with(&[NeedsData, ChangesNothing, FollowersRead, HasEntries]);
    Export = api("/v1/tables/{table}/export").post(Scope(Read)).with(&[NeedsData, ChangesNothing]);
    Import = api("/v1/tables/{table}/import").post(Scope(Write)).with(&[NeedsData, Unaudited]);
    Backlog = api("/v1/backlog").get(Scope(Write)).with(&[NeedsData]);
    // Each region serves its own feed, and a forwarded stream would never end.
    Changes = api("/v1/changes").get(Scope(Read)).post(Scope(Read))
        .with(&[NeedsData, ChangesNothing, FollowersRead, NotForwarded]);
    Conflicts = api("/v1/conflicts").get(Scope(Read)).with(&[NeedsData]);
    ConflictRestore = api("/v1/conflicts/{id}/restore").post(Settle).with(&[NeedsData]);
    ConflictDismiss = api("/v1/conflicts/{id}/dismiss").post(Settle).with(&[NeedsData]);
    ConflictUndo = api("/v1/conflicts/{id}/undo").post(Settle).with(&[NeedsData]);
    Region = api("/v1/region").get(State);
    Explain = api("/v1/access/explain").post(AnySpace).with(&[ChangesNothing]);
    Live = api("/livez").get(Open);
    Ready = api("/readyz").get(Open);

    Home = admin("/v1/tables/{table}/home").get(State).post(Table(Operate))
        .with(&[NeedsData, PeersRead]);
    RedisKey = admin("/v1/tables/{table}/redis-key").get(Scope(Read)).patch(Scope(Write))
        .with(&[NeedsData, KeyInQuery, PeersRead]);
    Resolvers = admin("/v1/resolvers").get(Cluster(Administer)).with(&[NeedsData]);
    Resolver = admin("/v1/resolvers/{name}")
        .get(Cluster(Administer)).put(Cluster(Administer)).delete(Cluster(Administer))
        .with(&[NeedsData]);
    Rehearsal = admin("/v1/tables/{table}/rehearsal").post(Table(Administer))
        .with(&[NeedsData, ChangesNothing]);
    Cluster = admin("/v1/cluster").get(Scope(Monitor));
    Digests = admin("/v1/digests").get(Scope(Monitor)).with(&[NeedsData, PeersRead]);
    Verify = admin("/v1/verify").post(Cluster(Operate)).with(&[NeedsData]);
    Backups = admin("/v1/backups").post(Cluster(Operate)).with(&[NeedsData]);
    Links = admin("/v1/links").get(State).with(&[PeersRead]);
    LinkPause = admin("/v1/links/{peer}/pause").post(Cluster(Operate)).with(&[PeersAct]);
    LinkResume = admin("/v1/links/{peer}/resume").post(Cluster(Operate)).with(&[PeersAct]);
    LinkResync = admin("/v1/links/{peer}/resync").post(Cluster(Operate)).with(&[PeersAct]);
    // A new member gets the tokens, and could take the place of a region that holds a space.
    Members = admin("/v1/members").get(State).post(AllSpaces(Administer)).with(&[PeersRead]);
    Member = admin("/v1/members/{region}").delete(AllSpaces(Administer));
    Spaces = admin("/v1/spaces").get(AnySpace).with(&[NeedsData, PeersRead]);
    Space = admin("/v1/spaces/{name}")
        .get(AnySpace).put(AllSpaces(Administer)).delete(AllSpaces(Administer))
        .with(&[NeedsData, PeersRead]);
    Promotion = admin("/v1/promotion").post(Cluster(Operate));
    Failover = admin("/v1/failover").post(Cluster(Operate));
    Settings = admin("/v1/settings").get(Scope(Monitor)).with(&[PeersRead]);
    Counts = admin("/v1/counts").get(Scope(Monitor)).with(&[PeersRead]);
    Series = admin("/v1/series").get(Scope(Monitor)).with(&[PeersRead]);
    Capacity = admin("/v1/capacity").get(Scope(Monitor)).with(&[PeersRead]);
    Verifications = admin("/v1/verifications").get(State).with(&[PeersRead]);
    // The messages of events name tables, so the grant must cover all of them.
    Events = admin("/v1/events").get(Cluster(Monitor)).with(&[PeersRead]);
    Tokens = admin("/v1/tokens").get(AllSpaces(Administer)).post(AllSpaces(Administer));
    Token = admin("/v1/tokens/{id}").delete(AllSpaces(Administer));
    Audit = admin("/v1/audit").get(Cluster(Administer)).with(&[PeersRead]);
    Metrics = admin("/metrics").get(Scope(Monitor));

    Root = api("/").get(Page);
    OpenApi = api("/openapi.json").get(Page);
    Docs = api("/docs").get(Page);
    DocsScript = api("/docs.js").get(Page);
    // The console makes its own calls with the viewer's token. Those calls are checked and audited.
    Console = admin("/console").get(Page).with(&[Console]);
    ConsoleScript = admin("/console.js").get(Page).with(&[Console]);
    ConsolePage = admin("/console/{page}").get(Page).post(Page).with(&[Console, Unaudited]);
}
