//! This crate executes the commands of Redis clients in a region.
//!
//! `INCR` reads a key and writes it, and nothing may come between. So commands that write run in the leader. All other
//! writers wait meanwhile, so the leader gives up on long work, which begins again on a blocking thread.
//!
//! ```text
//! client ─▶ executor ─┬─ reads ─────────────────────────────────────▶ attempt on a view
//!                     └─ writes ─▶ combining ─▶ procedure ─▶ leader ─▶ attempt on its table ─▶ journal
//!
//! an attempt is too long ─▶ background: attempt on a view ─▶ procedure ─▶ leader checks the read set ─▶ journal
//! ```
//!
//! For example, a `SET` in Redis's database 3, which is the table `redis-3`, takes these steps:
//!
//! 1. The connection in `services/redis` parses it into a `unit`. Units that arrive together form a `pipeline`.
//! 2. The connection's `client` adds its session, and calls the `executor`.
//! 3. `combining` joins it to the pipelines of other connections that wait for the leader. Units that could delay
//!    others, such as scripts, go alone.
//! 4. They take the write pipeline of `regions/region` as one `procedure`. If the table's home is another region,
//!    `forwarding` sends the commands there instead.
//! 5. In the leader, an `attempt` executes the command of `shared/keyspace` on a draft of the key. The leader checks
//!    the grant, and makes one change of all drafts.
//! 6. After the sync, the connection that began the combination hands the others their replies.
//!
//! No reply rests on a write that is not durable. The crate has no sockets and no Lua. It takes time, threads and
//! random numbers from the region's [host](tombolo_region::host), so the simulation runs it as the server does.

mod allowance;
mod attempt;
mod background;
mod cache;
pub mod channel;
mod client;
mod combining;
mod cursors;
mod error;
mod events;
mod executor;
mod forwarded_scripts;
mod forwarding;
mod key_locks;
mod memory;
mod open_keys;
mod pipeline;
mod procedure;
mod read_set;
mod recording;
mod script_cache;
mod store;
mod unit;

pub use self::allowance::ScriptLimits;
pub use self::client::{ConnectionHistory, DeletionProgress, Frontend, RedisClient, WatchedKeys};
pub use self::combining::Combiner;
pub use self::error::error_reply;
pub use self::events::{CommandEvents, CommandListener, PipelineAuthor};
pub use self::executor::{ExecutionObserver, Executor, ScriptEngine};
pub use self::memory::REDIS_MEMORY_WAIT_MAX;
pub use self::pipeline::{DATABASES, Pipeline, table_of};
pub use self::script_cache::ScriptCache;
pub use self::unit::{Invocation, RepeatedScripts, Unit};
