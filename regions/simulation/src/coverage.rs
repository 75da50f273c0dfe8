//! Coverage counts injected faults and recovery paths. A swarm proves nothing about a path that it never
//! takes.

use core::fmt;

macro_rules! counted {
    ($(#[$doc:meta])* $name:ident { $($variant:ident => $text:literal,)* }) => {
        $(#[$doc])*
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        pub enum $name {
            $(#[doc = $text] $variant,)*
        }

        impl $name {
            /// All variants.
            pub const ALL: &'static [Self] = &[$(Self::$variant,)*];

            /// Returns the display name.
            pub fn name(self) -> &'static str {
                match self { $(Self::$variant => $text,)* }
            }
        }

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str(self.name())
            }
        }
    };
}

counted! {
    /// A fault that the world injects.
    FaultKind {
        ProcessKilled => "process killed",
        PowerCut => "power cut",
        CrashAtCall => "crash during a disk operation",
        CrashInRecovery => "crash during recovery",
        ProcessPaused => "process paused",
        GracefulRestart => "graceful restart",
        SyncFailed => "fdatasync failed",
        DiskLied => "fdatasync reported false success",
        DiskFull => "disk full",
        DiskSlow => "slow disk",
        ImageRestored => "old image restored",
        DirectoryLost => "directory lost",
        LinkCut => "link cut both ways",
        LinkCutOneWay => "link cut one way",
        LinkFlapped => "link flapped",
        RegionCutOff => "region cut off from all",
        LinkSlow => "link slowed",
        LinkThin => "link with little bandwidth and a queue",
        LargePacketsLost => "large packets lost",
        ConnectionReset => "connection reset",
        FrameDuplicated => "frame duplicated",
        FrameReordered => "frames reordered",
        FrameTruncated => "frame truncated",
        FrameFlipped => "bit flipped in a frame",
        FrameUnknown => "frame of an unknown kind",
        FrameReplayed => "batch replayed",
        ClockSkewed => "clock off",
        ClockJumpedAhead => "clock jumped ahead",
        ClockJumpedBack => "clock jumped back",
        ClockFarAhead => "clock days ahead",
        ClockDrifted => "clock drifts",
        LinkPaused => "link paused by an operator",
        RegionRemoved => "region removed from the cluster",
        OrdererRemoved => "sequencer removed",
        DirectoryCloned => "directory cloned after its process had ended",
        BackupRestored => "backup restored",
        RegionAdded => "region added to the cluster",
        RegionReturned => "removed region added again",
        ProcessUpgraded => "process upgraded to a newer protocol",
        NewerKindWritten => "change of a kind that older processes do not know",
        AnswerLost => "answer lost on its way to the client",
        RowSetBack => "row lost or rolled back in the state file",
        StartedTwice => "second process on a copied directory",
        ChangeForged => "invalid change sent by a peer",
        DatabaseAnswersLost => "answers of a database lost",
        DatabaseRestarted => "database restarted",
        DatabaseRolledBack => "database restored to an earlier time",
        HolderFrozen => "holder frozen until after a takeover",
        ArchiverCrashed => "crash of an archiver",
        HistoryForked => "forked copy of a directory restored",
        PutBackDuringOutage => "regions put back while another is down",
        DiskHung => "disk hangs",
        DialsOutBarred => "region cannot dial",
        DialsInBarred => "region cannot be dialled",
        WitnessKilled => "witness killed",
        WitnessCutOff => "link to the witness cut",
        WitnessLost => "directory of the witness lost",
        PeersDown => "all other regions down",
        OthersDown => "all other regions and the witness down",
    }
}

