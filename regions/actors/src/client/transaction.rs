//! A transaction writes its entries as one change, if the conditions of all of them hold.
//!
//! One leader decides it in one step. At a home that makes it serializable.

use tokio::time::{Instant, sleep};
use tombolo_datatypes::Operation;
use tombolo_protocol::{ItemRequest, ItemResponse};
use tombolo_replication::leader::WriteRefusal;
use tombolo_replication::request::{ItemWrite, WriteOptions, Written};

use super::call::{Call, Served};
use super::{Client, check_entry_count};
use crate::cluster::replicas::RETRY;
use crate::error::{RequestError, SubmitError};

impl Client<'_> {
    /// Writes distinct items as one change: all of them or none, visible together in every region.
    ///
    /// An entry may be an [`Operation::Check`]. Checks alone make no change. A refusal that concerns one entry is
    /// a [`RequestError::AtEntry`].
    pub async fn transact(
        &mut self,
        writes: &[ItemWrite],
        options: &WriteOptions,
    ) -> Result<Written, RequestError> {
        check_entry_count(writes.len())?;
        let written = self.write_or_check(writes, options).await;
        // The errors of a write name an entry only if there are several.
        written.map_err(|error| match error {
            error if writes.len() == 1 && concerns_item(&error) => error.at_entry(0),
            error => error,
        })
    }

    async fn write_or_check(
        &mut self,
        writes: &[ItemWrite],
        options: &WriteOptions,
    ) -> Result<Written, RequestError> {
        let typed = || ItemRequest::Transact { writes: writes.to_vec(), options: *options };
        if writes.is_empty() || writes.iter().any(|write| write.operation != Operation::Check) {
            return self.write_change(writes, options, &typed).await;
        }
        // No change could record the request, and none is needed to repeat it.
        let options = WriteOptions { identity: None, ..self.authorize_write(writes, options)? };
        match self.call(options.guarantees, Some(&typed))?.check_items(writes, &options).await? {
            Served::Here(written) => Ok(written),
            Served::Elsewhere(reply) => self.receive(reply, |it| match it {
                ItemResponse::Written(written) => Some(written),
                _ => None,
            }),
        }
    }
}

impl Call<'_> {
    /// Decides a transaction of checks alone, as a batch: the leader takes that in one step too.
    async fn check_items(
        &mut self,
        checks: &[ItemWrite],
        options: &WriteOptions,
    ) -> Result<Served<Written>, RequestError> {
        if let Some(reply) = self.prepare_writes(checks).await? {
            return Ok(Served::Elsewhere(reply));
        }
        let deadline = Instant::now() + self.guarantees.timeout;
        let results = loop {
            self.strategy(&self.command(checks, options)?)?;
            match self.write_entries(checks, options, deadline).await? {
                Served::Here(Some(results)) => break results,
                Served::Here(None) if Instant::now() < deadline => sleep(RETRY).await,
                Served::Here(None) => return Err(SubmitError::Overloaded.into()),
                Served::Elsewhere(reply) => return Ok(Served::Elsewhere(reply)),
            }
        };
        let items = results.into_iter().enumerate().map(|(index, result)| {
            result.map_err(|failure| {
                let is_refusal = !failure.is_retryable;
                let error = RequestError::Remote(Box::new(failure));
                if is_refusal { error.at_entry(index) } else { error }
            })
        });
        let items = items.collect::<Result<_, _>>()?;
        Ok(Served::Here(Written { dot: None, items, holders: None, is_repeated: false }))
    }
}

/// Returns true if `error` is about an entry's table, key, condition or operation.
fn concerns_item(error: &RequestError) -> bool {
    matches!(
        error,
        RequestError::Forbidden(_)
            | RequestError::BelowFloor { .. }
            | RequestError::AllowanceExhausted { .. }
            | RequestError::NoSuchTable { .. }
            | RequestError::BadTableName(_)
            | RequestError::Submit(SubmitError::Refused(
                WriteRefusal::NoSuchTable
                    | WriteRefusal::VersionMismatch
                    | WriteRefusal::ExpiryUnsupported { .. }
                    | WriteRefusal::Operation(_)
            ))
    )
}
