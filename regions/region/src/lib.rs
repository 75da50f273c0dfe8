//! This crate assembles a [`Region`] from its actors and from the services of data types. It serves all protocols
//! through one [`Client`].
//!
//! ```text
//! Client ─▶ escrow, texts, redis_cache, resolvers ─▶ handles ─▶ actors
//!                     ▲                                           │
//!                     └─────────────── commits ───────────────────┘
//! ```
//!
//! Each service owns its state and its tasks. It learns of commits as a
//! [`CommitListener`](tombolo_actors::CommitListener), and writes through the leader as a client does.
//!
//! Each folder uses only those before it: `sweep`, `folding`, `texts`, `rendering`, `resolvers`, `escrow`,
//! `redis_cache`, `redis_stranded`, `region`, `client`.

mod client;
mod disk_reserve;
mod escrow;
mod folding;
mod quotas;
mod redis_cache;
mod redis_stranded;
mod region;
mod rendering;
mod resolvers;
mod sweep;
mod texts;

pub use client::{
    AcceptedWrite, Answered, ChangedKeys, CheckedView, Client, ClientContext, Commands, Executed,
    FeedAccess, FeedRange, FeedSelection, GrantedKey, HttpForm, LocalDocuments, Rehearsal,
    Rehearsed, RestrictedRegion, Selected, Subscription, find_table,
};
pub use escrow::{Deficit, Deficits, Escrow};
pub use folding::{Fold, FoldMetrics, Folded, ResolverFailure};
pub use redis_cache::{CacheReservation, RedisCache, RedisTableSize};
pub use region::Region;
pub use rendering::{Rendering, render, rendering_bytes};
pub use resolvers::Resolvers;
pub use texts::{SurplusText, TextMetrics, TextWatch, Texts};

// The crates above take these from here, and need no dependency on the actors.
pub use tombolo_actors::ChangeWarning;
#[cfg(feature = "planted-bugs")]
pub use tombolo_actors::planted;
pub use tombolo_actors::{
    AUDIT_QUEUE_MAX, AgreementReport, Applied, ArchiveStatus, AtomicTransitions, Audit, AuditEvent,
    Authored, Backlog, BreakerStatus, ChangeAnnotation, CompletedBackup, ConfirmationScope,
    DeadlineEntry, DeadlinePage, DeciderNotes, DirectoryReport, ErasureAnswers, ForeignBackup,
    ForkRecovery, ForkRecoveryError, ForkedDisk, ForwardAnswer, ForwardError, ForwardHandler,
    ForwardReply, ForwardRequest, Found, GroupTransitions, Guarantees, HomeReport, Impairment,
    KeyRange, KeyedAttempt, KnownSpaces, LeaderTable, LinkState, LinkStatus, MemberAnswer,
    MemberError, MembershipReport, MovePreview, Needed, NewToken, Node, NodeMetrics, Nodes,
    Observer, PauseError, PeerVerification, Prefetched, Procedure, ProcedureWrite, Process,
    RecordedBy, RegionBackupError, RegionRestoreError, RequestError, ResyncError, Rewritten,
    RouteError, Shortfall, SpacesStatus, StartError, StoppedRegion, StrandedWrite, SubmitError,
    Supervisor, TableAnswer, TableError, TokenError, Tokens, Transition, TransitionListener,
    TunnelEndpoint, Unverified, Verification, VerifyError, ViewMark, Witness, WriteAnswer,
    current_space, host, in_space, inspect_directory, memory, metrics, open_backup, recover_fork,
    restore, restore_to_database, store_options,
};
