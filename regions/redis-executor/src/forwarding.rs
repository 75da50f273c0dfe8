//! A region cannot always execute a pipeline: the database may have its home elsewhere, or the region lags the session.
//!
//! The pipeline then travels to another region as RESP. The answer holds the replies, and the messages that the
//! client's region publishes. A message must follow the connection's earlier writes and messages, and only that region
//! knows them.

use std::sync::Arc;

use tombolo_datatypes::ItemLimits;
use tombolo_keyspace::Command;
use tombolo_protocol::{ItemRequest, ItemResponse};
use tombolo_region::{
    Client, ClientContext, ForwardReply, ForwardRequest, RequestError, SubmitError,
};
use tombolo_replication::Gate;
use tombolo_resp::{Bytes, Parser, Protocol, Reply, RespLimits, encode_request};

use crate::attempt::UnitEffects;
use crate::channel::{ChannelKind, ChannelMessage};
use crate::executor::{Executor, PipelineJob};
use crate::forwarded_scripts::{InvocationDecoder, InvocationEncoder, LACKS_SCRIPT, Sources};
use crate::pipeline::{DATABASES, Pipeline, table_of};
use crate::unit::Unit;

/// The first byte of a pipeline that only the home may answer.
const FOR_HOME: u8 = b'H';
/// The first byte of any other pipeline.
const FOR_ANY: u8 = b'A';

/// The first protocol in which a home reads `SORT` and `SORT_RO`.
const SORT_PROTOCOL_MIN: u8 = 6;

impl PipelineJob {
    /// Returns the pipeline in the newest form that all regions read.
    pub(crate) fn encode(&self, sources: Sources) -> Vec<u8> {
        encode_pipeline(&self.pipeline, self.executor.region.view().catalog().gate(), sources)
    }

    /// Reads the answer of another region.
    pub(crate) fn read_answer(&self, answer: &[u8]) -> UnitEffects {
        let units = self.pipeline.units().len();
        match decode_answer(answer) {
            Some(effects) if (1..=units).contains(&effects.replies.len()) => effects,
            _ => {
                let error = Reply::error("UNCONFIRMED the home region sent an invalid reply");
                UnitEffects { replies: vec![error; units], ..UnitEffects::default() }
            }
        }
    }
}

impl Executor {
    /// Refuses a command that the database's home may not know, because that would fail the whole pipeline.
    pub fn check_forwardable(
        &self,
        database: usize,
        command: &Command,
    ) -> Result<(), RequestError> {
        if !matches!(command.name, "sort" | "sort_ro") {
            return Ok(());
        }
        let view = self.region.view();
        if !view.catalog().gate().allows(SORT_PROTOCOL_MIN)
            && let Some(table) = view.catalog().by_name(table_of(database))
            && table.shape.strategy.home().is_some()
        {
            return Err(self.region.upgrade_needed(SORT_PROTOCOL_MIN));
        }
        Ok(())
    }

    /// Returns true if `request` has a longer argument than the recorded protocol allows.
    pub fn exceeds_protocol(&self, request: &[Bytes]) -> bool {
        let bytes_max = self.region.settings().http.value_bytes_max;
        request.iter().any(|argument| argument.len() > bytes_max)
            && !self.region.view().catalog().gate().allows(ItemLimits::LONG_STRINGS_PROTOCOL_MIN)
    }

    /// Waits until long arguments are allowed. A new cluster allows them a moment after it is ready.
    ///
    /// Fails while a member is older. Such a home would refuse one command, and run the rest of its transaction.
    pub async fn require_long_arguments(&self) -> Result<(), RequestError> {
        if self.region.awaits_data() {
            return Err(SubmitError::Empty.into());
        }
        let protocol_min = ItemLimits::LONG_STRINGS_PROTOCOL_MIN;
        self.region.await_protocol(protocol_min).await;
        if !self.region.view().catalog().gate().allows(protocol_min) {
            return Err(self.region.upgrade_needed(protocol_min));
        }
        Ok(())
    }

    /// Executes a pipeline that another region has forwarded.
    pub async fn answer(self: &Arc<Self>, request: &ForwardRequest) -> ForwardReply {
        let execute = async move |context: &mut ClientContext, request| {
            let mut invocations = InvocationDecoder::new(&self.forwarded_scripts);
            let decoded = match request {
                ItemRequest::Commands { table, body, .. } => {
                    decode_pipeline(&table, &body, &mut invocations)
                }
                _ => None,
            };
            if invocations.lacks_script {
                return Ok(ItemResponse::Replies(LACKS_SCRIPT.to_vec()));
            }
            let Some(pipeline) = decoded else {
                return Err(RequestError::Unsupported("the home region cannot read the command"));
            };
            let protocol = pipeline.protocol;
            let memory = self.unit_memory(context);
            let effects = self.execute(context, &memory, None, pipeline).await?;
            Ok(ItemResponse::Replies(encode_answer(effects, protocol)))
        };
        Client::answer_by(&request.body, execute).await.reply
    }
}

