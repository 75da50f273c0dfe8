//! A job queue calls a script of 26 KB for each job. Its source should cross the link to the home only once.
//!
//! ```text
//! sender ── digests ───────────────▶ home    It has the sources, and runs the pipeline,
//!        ◀─ NOSCRIPT ───────────────         or it lacks one, and runs nothing.
//!        ── digests and sources ───▶         It keeps the sources, and runs the pipeline.
//! ```
//!
//! The sender remembers nothing about its peers, so a new or restarted home needs no rule of its own. `NOSCRIPT` says
//! nothing about earlier attempts at other homes. So both requests belong to one attempt, and share its idempotency
//! key.
//!
//! A script that is new to the sender travels as its source, and the home does not keep it. So clients that build a
//! script for each call pay no second round trip. The home trusts a member's digest, and hashes nothing.

use tombolo_region::{Commands, Executed, RequestError};
use tombolo_replication::Gate;
use tombolo_resp::{Bytes, encode_request, parse_integer};

use crate::executor::PipelineJob;
use crate::script_cache::ScriptCache;
use crate::unit::{Invocation, RepeatedScripts};

/// The word before an `EVAL` that has the number of an earlier source in place of its own.
const SAME_SCRIPT: &[u8] = b"SAME";
/// The word before a digest and its `EVAL`, whose source may be empty.
const WITH_DIGEST: &[u8] = b"SHA1";
/// The first protocol that reads [`WITH_DIGEST`].
const DIGEST_PROTOCOL_MIN: u8 = 6;
/// A source up to this length always travels, because its digest would save too little for a second round trip.
const SHORT_SCRIPT_BYTES: usize = 256;

/// The answer of a region that lacks a script, and has run nothing of the pipeline.
pub(crate) const LACKS_SCRIPT: &[u8] = b"-NOSCRIPT\r\n";

/// The treatment of the sources whose digests travel.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Sources {
    Omitted,
    Included,
}

/// Writes the invocations of one pipeline.
pub(crate) struct InvocationEncoder {
    gate: Gate,
    sources: Sources,
    repeated: RepeatedScripts,
}

/// Reads the invocations of one pipeline.
pub(crate) struct InvocationDecoder<'a> {
    cache: &'a ScriptCache,
    /// The sources so far, by their numbers.
    sources: Vec<Bytes>,
    /// True once it has failed because the cache lacks a source.
    pub(crate) lacks_script: bool,
}

impl PipelineJob {
    /// Lets `call` execute the pipeline, here or in another region. If that region lacks a script,
    /// it calls once more, with the sources.
    pub(crate) async fn route<T>(
        &self,
        mut call: impl AsyncFnMut(Commands<'_>) -> Result<Executed<T>, RequestError>,
    ) -> Result<Executed<T>, RequestError> {
        let table = self.pipeline.table;
        match call(Commands { table, encode: &|| self.encode(Sources::Omitted) }).await? {
            Executed::Elsewhere(answer) if answer == LACKS_SCRIPT => {}
            executed => return Ok(executed),
        }
        call(Commands { table, encode: &|| self.encode(Sources::Included) }).await
    }
}

impl InvocationEncoder {
    pub(crate) fn new(gate: Gate, sources: Sources) -> Self {
        Self { gate, sources, repeated: RepeatedScripts::default() }
    }

    pub(crate) fn encode(&mut self, invocation: &Invocation, body: &mut Vec<u8>) {
        let request = &invocation.request;
        let (prefix, script) = if let Some(number) = self.repeated.number_of(invocation) {
            (vec![SAME_SCRIPT.into()], number.to_string().as_bytes().into())
        } else if let Some(digest) = invocation.digest.as_deref()
            && request[1].len() > SHORT_SCRIPT_BYTES
            && self.gate.allows(DIGEST_PROTOCOL_MIN)
        {
            let source = match self.sources {
                Sources::Omitted => Bytes::default(),
                Sources::Included => request[1].clone(),
            };
            (vec![WITH_DIGEST.into(), digest.clone()], source)
        } else {
            return encode_request(request, body);
        };
        let words: Vec<Bytes> = [&prefix[..], &request[..1], &[script], &request[2..]].concat();
        encode_request(&words, body);
    }
}

impl<'a> InvocationDecoder<'a> {
    pub(crate) fn new(cache: &'a ScriptCache) -> Self {
        Self { cache, sources: Vec::new(), lacks_script: false }
    }

    /// Returns the invocation with its whole source.
    pub(crate) fn decode(&mut self, mut request: Vec<Bytes>) -> Option<Invocation> {
        let invocation = match &request[..] {
            [word, ..] if **word == *SAME_SCRIPT => return self.repeat(request.split_off(1)),
            [word, digest, ..] if **word == *WITH_DIGEST => {
                let digest = digest.clone();
                self.complete(digest, request.split_off(2))?
            }
            _ => Invocation::parse(request)?,
        };
        self.sources.extend(invocation.script().cloned());
        Some(invocation)
    }

    /// Replaces the number in `request` by that source.
    fn repeat(&self, request: Vec<Bytes>) -> Option<Invocation> {
        let mut invocation = Invocation::parse(request)?;
        let number = usize::try_from(parse_integer(invocation.script()?)?).ok()?;
        invocation.request[1] = self.sources.get(number)?.clone();
        Some(invocation)
    }

    /// Keeps the source of `request`, or takes an omitted one from the cache.
    fn complete(&mut self, digest: Bytes, request: Vec<Bytes>) -> Option<Invocation> {
        let mut invocation = Invocation::parse(request)?;
        let source = invocation.script()?;
        if source.is_empty() {
            let cached = self.cache.get(&digest);
            self.lacks_script = cached.is_none();
            invocation.request[1] = cached?;
        } else {
            self.cache.insert(&digest, source);
        }
        invocation.digest = Some(Box::new(digest));
        Some(invocation)
    }
}
