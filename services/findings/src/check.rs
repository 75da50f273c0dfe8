//! This table declares each check once: its name, and what it finds. Every finding belongs to one of them.
//!
//! Scripts rely on the names. The texts make up the table of checks in docs/reference/command-line.md, so their
//! links start there. After a change, run `ops/manual/generate`.

macro_rules! checks {
    ($($check:ident($name:literal) running: $running:literal stopped: $stopped:literal)*) => {
        /// The subject of a finding.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum Check {
            $(#[doc = $name] $check,)*
        }

        impl Check {
            /// All checks, in the order of the manual.
            pub const ALL: &[Self] = &[$(Self::$check,)*];

            /// Returns the name that `tombolo doctor` prints.
            pub fn name(self) -> &'static str {
                [$($name,)*][self as usize]
            }

            /// Says what it finds in a running cluster. The text is empty if it does not apply there.
            pub fn finds_in_running_cluster(self) -> &'static str {
                [$($running,)*][self as usize]
            }

            /// Says what it finds in a stopped region. The text is empty if it does not apply there.
            pub fn finds_in_stopped_region(self) -> &'static str {
                [$($stopped,)*][self as usize]
            }
        }
    };
}

checks! {
    Agreement("agreement")
        running: "no majority or no leader in the \
            [Raft group](../operating/members.md#consensus-the-raft-group); a space of two \
            regions without a witness"
        stopped: ""
    Backups("backups")
        running: "a scheduled backup that is older than two intervals; without a schedule, no \
            backup in the cluster for 26 hours; a space without a schedule or a bucket, \
            although `default` has one; a newest backup with an old list of spaces; an archive \
            that is stalled, or had a gap within the last hour. Before the \
            first backup, the time counts from the region's start"
        stopped: ""
    Capacity("capacity")
        running: "a resource other than the disk and the memory near its limit; refusals for lack \
            of room; a member that stays away"
        stopped: ""
    Certificates("certificates")
        running: "a certificate that has expired, or has under 60 days left; a short-lived one has \
            [less notice](../operating/tls.md#renew-a-certificate)"
        stopped: "the same; a missing file; a wrong name, key or CA"
    Clocks("clocks")
        running: "a clock that is off by more than `leader.clock_skew_ms_max`, and whose it is"
        stopped: ""
    Database("database")
        running: ""
        stopped: "a database in `storage.url` that a node could not use, or that [lacks the \
            data](../operating/postgres.md#an-empty-database) that the node knows of. The check creates \
            nothing, and reads no items"
    Directory("directory")
        running: ""
        stopped: "a damaged or missing file; a space's missing directory; another region's data; a \
            newer format; an interrupted restore; a file of another owner"
    Feed("feed")
        running: "a change feed whose limit of bytes cuts its history to under half of \
            `changes.retention_s`, and the bytes that it would need"
        stopped: ""
    Items("items")
        running: "a bounded counter below its floor; a custom resolver that fails; a write that counted \
            twice, or content that expired too early"
        stopped: ""
    Losses("losses")
        running: "an event of the last seven days that \
            [may have lost acknowledged writes](../concepts/guarantees.md#the-record-of-losses), \
            or a part of a transaction"
        stopped: ""
    Memory("memory")
        running: "memory near its limit"
        stopped: ""
    Nodes("nodes")
        running: "a region in a database with only one [node](../operating/postgres.md#add-a-node); \
            a node that runs another release, has the lease holder's address, or serves no reads"
        stopped: ""
    Reachability("reachability")
        running: "a region or witness that nobody reaches; a cut link; a link that works in one \
            direction only; an open [circuit breaker](../concepts/replication.md#circuit-breakers); \
            a connected region that sends no report"
        stopped: "a peer whose replication port this machine cannot dial"
    Redis("redis")
        running: "a queue or a lock that several regions use, in a database without a home"
        stopped: ""
    Region("region")
        running: "a region that was removed, copies a snapshot, has a hanging disk, lacks file \
            descriptors, has not finished the recovery of a fork, or has set changes aside"
        stopped: "a region that was removed, or has set changes aside"
    Replication("replication")
        running: "a paused link; a lag of 10 s or more; a peer that needs a snapshot. Each is an \
            error if it stops a table"
        stopped: "a paused link"
    Security("security")
        running: "an unprotected listener beyond loopback; an identity provider's [key set that \
            cannot be read](../alerts/jwks-stale.md), which is an error if the region has no \
            keys"
        stopped: "an unprotected listener beyond loopback"
    Settings("settings")
        running: "a value that differs between regions, unless it is a secret, belongs to one \
            region or is a default everywhere; a section `[spaces.NAME]` for no space"
        stopped: "an invalid setting; a section `[spaces.NAME]` for no space"
    Space("space")
        running: "a disk that is full or near its limit"
        stopped: "a disk with under a tenth free"
    Spaces("spaces")
        running: "as errors, a space's copy or witness that has failed, and a space of which no \
            copy answers; as warnings, a copy that is still founding, joining, leaving or \
            erasing, and a space that could not be examined"
        stopped: "a copy that is not erased yet; a directory in `spaces` that the region does not \
            list"
    Tables("tables")
        running: "a table that has lost its leader or followers, or has fewer copies \
            than usual; a takeover that has lasted 5 s; writes that wait for lagging followers; \
            [two tables of one name](../concepts/data-types.md#two-tables-of-one-name); as a notice, a \
            table that is away from its [declared home](../operating/failover.md#move-the-leaders-back). \
            While the asked region reaches all others, also a table that would \
            stop with the loss of one region: through a home without automatic failover, \
            `sync`, a quorum of all, too few voters or a single copy"
        stopped: ""
    Versions("versions")
        running: "members that run different releases"
        stopped: ""
}