fn encode_pipeline(pipeline: &Pipeline, gate: Gate, sources: Sources) -> Vec<u8> {
    let mut body = vec![if pipeline.needs_home { FOR_HOME } else { FOR_ANY }];
    body.push(if pipeline.protocol == Protocol::Resp2 { b'2' } else { b'3' });
    let named = |name: &str, arguments: &[Bytes]| [&[name.as_bytes().into()], arguments].concat();
    let mut encoder = InvocationEncoder::new(gate, sources);
    for unit in pipeline.units() {
        match unit {
            Unit::One(invocation) => encoder.encode(invocation, &mut body),
            Unit::Watch(keys) => encode_request(&named("WATCH", keys), &mut body),
            Unit::Multi { watched, invocations } => {
                encode_request(&named("MULTI", watched), &mut body);
                for invocation in invocations {
                    encoder.encode(invocation, &mut body);
                }
                encode_request(&named("EXEC", &[]), &mut body);
            }
        }
    }
    body
}

fn decode_pipeline(
    table: &str,
    body: &[u8],
    decoder: &mut InvocationDecoder<'_>,
) -> Option<Pipeline> {
    let database = (0..DATABASES).find(|database| table_of(*database) == table)?;
    let mut rest = match body {
        [FOR_HOME | FOR_ANY, rest @ ..] => rest,
        // An earlier release omits that byte until its catalog has recorded protocol 5.
        _ => body,
    };
    let protocol = if *rest.split_off_first()? == b'2' { Protocol::Resp2 } else { Protocol::Resp3 };
    let mut units = vec![decode_unit(&mut rest, decoder)?];
    while !rest.is_empty() {
        units.push(decode_unit(&mut rest, decoder)?);
    }
    let mut pipeline = Pipeline::new(database, protocol, units);
    pipeline.needs_home = body.first() == Some(&FOR_HOME);
    pipeline.is_forwarded = true;
    Some(pipeline)
}

fn decode_unit(body: &mut &[u8], decoder: &mut InvocationDecoder<'_>) -> Option<Unit> {
    let request = decode_request(body)?;
    let (name, arguments) = request.split_first()?;
    match &**name {
        b"WATCH" => Some(Unit::Watch(arguments.to_vec())),
        b"MULTI" => {
            let mut invocations = Vec::new();
            loop {
                let queued = decode_request(body)?;
                if **queued.first()? == *b"EXEC" {
                    return Some(Unit::Multi { watched: arguments.to_vec(), invocations });
                }
                invocations.push(decoder.decode(queued)?);
            }
        }
        _ => decoder.decode(request).map(Unit::One),
    }
}

fn decode_request(body: &mut &[u8]) -> Option<Vec<Bytes>> {
    // The frame has bounded the body.
    let limits = RespLimits { argument_bytes_max: usize::MAX, request_bytes_max: usize::MAX };
    Parser::default().parse(body, limits).ok()?
}

pub(crate) fn encode_answer(effects: UnitEffects, protocol: Protocol) -> Vec<u8> {
    let mut answer = Vec::new();
    Reply::Array(effects.replies).encode(protocol, &mut answer);
    if !effects.messages.is_empty() {
        let parts = effects.messages.into_iter().flat_map(encode_message);
        Reply::Array(parts.collect()).encode(protocol, &mut answer);
    }
    answer
}

pub(crate) fn decode_answer(mut answer: &[u8]) -> Option<UnitEffects> {
    let Ok(Reply::Array(replies)) = Reply::decode(&mut answer) else { return None };
    let mut messages = Vec::new();
    if !answer.is_empty() {
        let Ok(Reply::Array(parts)) = Reply::decode(&mut answer) else { return None };
        for pair in parts.chunks(2) {
            messages.push(decode_message(pair)?);
        }
    }
    Some(UnitEffects { replies, messages, ..UnitEffects::default() })
}

fn encode_message(ChannelMessage { kind, channel, content }: ChannelMessage) -> [Reply; 2] {
    let channel = match kind {
        ChannelKind::Ordinary => Reply::Bulk(channel),
        ChannelKind::Shard => Reply::Array(vec![Reply::Bulk(channel)]),
    };
    [channel, Reply::Bulk(content)]
}

fn decode_message(pair: &[Reply]) -> Option<ChannelMessage> {
    let [channel, Reply::Bulk(content)] = pair else { return None };
    let (kind, channel) = match channel {
        Reply::Bulk(name) => (ChannelKind::Ordinary, name),
        Reply::Array(parts) if let [Reply::Bulk(name)] = &parts[..] => (ChannelKind::Shard, name),
        _ => return None,
    };
    Some(ChannelMessage { kind, channel: channel.clone(), content: content.clone() })
}

#[cfg(test)]
mod tests {
    use tombolo_region::memory::MemoryBudget;
    use tombolo_replication::Catalog;

    use super::*;
    use crate::script_cache::ScriptCache;

