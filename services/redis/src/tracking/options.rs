//! These are the options of `CLIENT TRACKING ON`, with the rules by which a second call changes them.

use std::collections::BTreeSet;

use tombolo_keyspace::{item_key, long_key_error};
use tombolo_resp::{Bytes, Reply};

use crate::error::{excerpt, integer, syntax};

/// The keys that a connection tracks.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum TrackingMode {
    /// The connection tracks every key that it reads.
    #[default]
    Reads,
    /// The connection tracks only the keys that it reads after `CLIENT CACHING YES`.
    OptIn,
    /// The connection tracks every key that it reads, except after `CLIENT CACHING NO`.
    OptOut,
    /// The connection tracks every key that begins with one of its prefixes.
    Broadcast,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct TrackingOptions {
    pub(crate) mode: TrackingMode,
    /// The connection that gets the invalidations instead.
    pub(crate) redirect: Option<usize>,
    pub(crate) skips_own_writes: bool,
    pub(crate) prefixes: Vec<Bytes>,
}

impl TrackingOptions {
    pub(crate) fn parse(arguments: &[Bytes]) -> Result<Self, Reply> {
        let mut options = Self::default();
        let mut arguments = arguments.iter();
        while let Some(option) = arguments.next() {
            match &option.to_ascii_lowercase()[..] {
                b"bcast" => options.set_mode(TrackingMode::Broadcast)?,
                b"optin" => options.set_mode(TrackingMode::OptIn)?,
                b"optout" => options.set_mode(TrackingMode::OptOut)?,
                b"noloop" => options.skips_own_writes = true,
                b"prefix" => options.prefixes.push(arguments.next().ok_or_else(syntax)?.clone()),
                b"redirect" => {
                    let id = integer(arguments.next().ok_or_else(syntax)?)?;
                    // No connection has the id 0.
                    if options.redirect.replace(id.try_into().unwrap_or(0)).is_some() {
                        return Err(Reply::error(
                            "ERR A client can only redirect to a single other client",
                        ));
                    }
                }
                _ => return Err(syntax()),
            }
        }
        Ok(options)
    }

    fn set_mode(&mut self, mode: TrackingMode) -> Result<(), Reply> {
        let earlier = core::mem::replace(&mut self.mode, mode);
        if earlier == TrackingMode::Reads || earlier == mode {
            Ok(())
        } else if [earlier, mode].contains(&TrackingMode::Broadcast) {
            Err(Reply::error("ERR OPTIN and OPTOUT are not compatible with BCAST"))
        } else {
            Err(Reply::error("ERR You can't specify both OPTIN mode and OPTOUT mode"))
        }
    }

    /// Checks the options against the connection's `current` ones, and adds its prefixes.
    pub(crate) fn after(mut self, current: Option<&Self>) -> Result<Self, Reply> {
        let is_broadcast = self.mode == TrackingMode::Broadcast;
        if !is_broadcast && !self.prefixes.is_empty() {
            return Err(Reply::error("ERR PREFIX option requires BCAST mode to be enabled"));
        }
        let mut prefixes = BTreeSet::new();
        if let Some(current) = current {
            check_switch(current.mode, self.mode)?;
            prefixes.extend(current.prefixes.iter().cloned());
        }
        if is_broadcast && self.prefixes.is_empty() {
            // It covers all earlier prefixes.
            prefixes = BTreeSet::from([Bytes::default()]);
        }
        // From the back, so that an error names two new prefixes in their order.
        for prefix in self.prefixes.into_iter().rev() {
            check_prefix(&prefix, &prefixes)?;
            prefixes.insert(prefix);
        }
        self.prefixes = prefixes.into_iter().collect();
        Ok(self)
    }
}

fn check_switch(from: TrackingMode, to: TrackingMode) -> Result<(), Reply> {
    let mode = match (from, to) {
        _ if from == to => return Ok(()),
        (TrackingMode::Broadcast, _) | (_, TrackingMode::Broadcast) => "BCAST mode on/off",
        (TrackingMode::Reads, _) | (_, TrackingMode::Reads) => return Ok(()),
        _ => "OPTIN/OPTOUT mode",
    };
    Err(Reply::error(format!("ERR You can't switch {mode} before CLIENT TRACKING OFF")))
}

fn check_prefix(prefix: &Bytes, others: &BTreeSet<Bytes>) -> Result<(), Reply> {
    item_key(prefix).ok_or_else(|| Reply::error(long_key_error()))?;
    // The others do not overlap, so only a neighbour can.
    let before = others.range::<Bytes, _>(..prefix).next_back();
    let after = others.range::<Bytes, _>(prefix..).next();
    let overlaps = |other: &&Bytes| prefix.starts_with(other) || other.starts_with(prefix);
    let Some(other) = before.into_iter().chain(after).find(overlaps) else { return Ok(()) };
    let prefix = excerpt(prefix);
    let other = excerpt(other);
    Err(Reply::error(format!("ERR Prefix '{prefix}' overlaps with the prefix '{other}'")))
}
