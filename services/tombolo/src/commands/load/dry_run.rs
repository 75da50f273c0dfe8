//! Some items take calls of their own, such as a set in several parts. A dry run must never make those.
//!
//! It sends each as the only entry of a batch's dry run instead.

use serde_json::json;
use tombolo_bodies::items::BatchResultBody;
use tombolo_bodies::whole::ImportBody;
use tombolo_datatypes::JsonText;
use tombolo_files::FileItem;

use super::parts;
use super::whole::outcome_of;
use super::writer::{ItemOutcome, ItemWriter, PART_BYTES_MAX, WriteMode};
use crate::cli::TimeToLive;
use crate::client::{ProblemReply, RestCall, RestTarget};
use crate::failure::CliError;

/// The dry run of one item.
struct ItemTrial<'a> {
    writer: &'a ItemWriter<'a>,
    key: &'a str,
    target: RestTarget,
}

/// Returns the result that [`ItemWriter::write`] would have.
pub(super) fn try_item(writer: &ItemWriter<'_>, item: &FileItem) -> Result<ItemOutcome, CliError> {
    let Ok(ttl) = writer.ttl(item) else { return Ok(ItemOutcome::Expired) };
    if writer.is_redundant(item)? {
        return Ok(ItemOutcome::Skipped);
    }
    let target = RestTarget::batch(true)
        .with_all(&writer.arguments.writing.parameters())
        .with_all(ttl.map(TimeToLive::parameter).as_slice());
    let trial = ItemTrial { writer, key: &item.key, target };
    let mut outcome = ItemOutcome::Skipped;
    for value in item.content.values() {
        outcome = trial.try_value(value, item.floor)?;
    }
    Ok(outcome)
}

/// Returns the refusal that a key's second item gets under `--if-absent`. A dry run has not stored the first.
pub(super) fn repeated_key() -> CliError {
    let detail = "An earlier item of the file has this key";
    let problem = json!({"status": 412, "code": "version_mismatch", "detail": detail});
    CliError::Refused(ProblemReply::read(412, problem.to_string().into()))
}

impl ItemTrial<'_> {
    fn try_value(&self, value: &JsonText, floor: Option<i64>) -> Result<ItemOutcome, CliError> {
        let mode = self.writer.mode;
        if mode.keeps_the_first() {
            let (method, body) = mode.creation(value, floor);
            return self.send(&method.to_lowercase(), &body);
        }
        if mode == WriteMode::ReplaceSet
            && let [first, rest @ ..] = &parts::of_set(value, PART_BYTES_MAX)[..]
        {
            self.try_whole(value)?;
            rest.iter().try_for_each(|part| self.send("put", part.as_str()).map(drop))?;
            return self.send("put", first.as_str());
        }
        match self.send("put", value.as_str()) {
            Err(refusal @ CliError::Refused(ProblemReply { status: 413, .. }))
                if mode == WriteMode::ReplaceDocument && value.as_str().len() > PART_BYTES_MAX =>
            {
                let patches = parts::of_document(value, PART_BYTES_MAX).ok_or(refusal)?;
                self.try_whole(value)?;
                patches.iter().try_for_each(|patch| self.send("patch", patch).map(drop))?;
                self.send("put", "{}")
            }
            tried => tried,
        }
    }

    /// Parts that each fit may exceed an item together. The dry run of an import takes them as one value.
    fn try_whole(&self, value: &JsonText) -> Result<(), CliError> {
        let ItemWriter { client, url, arguments, .. } = *self.writer;
        let key = JsonText::string(self.key);
        let line = format!(r#"{{"key":{},"value":{}}}"#, key.as_str(), value.as_str());
        let call =
            RestCall::new("POST", url, RestTarget::table(&arguments.table).segment("import"));
        let body = format!(r#"{{"dry_run":{{}},"lines":[{line}]}}"#);
        let ImportBody { results } = match client.send(call.read_only().json(body)) {
            Err(CliError::Refused(problem)) if problem.is_of_older_release() => return Ok(()),
            reply => reply?.read()?,
        };
        results.iter().try_for_each(|result| outcome_of(result).map(drop))
    }

    fn send(&self, action: &str, json: &str) -> Result<ItemOutcome, CliError> {
        let ItemWriter { client, url, mode, .. } = *self.writer;
        let head = self.writer.entry_head();
        let key = JsonText::string(self.key);
        let body = format!(r#"{{"writes":[{head}{},"{action}":{json}}}]}}"#, key.as_str());
        let call = RestCall::new("POST", url, self.target.clone());
        let reply = client.send(call.read_only().json(body))?;
        let result = reply.items(1)?[0].get();
        let BatchResultBody { status } = reply.parse(result)?;
        mode.outcome(status)
            .ok_or_else(|| CliError::Refused(ProblemReply::read(status, result.into())))
    }
}
