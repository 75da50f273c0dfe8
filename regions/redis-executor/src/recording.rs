//! A home may die after it has executed a forwarded pipeline, and before its answer has left.
//!
//! So each change of such a pipeline records the replies and messages up to its own. A resend gets those of the changes
//! that have survived, and executes nothing. Its sender then sends the remaining units, as after any partial answer.

use tombolo_keyspace::Abort;
use tombolo_region::ClientContext;
use tombolo_replication::idempotency::{IdempotentRequest, RecordedReplies, Sending};
use tombolo_resp::Reply;

use crate::attempt::UnitEffects;
use crate::executor::PipelineJob;
use crate::forwarding::{decode_answer, encode_answer};
use crate::memory::Interruption;

const NOT_RECORDED: &str =
    "UNCONFIRMED the command was applied, but its reply was lost, and was too long to be recorded";
/// No client gets this reply, because the sender has given up the sending.
const OUTDATED: &str = "TRYAGAIN the command has been sent again";

/// Builds the records of the changes that a pipeline makes in one step of the leader.
pub(crate) struct Recorder<'a> {
    pub(crate) job: &'a PipelineJob,
    changes: usize,
    /// The numbers of the replies and of the messages that those changes have recorded.
    replies: usize,
    messages: usize,
}

impl<'a> Recorder<'a> {
    pub(crate) fn new(job: &'a PipelineJob) -> Self {
        Self { job, changes: 0, replies: 0, messages: 0 }
    }

    /// Returns the record for the change of `effects`, if the pipeline has a key. The units before had the effects `earlier`.
    ///
    /// It fails once a later sending has come, which may have been answered without this change.
    pub(crate) fn record(
        &self,
        earlier: &UnitEffects,
        effects: &UnitEffects,
    ) -> Result<Option<(IdempotentRequest, RecordedReplies)>, Abort> {
        let Some(sending) = self.job.sending else { return Ok(None) };
        if self.job.executor.latest_sendings.lock().is_outdated(sending) {
            return Err(Abort::Failed(Reply::error(OUTDATED)));
        }
        let replies = earlier.replies[self.replies..].iter().chain(&effects.replies);
        let messages = earlier.messages[self.messages..].iter().chain(&effects.messages);
        let count = replies.clone().count();
        // The leader has no time to encode long replies only to drop them.
        let fits = replies.clone().map(Reply::bytes).sum::<usize>() <= RecordedReplies::BYTES_MAX;
        let encoded = fits.then(|| {
            let replies = replies.cloned().collect();
            let messages = messages.cloned().collect();
            let answer = UnitEffects { replies, messages, ..UnitEffects::default() };
            encode_answer(answer, self.job.pipeline.protocol).into()
        });
        Ok(Some((sending.request(self.changes), RecordedReplies { count, encoded })))
    }

    /// Notes that the change of `effects` is staged.
    pub(crate) fn advance(&mut self, earlier: &UnitEffects, effects: &UnitEffects) {
        self.changes += 1;
        self.replies = earlier.replies.len() + effects.replies.len();
        self.messages = earlier.messages.len() + effects.messages.len();
    }
}

impl PipelineJob {
    /// Returns the answer to a resend, unless this region is the home and no earlier sending has written anything.
    pub(crate) async fn recall(
        &self,
        context: &mut ClientContext,
        resend: Sending,
    ) -> Result<Option<UnitEffects>, Interruption> {
        // An earlier sending now either finds itself outdated, or writes before the leader takes the search.
        self.executor.latest_sendings.lock().add(resend);
        let region = &self.executor.region;
        let recalled = region.client(context).recall_replies(self.pipeline.table, resend).await?;
        match recalled {
            // The records may answer any of the units, so the home gets them all.
            None => self.write(context, None).await.map(Some),
            Some(records) => Ok((!records.is_empty()).then(|| repeat(&records))),
        }
    }
}

fn repeat(records: &[RecordedReplies]) -> UnitEffects {
    let mut all = UnitEffects::default();
    for RecordedReplies { count, encoded } in records {
        match encoded.as_deref().and_then(decode_answer) {
            Some(effects) => {
                all.replies.extend(effects.replies);
                all.messages.extend(effects.messages);
            }
            None => all.replies.extend(vec![Reply::error(NOT_RECORDED); *count]),
        }
    }
    all
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn records_repeat_their_replies_in_order_and_mark_those_that_were_too_long() {
        let kept = |count, answer: &str| RecordedReplies {
            count,
            encoded: Some(answer.replace('|', "\r\n").as_bytes().into()),
        };
        let too_long = RecordedReplies { count: 2, encoded: None };
        let effects = repeat(&[kept(2, "*2|:1|:2|*2|$1|c|$2|hi|"), too_long, kept(1, "*1|:5|")]);
        let lost = || Reply::error(NOT_RECORDED);
        let [one, two, five] = [1, 2, 5].map(Reply::Integer);
        assert_eq!(effects.replies, [one, two, lost(), lost(), five]);
        assert_eq!(effects.messages.len(), 1);
    }
}