    fn gate(protocol: u8) -> Gate {
        let mut catalog = Catalog::default();
        catalog.upgrade(protocol);
        catalog.gate()
    }

    fn encode(pipeline: &Pipeline, protocol: u8) -> Vec<u8> {
        encode_pipeline(pipeline, gate(protocol), Sources::Omitted)
    }

    fn decode(table: &str, body: &[u8]) -> Option<Pipeline> {
        let cache = ScriptCache::new(&MemoryBudget::unlimited());
        decode_pipeline(table, body, &mut InvocationDecoder::new(&cache))
    }

    fn lines(text: &str) -> Vec<u8> {
        text.replace('|', "\r\n").into_bytes()
    }

    #[test]
    fn a_forwarded_pipeline_keeps_its_bytes() {
        let body =
            "3*3|$5|MULTI|$1|k|$1|v|*2|$4|incr|$1|k|*1|$4|EXEC|*2|$3|GET|$0||*2|$5|WATCH|$1|k|"
                .replace('|', "\r\n");
        let pipeline = decode("redis-15", body.as_bytes()).unwrap();
        assert!(matches!(pipeline.units(), [Unit::Multi { .. }, Unit::One(_), Unit::Watch(_)]));
        assert!(!pipeline.needs_home);
        for (first, needs_home) in [('A', false), ('H', true)] {
            let newer = format!("{first}{body}");
            let pipeline = decode("redis-15", newer.as_bytes()).unwrap();
            assert_eq!(pipeline.needs_home, needs_home);
            assert_eq!(encode(&pipeline, 5), newer.as_bytes());
        }
        for (table, body) in [
            ("redis-16", &*body),
            ("redis-0", &body[..50]),
            ("redis-0", "2"),
            ("redis-0", "H"),
            ("redis-0", "2GET\n"),
        ] {
            assert!(decode(table, body.as_bytes()).is_none(), "{table} {body}");
        }
    }

    #[test]
    fn a_repeated_script_travels_once() {
        let both = "*3|$4|eval|$1|a|$1|0|*3|$4|eval|$1|b|$1|0|";
        let body = |number| lines(&format!("A2{both}*4|$4|SAME|$7|eval_ro|$1|{number}|$1|0|"));
        let pipeline = decode("redis-0", &body(1)).unwrap();
        assert_eq!(encode(&pipeline, 5), body(1));
        assert!(decode("redis-0", &body(2)).is_none());
    }

    #[test]
    fn a_digest_stands_for_a_source_that_the_receiver_has_kept() {
        let source = format!("$257|{}|", "x".repeat(257));
        let body = |script: &str| {
            let same = "*4|$4|SAME|$7|eval_ro|$1|0|$1|0|";
            lines(&format!("A2*1|$5|MULTI|{script}$1|0|{same}*1|$4|EXEC|"))
        };
        let omitted = body("*5|$4|SHA1|$2|d1|$4|eval|$0||");
        let included = body(&format!("*5|$4|SHA1|$2|d1|$4|eval|{source}"));
        let cache = ScriptCache::new(&MemoryBudget::unlimited());
        let receive = |body: &[u8]| {
            let mut decoder = InvocationDecoder::new(&cache);
            let pipeline = decode_pipeline("redis-0", body, &mut decoder);
            assert_eq!(decoder.lacks_script, pipeline.is_none());
            pipeline
        };
        assert!(receive(&omitted).is_none());
        assert_eq!(encode(&receive(&included).unwrap(), 6), omitted);
        let pipeline = receive(&omitted).unwrap();
        assert_eq!(encode_pipeline(&pipeline, gate(6), Sources::Included), included);
        assert_eq!(encode(&pipeline, 5), body(&format!("*3|$4|eval|{source}")));
    }

    #[test]
    fn a_short_script_and_a_new_one_travel_as_their_sources() {
        let short = lines("A2*5|$4|SHA1|$2|d1|$4|eval|$1|a|$1|0|");
        let pipeline = decode("redis-0", &short).unwrap();
        assert_eq!(encode(&pipeline, 6), lines("A2*3|$4|eval|$1|a|$1|0|"));
        let new = lines(&format!("A2*3|$4|eval|$257|{}|$1|0|", "x".repeat(257)));
        let pipeline = decode("redis-0", &new).unwrap();
        assert_eq!(encode(&pipeline, 6), new);
    }

    #[test]
    fn an_answer_keeps_its_bytes_with_and_without_messages() {
        for (text, messages) in
            [("*1|:1|", 0), ("*1|:1|*4|$1|c|$2|hi|$1|d|$0||", 2), ("*1|:1|*2|*1|$1|c|$2|hi|", 1)]
        {
            let answer = text.replace('|', "\r\n").into_bytes();
            let effects = decode_answer(&answer).unwrap();
            assert_eq!(effects.messages.len(), messages);
            assert_eq!(encode_answer(effects, Protocol::Resp2), answer);
        }
        assert!(decode_answer(b"*1\r\n:1\r\n*1\r\n$1\r\nc\r\n").is_none());
    }
}
