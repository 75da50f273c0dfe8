//! A connection with `CLIENT TRACKING` names the keys of each read before it runs, and ends its reads once their
//! replies are buffered.

use std::sync::Arc;

use tombolo_keyspace::{KeyAccess, item_key};
use tombolo_redis_executor::{Invocation, PipelineAuthor, error_reply};
use tombolo_replication::access::Scope;
use tombolo_resp::{Bytes, Reply};

use super::commands::{CommandResult, unknown_subcommand};
use super::{Closed, RedisConnection};
use crate::ServerState;
use crate::error::syntax;
use crate::events::Audience;
use crate::tracking::{TrackingMode, TrackingOptions};

/// Keeps a connection in the tracking table, until it is dropped.
pub(super) struct ClientTracking {
    server: Arc<ServerState>,
    id: usize,
    options: TrackingOptions,
    /// True if `CLIENT CACHING` has reversed the mode's default for the next command or transaction.
    is_reversed: bool,
    is_reading: bool,
}

impl ClientTracking {
    fn new(server: &Arc<ServerState>, id: usize) -> Self {
        server.events.add_listener(Audience::Tracking);
        let options = TrackingOptions::default();
        Self { server: Arc::clone(server), id, options, is_reversed: false, is_reading: false }
    }

    /// Tracks the keys that commands are about to read, if the client wants that.
    pub(super) fn begin_reads(&mut self, invocations: &[Invocation]) {
        let is_wanted = match self.options.mode {
            TrackingMode::Reads | TrackingMode::Broadcast => true,
            TrackingMode::OptIn => self.is_reversed,
            TrackingMode::OptOut => !self.is_reversed,
        };
        if is_wanted {
            self.begin_all_reads(invocations);
        }
    }

    pub(super) fn begin_all_reads(&mut self, invocations: &[Invocation]) {
        for Invocation { command, request, .. } in invocations {
            if command.access != KeyAccess::Read && !command.is_script() {
                continue;
            }
            // A longer key never exists.
            for key in command.keys_of(request).filter(|key| item_key(key).is_some()) {
                self.is_reading = true;
                self.server.with_tracking(|table| table.begin_read(self.id, key));
            }
        }
    }

    fn flags(&self) -> Vec<&'static str> {
        let TrackingOptions { mode, redirect, skips_own_writes, .. } = self.options;
        let flags = [
            ("on", true),
            ("bcast", mode == TrackingMode::Broadcast),
            ("optin", mode == TrackingMode::OptIn),
            ("caching-yes", mode == TrackingMode::OptIn && self.is_reversed),
            ("optout", mode == TrackingMode::OptOut),
            ("caching-no", mode == TrackingMode::OptOut && self.is_reversed),
            ("noloop", skips_own_writes),
            ("broken_redirect", redirect.is_some_and(|id| self.server.clients.get(id).is_none())),
        ];
        flags.into_iter().filter_map(|(flag, is_set)| is_set.then_some(flag)).collect()
    }
}

impl Drop for ClientTracking {
    fn drop(&mut self) {
        self.server.with_tracking(|table| table.disable(self.id));
        self.server.events.remove_listener(Audience::Tracking);
    }
}

impl RedisConnection<'_> {
    pub(super) fn set_tracking(&mut self, switch: &[u8], options: &[Bytes]) -> CommandResult {
        let options = TrackingOptions::parse(options)?;
        match &*switch.to_ascii_lowercase() {
            b"on" => self.start_tracking(options)?,
            b"off" => self.stop_tracking(),
            _ => return Err(syntax()),
        }
        Ok(Reply::OK)
    }

    fn start_tracking(&mut self, options: TrackingOptions) -> Result<(), Reply> {
        self.client.context.grants().check_some_table(Scope::Read).map_err(error_reply)?;
        if options.redirect.is_some_and(|id| self.visible_client(id).is_none()) {
            return Err(Reply::error("ERR The client ID you want redirect to does not exist"));
        }
        let options = options.after(self.tracking.as_ref().map(|tracking| &tracking.options))?;
        let id = self.entry.id;
        let principal = self.client.context.principal.clone();
        let percent = self.server.region.settings().jwt.pool_percent_max;
        self.server.with_tracking(|table| table.enable(id, &options, principal, percent))?;
        self.entry.facts.lock().redirect = Some(options.redirect.unwrap_or(0));
        self.client.author = if options.skips_own_writes {
            PipelineAuthor::Connection(id)
        } else {
            PipelineAuthor::Anyone
        };
        self.tracking.get_or_insert_with(|| ClientTracking::new(&self.server, id)).options =
            options;
        Ok(())
    }

    pub(super) fn stop_tracking(&mut self) {
        self.tracking = None;
        self.client.author = PipelineAuthor::Anyone;
        self.entry.facts.lock().redirect = None;
    }

    pub(super) fn set_caching(&mut self, arguments: &[Bytes]) -> CommandResult {
        let [choice] = arguments else { return unknown_subcommand("client", "caching") };
        let (mode, refusal) = match &*choice.to_ascii_lowercase() {
            b"yes" => (TrackingMode::OptIn, "ERR CLIENT CACHING YES needs tracking in OPTIN mode"),
            b"no" => (TrackingMode::OptOut, "ERR CLIENT CACHING NO needs tracking in OPTOUT mode"),
            _ => return Err(syntax()),
        };
        let tracking = self.tracking.as_mut().filter(|tracking| tracking.options.mode == mode);
        tracking.ok_or_else(|| Reply::error(refusal))?.is_reversed = true;
        Ok(Reply::OK)
    }

    /// Ends the effect of `CLIENT CACHING`, once the command or transaction after it is dispatched.
    pub(super) fn end_caching(&mut self) {
        if let Some(tracking) = &mut self.tracking
            && self.multi.is_none()
        {
            tracking.is_reversed = false;
        }
    }

    pub(super) fn redirection(&self) -> Reply {
        self.entry.facts.lock().redirect.map_or(Reply::Integer(-1), Reply::count)
    }

    pub(super) fn tracking_info(&self) -> Reply {
        let flags = self.tracking.as_ref().map_or_else(|| vec!["off"], ClientTracking::flags);
        let prefixes = self.tracking.iter().flat_map(|tracking| &tracking.options.prefixes);
        Reply::Map(vec![
            Reply::bulk("flags"),
            Reply::Set(flags.into_iter().map(Reply::bulk).collect()),
            Reply::bulk("redirect"),
            self.redirection(),
            Reply::bulk("prefixes"),
            Reply::Array(prefixes.cloned().map(Reply::Bulk).collect()),
        ])
    }

    /// Releases the invalidations that have waited for the buffered replies.
    pub(super) async fn end_reads(&mut self) -> Result<(), Closed> {
        let have_read = core::mem::take(&mut self.client.has_read);
        let Some(tracking) = self.tracking.as_mut().filter(|tracking| tracking.is_reading) else {
            return Ok(());
        };
        tracking.is_reading = false;
        if tracking.options.redirect.is_some() {
            // The replies leave before another connection sends their invalidations.
            self.pause().await?;
        }
        self.server.with_tracking(|table| table.end_reads(self.entry.id, have_read));
        Ok(())
    }
}
