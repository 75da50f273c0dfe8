//! Some writes must succeed together or not at all, such as an order and the decrement of its stock.
//!
//! A transaction writes its entries as one change, if the conditions of all of them hold. One leader decides it in
//! one step. At a home that makes it serializable.

use tokio::time::{Instant, sleep};
use tombolo_actors::{RETRY, RequestError, SubmitError};
use tombolo_datatypes::Operation;
use tombolo_protocol::ItemRequest;
use tombolo_replication::leader::Slicing;
use tombolo_replication::request::{ItemWrite, WriteOptions, Written};

use super::call::{ClientCall, Routing, Served};
use super::{Client, check_entry_count};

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
        match self.write_or_check(writes, options).await {
            // The errors of a write name an entry only if there are several.
            Err(error) if writes.len() == 1 && error.concerns_item() => Err(error.at_entry(0)),
            written => written,
        }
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
        self.check_own_key(None).await?;
        let served =
            self.call(options.guarantees, Some(&typed))?.check_items(writes, &options).await?;
        self.receive_written(served)
    }
}

impl ClientCall<'_> {
    /// Decides a transaction of checks alone, as a batch of one slice.
    async fn check_items(
        &mut self,
        checks: &[ItemWrite],
        options: &WriteOptions,
    ) -> Result<Served<Written>, RequestError> {
        let mut deadline = None;
        let results = loop {
            if let Some(reply) = self.await_session_for_writes(checks).await? {
                return Ok(Served::Elsewhere(reply));
            }
            let deadline =
                *deadline.get_or_insert_with(|| Instant::now() + self.guarantees.timeout);
            // Checks must fit one change, as writes must.
            self.plan_write(checks, options)?;
            match self.write_entries(checks, options, Slicing::Never, deadline).await? {
                Routing::Here(results) => break results,
                Routing::Rerouted if Instant::now() < deadline => sleep(RETRY).await,
                Routing::Rerouted => return Err(SubmitError::Overloaded.into()),
                Routing::Elsewhere(reply) => return Ok(Served::Elsewhere(reply)),
            }
        };
        let mut items = Vec::with_capacity(results.len());
        for (index, result) in results.into_iter().enumerate() {
            match result {
                Ok(item) => items.push(item),
                Err(failure) if failure.is_retryable => {
                    return Err(RequestError::Remote(Box::new(failure)));
                }
                Err(refusal) => return Err(RequestError::Remote(Box::new(refusal)).at_entry(index)),
            }
        }
        Ok(Served::Here(Written { dot: None, items, holders: None, is_repeated: false }))
    }
}