counted! {
    /// A code path on which a region handles or recovers from a fault.
    PathKind {
        Reopened => "region started from its directory",
        Materialized => "layer written to the state file",
        IncarnationConfirmed => "incarnation confirmed by all peers",
        IncarnationBegun => "new incarnation begun",
        DamageRefused => "damaged directory refused",
        LookedThrough => "state file checked after a power cut",
        Renewed => "files rewritten after a failed fsync",
        CleanStop => "clean stop",
        LinkUp => "link connected",
        HeldBack => "change held back for its dependencies",
        FrameRefused => "frame refused",
        FrameSplit => "frame sent in parts",
        SilenceNoticed => "breaker opened by silence",
        PaddingLost => "link down for lack of large packets",
        DialFailed => "connection failed and retried",
        StorageFull => "write refused for a full disk",
        RoomAgain => "space freed after a full disk",
        OverlayFull => "no layer can be sealed, so large writes wait",
        WaitedForSession => "request waited for its session",
        Forwarded => "request forwarded",
        RefusedStale => "request refused as stale",
        SessionLetGo => "session dropped lost writes",
        Repeated => "idempotent request replayed",
        RepeatedFromState => "idempotent request replayed from the state",
        SeveralWritten => "several items written as one change",
        ConditionUnmet => "condition unmet",
        PastTheLog => "peer behind the journal",
        CatchUpBegun => "state transfer started",
        CatchUpWaited => "state transfer waited for its peer",
        SpoolBegun => "log spooled during a state transfer",
        JournalOutlasted => "state transfer outlasted the donor's journal",
        SpoolReplayed => "spool applied after a copy",
        SpoolClosed => "state transfer went on without its spool",
        CaughtUp => "state transfer finished",
        TakenBackFirst => "snapshot copied before serving",
        BeforeTheCut => "region reset after writing behind the purge horizon",
        CatchUpBrokenOff => "state transfer aborted and restarted",
        GivenUp => "unrecoverable changes given up",
        RefusedSilent => "request refused while catching up",
        ComparedSame => "regions compared and found the same",
        Compared => "data compared with a peer",
        NotCompared => "comparison aborted",
        Repaired => "items found different and repaired",
        Quarantined => "invalid change quarantined",
        CutAgreed => "tombstone purge horizon agreed",
        ItemForgotten => "deleted item gone from the state file",
        ConflictKept => "lost write kept as a conflict",
        ConflictSettled => "conflict settled",
        SettlementUndone => "settled conflict reopened",
        MemberAdded => "link to an added region opened",
        MemberRemoved => "link to a removed region closed",
        RemovalLearned => "own removal learned from the log",
        RemovalTold => "own removal learned from a refusal",
        RemovedRefused => "removed region refused",
        WriteOfRemovedRefused => "write refused by a removed region",
        ProtocolRefused => "connection refused: no protocol in common",
        NewerKindRefused => "frame of a newer kind refused",
        NewcomerWrote => "write in an added region",
        NewcomerOutdated => "re-added region reset from an outdated directory",
        SecondRefused => "second process refused",
        SecondLetIn => "second process admitted: no peer knew of the first",
        ForkFound => "forked history refused",
        ForkRewritten => "forked writes rewritten under new ids",
        ForkGivenUp => "forked history given up: no log reaches the fork",
        ForkRecovered => "forked history recovered",
        LeaseEnded => "lease ended and asked for again",
        HolderDeposed => "replaced holder stopped by itself",
        IncarnationInherited => "incarnation kept by a takeover while a peer was silent",
        RollbackNoticed => "restored database noticed by a node",
        PagedInFile => "pages written to a state file",
        RunInLargeFile => "sorted run kept in a large state file",
        PagedInDatabase => "pages written to a database",
        LargeItemLoaded => "large item loaded",
        LargeItemEvicted => "large item evicted",
        JoinedBeside => "large item joined beside the leader",
        TurnTaken => "large write run in a turn",
        PreparedBeside => "change prepared beside the leader",
        Transferred => "transfer committed at a home",
        IndexCompared => "index compared with a scan",
        ExpiredMerged => "writes to an expired document merged",
        ConversionsAdded => "two conversions of a plain value added up",
        PlainValueLost => "plain value lost to a newly declared counter",
        SpaceErased => "space dropped, and erased by all its regions",
        ChangeConsumed => "entry of the change feed consumed",
        UnmatchedWatched => "watcher told that an item does not match",
        PositionExpired => "consumer scanned again",
        VoidVersionRefused => "void version refused after a collection",
        LeaseRenewed => "lease renewed beside strong reads",
        HomeOutlived => "session and feed position outlived their home",
        ConflictsPruned => "conflicts of idle items pruned",
        Sold => "stock sold",
        CheckedOut => "stock sold in a transaction",
        BelowFloor => "sale refused as below the floor",
        AllowanceExhausted => "sale refused for unreachable shares",
        StockDeleted => "bounded counter deleted",
        SoldOut => "remaining stock sold in one region",
        DeficitReported => "deficit reported",
        ReportedByMajority => "share reported by a majority only",
        Resolved => "conflict resolved by a function",
        LeftUnresolved => "conflict left unresolved by a function",
        RevisionStored => "revision stored",
        BranchesCompared => "branches of a revision tree compared",
        TextEdited => "text edited",
        TextCompacted => "text compacted during edits",
        TextsCompared => "text compared with its acknowledged edits",
        RedisBlocksCompared => "bitmap and HyperLogLog compared with their commands",
        RedisCleared => "Redis collection cleared by version",
        RedisKeyCompared => "Redis key compared with its commands",
        PoppedAtHome => "Redis list popped at its home",
        RedisStreamCompared => "Redis stream compared with its commands",
        DeliveredToGroup => "Redis stream entry delivered to a group",
        LockedThroughPeer => "Redis lock granted to a forwarded command",
        RedisEvicted => "Redis cache evicted down to its bound",
        RedisCombined => "writes of Redis connections combined",
        RedisRanLong => "long Redis command run in the background",
        RedisOvertaken => "long Redis command overtaken",
        WatchCommitted => "watched Redis transaction committed",
        LaggingWatchAborted => "Redis transaction aborted after WATCH in a lagging region",
        RedisRepliesCompared => "Redis list compared with its replies",
        ForwardedKeyRetried => "key retried in the region that forwarded it",
        RetriedAfterRestart => "key retried in its region after a restart",
        RetriedElsewhere => "key retried in another region",
        DoubledAcrossFailover => "key counted by two homes",
        DoubleReported => "double reported with its item and amount",
        DoubleExcepted => "double hidden by a state transfer",
        RedisHomeReplaced => "Redis home replaced under load",
        RedisWaitedOut => "Redis pipeline answered across a failover",
        RedisLeftUncertain => "Redis pipeline left uncertain where a fault excuses it",
        PositionTakenBack => "consumer went on with unshipped changes of a deposed home",
        ServedAroundCut => "calls served by a home behind a cut link",
        ClaimedAroundCut => "claim granted by a leader behind a cut link",
        HotImageBack => "image of a running region put back",
        ColdImageBack => "image of a stopped region put back",
        AllPutBack => "all regions of a cluster put back",
        AgreementForked => "agreed changes forked by voters that were put back",
        LostVersionRefused => "version of a lost write refused",
        ReusedVersionRefused => "version refused although its sequences were used again",
        LostPositionExpired => "position of a lost write expired",
        LostSessionTold => "session told of a lost write",
        SurvivingVersionPassed => "version of surviving writes accepted",
        SurvivingPositionPassed => "position of surviving writes continued",
        ArchiveEnded => "archive ended by a gap",
        RestoredToTime => "restore to a time compared with its changes",
        LaterArchiveRestored => "late change restored from a later backup's archive",
        ClockOutvoted => "change stamped by the majority's clock",
        OwnTimeWritten => "item that is ahead written under a right clock",
        MisdatedPieceRestored => "piece restored that a wrong clock has dated later",
        LeftOutWithItsCause => "change left out of a restore with its cause",
        MemberUnheard => "member named as unheard by a restore",
        PromiseExcused => "broken promise excused by an incident",
        VoidedReplaced => "region replaced after a cut below its commit point",
        CutUnguarded => "cut below a commit point during an upgrade",
        AllVoided => "every region with data voided",
        HomeMoved => "home moved by an operator",
        FailoverSeen => "unplanned failover seen by a region",
        Promoted => "survivor promoted",
        PromotionNeedless => "promotion skipped because a majority exists",
        StrategyChanged => "strategy or acks changed online",
        StrongRead => "strong read answered",
        QuorumRead => "quorum read answered",
        WriteUnconfirmed => "write left unconfirmed",
        WriteVoided => "unconfirmed write discarded by a failover",
        ClaimGranted => "global claim granted",
    }
}

