//! Another region executes a batch. Its answer holds the replies, and the messages that the client's region publishes.

use std::sync::Arc;

use tombolo_actors::{
    Client, ClientContext, ForwardAnswer, ForwardHandler, ForwardRequest, RequestError,
};
use tombolo_causality::RegionId;
use tombolo_protocol::{ItemRequest, ItemResponse};
use tombolo_resp::{Protocol, Reply};

use crate::Server;
use crate::attempt::{Effects, Job};
use crate::batch::{Batch, Publisher};

/// Stands for the clients of other regions. Connections count from 1.
const FOREIGN_CONNECTION: usize = 0;

impl Job {
    /// Returns the batch in the newest form that all regions read.
    pub(crate) fn encode(&self) -> Vec<u8> {
        self.batch.encode(self.server.region.view().catalog().gate())
    }

    /// Reads the answer of another region.
    pub(crate) fn decode(&self, answer: &[u8]) -> Effects {
        let count = self.batch.units().len();
        match decode_answer(answer) {
            Some(effects) if (1..=count).contains(&effects.replies.len()) => effects,
            _ => {
                let error = Reply::error("UNCONFIRMED the home region sent an invalid reply");
                Effects { replies: vec![error; count], ..Effects::default() }
            }
        }
    }
}

impl ForwardHandler for Server {
    fn answer(self: Arc<Self>, _: RegionId, request: ForwardRequest) -> ForwardAnswer {
        let execute = async move |context: &mut ClientContext, request| {
            let batch = match request {
                ItemRequest::Commands { table, body, .. } => Batch::decode(&table, &body),
                _ => None,
            };
            let (batch, publisher) = batch
                .ok_or(RequestError::Unsupported("the home region cannot read the command"))?;
            let protocol = batch.protocol;
            let mut effects = self.execute(context, batch).await?;
            if publisher == Publisher::Receiver {
                let publications = core::mem::take(&mut effects.publications);
                self.publish(FOREIGN_CONNECTION, context.session.written(), publications).await;
            }
            Ok(ItemResponse::Replies(encode_answer(effects, protocol)))
        };
        Box::pin(async move { Client::answer_by(&request.body, execute).await.reply })
    }
}

fn encode_answer(effects: Effects, protocol: Protocol) -> Vec<u8> {
    let mut answer = Vec::new();
    Reply::Array(effects.replies).encode(protocol, &mut answer);
    if !effects.publications.is_empty() {
        let parts = effects.publications.into_iter().flatten().map(Reply::Bulk);
        Reply::Array(parts.collect()).encode(protocol, &mut answer);
    }
    answer
}

fn decode_answer(mut answer: &[u8]) -> Option<Effects> {
    let Ok(Reply::Array(replies)) = Reply::decode(&mut answer) else { return None };
    let mut publications = Vec::new();
    if !answer.is_empty() {
        let Ok(Reply::Array(parts)) = Reply::decode(&mut answer) else { return None };
        for pair in parts.chunks(2) {
            let [Reply::Bulk(channel), Reply::Bulk(message)] = pair else { return None };
            publications.push([channel.clone(), message.clone()]);
        }
    }
    Some(Effects { replies, publications, ..Effects::default() })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_answer_keeps_its_bytes_with_and_without_messages() {
        for (text, messages) in [("*1|:1|", 0), ("*1|:1|*4|$1|c|$2|hi|$1|d|$0||", 2)] {
            let answer = text.replace('|', "\r\n").into_bytes();
            let effects = decode_answer(&answer).unwrap();
            assert_eq!(effects.publications.len(), messages);
            assert_eq!(encode_answer(effects, Protocol::Resp2), answer);
        }
        assert!(decode_answer(b"*1\r\n:1\r\n*1\r\n$1\r\nc\r\n").is_none());
    }
}
