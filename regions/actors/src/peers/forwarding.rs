//! Forwarding lets a peer answer a request that this region cannot.
//!
//! Requests use their own connection, so none waits behind a batch. Their number, size and time are bounded.
//! Pausing a link aborts them. Behind a cut link they take a detour. The API layer supplies the handler, because this
//! crate does not know the API.

mod client;
mod detours;
mod in_flight;
mod server;

use core::fmt::Debug;
use core::pin::Pin;
use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock, Weak};

use parking_lot::Mutex;
use tombolo_causality::RegionId;
use tombolo_memory::MemoryBudget;
use tombolo_protocol::ForwardedRequest;
use tombolo_settings::Settings;

pub(crate) use self::client::ForwardClient;
pub(crate) use self::detours::Detours;
use self::detours::RELAY_PREFIX;
pub(crate) use self::server::ForwardServer;
pub use self::server::is_safe;
pub use crate::error::ForwardReply;
pub use crate::peers::links::{ForwardError, ForwardRequest};

/// The status of an empty reply that means "nothing was done".
pub const NOT_DONE: u16 = 503;

/// The status of an empty reply that means "possibly done, but the answer is too large to send".
pub const UNKNOWN: u16 = 504;

/// The only status that counts against a peer. 503 and 504 usually report on other regions.
pub const INTERNAL_ERROR: u16 = 500;

/// The method of a health check. Any answer passes.
const HEALTH_CHECK: &str = "PING";

/// The allowance for a forwarded request's key, headers and tokens.
const FORWARD_OVERHEAD_BYTES: usize = 64 << 10;

/// The allowance for a request of many entries: 4 MiB of text, whose typed form can be slightly longer.
const ENTRIES_BYTES: usize = (4 << 20) + (128 << 10);

/// The size limit of a typed body with Redis commands: the largest transaction, and the pipeline before it. It follows
/// no setting, because a receiver closes the connection over a longer frame. It needs protocol 6.
pub const FORWARDED_COMMANDS_BYTES_MAX: usize = 17 << 20;

/// Returns the size limit of a frame with a forwarded request.
pub(crate) fn request_bytes_max(settings: &Settings) -> usize {
    settings.http.value_bytes_max.max(FORWARDED_COMMANDS_BYTES_MAX) + FORWARD_OVERHEAD_BYTES
}

/// Returns the size limit of any other typed body. It leaves room for the headers of a trace in an older peer's frame.
pub fn body_bytes_max(settings: &Settings) -> usize {
    settings.http.value_bytes_max.max(ENTRIES_BYTES) + FORWARD_OVERHEAD_BYTES / 16 * 15
}

/// The future reply to a forwarded request.
pub type ForwardAnswer = Pin<Box<dyn Future<Output = ForwardReply>>>;

/// A handler for requests that peers forward.
pub trait ForwardHandler: Debug + Send + Sync {
    /// Answers a request from the region `from`. Only a relay may forward the request again.
    fn answer(self: Arc<Self>, from: RegionId, request: ForwardRequest) -> ForwardAnswer;
}

/// The handlers of the peers' requests. None keeps its region alive.
#[derive(Clone, Debug, Default)]
pub(crate) struct ForwardHandlers {
    requests: Arc<OnceLock<Weak<dyn ForwardHandler>>>,
    commands: Arc<OnceLock<Weak<dyn ForwardHandler>>>,
    /// The handler of the requests that name another region.
    relay: Arc<OnceLock<Weak<Detours>>>,
    /// The handlers of the regions' own requests.
    by_method: Arc<Mutex<BTreeMap<&'static str, Weak<dyn ForwardHandler>>>>,
    /// Each client's request holds a weak reference until it is answered.
    running: Arc<()>,
    /// The budget that counts the answers until they are sent.
    memory: MemoryBudget,
}

impl ForwardHandlers {
    pub(crate) fn new(memory: MemoryBudget) -> Self {
        Self { memory, ..Self::default() }
    }

    /// Sets the handler of client requests. Only the first call has an effect.
    pub(crate) fn set_request_handler(&self, handler: &Arc<dyn ForwardHandler>) {
        self.requests.get_or_init(|| Arc::downgrade(handler));
    }

    /// Sets the handler of a protocol's commands. Only the first call has an effect.
    pub(crate) fn set_command_handler(&self, handler: &Arc<dyn ForwardHandler>) {
        self.commands.get_or_init(|| Arc::downgrade(handler));
    }

    /// Sets the handler that passes requests on. Only the first call has an effect.
    pub(crate) fn set_relay(&self, detours: &Arc<Detours>) {
        self.relay.get_or_init(|| Arc::downgrade(detours));
    }

    /// Sets the handler of the requests with `method`, such as probes.
    pub(crate) fn set_method_handler(
        &self,
        method: &'static str,
        handler: Weak<dyn ForwardHandler>,
    ) {
        self.by_method.lock().insert(method, handler);
    }

    /// Returns true if no forwarded request of a client is running.
    pub(crate) fn is_idle(&self) -> bool {
        Arc::weak_count(&self.running) == 0
    }

    fn get(&self, request: &ForwardRequest) -> Option<Arc<dyn ForwardHandler>> {
        if request.target.starts_with(RELAY_PREFIX) {
            let relay: Arc<Detours> = self.relay.get()?.upgrade()?;
            return Some(relay);
        }
        let by_method = self.by_method.lock();
        if let Some(handler) = by_method.get(request.method.as_str()) {
            return handler.upgrade();
        }
        let is_commands = request.target == ForwardedRequest::COMMANDS;
        let handler = if is_commands { &self.commands } else { &self.requests };
        handler.get()?.upgrade()
    }
}

#[cfg(test)]
mod tests;