impl FaultKind {
    /// Returns true if it cannot strike a region that keeps its storage in a database.
    pub(crate) fn needs_files(self) -> bool {
        matches!(
            self,
            Self::CrashAtCall
                | Self::SyncFailed
                | Self::DiskLied
                | Self::DiskFull
                | Self::ImageRestored
                | Self::DirectoryCloned
                | Self::BackupRestored
                | Self::StartedTwice
                | Self::HistoryForked
        )
    }

    /// Returns true if only the scenarios of [`crate::Workload::Strategies`] must meet this fault.
    pub fn is_strategies_only(self) -> bool {
        self > Self::HistoryForked
    }
}

impl PathKind {
    /// Returns true if only the scenarios of [`crate::Workload::Strategies`] must take this path.
    pub fn is_strategies_only(self) -> bool {
        self >= Self::HomeMoved
    }

    /// Returns true if only an application, an archive or a rare loss takes this path.
    pub fn is_application_only(self) -> bool {
        (Self::Transferred..Self::HomeMoved).contains(&self)
    }
}

/// The counts of faults and paths.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Coverage {
    faults: Vec<u64>,
    paths: Vec<u64>,
}

impl Default for Coverage {
    fn default() -> Self {
        Self { faults: vec![0; FaultKind::ALL.len()], paths: vec![0; PathKind::ALL.len()] }
    }
}

impl Coverage {
    pub(crate) fn fault(&mut self, fault: FaultKind) {
        self.faults[fault as usize] += 1;
    }

    pub(crate) fn path(&mut self, path: PathKind) {
        self.paths[path as usize] += 1;
    }

    pub(crate) fn has_fault(&self, fault: FaultKind) -> bool {
        self.faults[fault as usize] > 0
    }

    pub(crate) fn has_path(&self, path: PathKind) -> bool {
        self.paths[path as usize] > 0
    }

    /// Adds another world's counts.
    pub fn add(&mut self, other: &Self) {
        let counts = self.faults.iter_mut().zip(&other.faults);
        for (count, other) in counts.chain(self.paths.iter_mut().zip(&other.paths)) {
            *count += other;
        }
    }

    /// Returns the count of each fault.
    pub fn faults(&self) -> impl Iterator<Item = (FaultKind, u64)> + '_ {
        FaultKind::ALL.iter().copied().zip(self.faults.iter().copied())
    }

    /// Returns the count of each path.
    pub fn paths(&self) -> impl Iterator<Item = (PathKind, u64)> + '_ {
        PathKind::ALL.iter().copied().zip(self.paths.iter().copied())
    }
}
