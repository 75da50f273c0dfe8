//! Settling a conflict, and taking that back: a command on the item whose conflict it is.
//!
//! The conflict is looked for in the item that `table` and `key` name. Failing that, it is
//! looked for among all that there are, one search at a time. A request with a name
//! that was done before is answered without one: what it settled may be told of no longer.

use actix_web::HttpResponse;
use actix_web::http::StatusCode;
use actix_web::http::header::HeaderMap;
use actix_web::web;
use tombolo_actors::{Served, Written};
use tombolo_datatypes::{Operation, Settlement, Verdict};
use tombolo_protocol::encode_version;
use tombolo_replication::leader::{Command, Condition};
use tombolo_replication::{ConflictId, ItemKey, Key};

use super::page::{self, Found};
use super::{Conflicts, Record};
use crate::api::Api;
use crate::caller::Caller;
use crate::forwarding::{coordinator, passed_back};
use crate::problem::Problem;
use crate::query::Query;
use crate::reply::tagged;
use crate::route::ConflictAction;
use crate::{conditions, guarantees, idempotency, items};

impl Conflicts {
    /// Answers `POST /v1/conflicts/{id}/{action}`: with the record as it is then.
    pub(crate) async fn settle(
        &self,
        api: &Api,
        (id, action): (&str, ConflictAction),
        (query, headers): (Query<'_>, &HeaderMap),
        caller: &mut Caller<'_>,
    ) -> Result<HttpResponse, Problem> {
        let asked = guarantees::check_write(query, api.promises(), || api.regions().len())?;
        let condition = conditions::read(headers)?;
        let request = idempotency::read(caller, headers, &[])?;
        let id: ConflictId = id.parse().map_err(|_| Problem::NoSuchConflict)?;
        let span = caller.span;
        let mut coordinator = coordinator(api, caller, asked, headers, &[]);
        let version = condition.as_ref().and_then(Condition::named);
        if let Some(reply) = coordinator.prepare_write(None, version.as_ref()).await? {
            return Ok(passed_back(api, reply));
        }
        let is_conditional = condition.is_some();
        let recalled = match request {
            Some(request) => coordinator.recall(request).await?,
            None => None,
        };
        let done = if let Some(done) = recalled {
            done
        } else {
            let found = self.find(api, id, query).await?;
            let operation = Operation::Settle(Settlement {
                element: found.record.element,
                dot: found.record.lost.written.dot,
                verdict: action.verdict(),
            });
            let item = ItemKey { table: found.table.id, key: found.key };
            let command = Command { item, operation, condition, request, span, claim: 0 };
            match coordinator.write(command).await? {
                Served::Here(written) => written,
                Served::Elsewhere(reply) => return Ok(passed_back(api, reply)),
            }
        };
        drop(coordinator);
        caller.times = done.answer.times;
        let reply = answer(api, &done)?;
        Ok(if is_conditional { conditions::scoped(reply) } else { reply })
    }

    async fn find(&self, api: &Api, id: ConflictId, query: Query<'_>) -> Result<Found, Problem> {
        // Earlier releases ignored `table` and `key` here, so a wrong hint is no error.
        let key = query.key().ok().flatten().and_then(|key| Key::new(&key).ok());
        if let (Ok(Some(table)), Some(key)) = (query.given("table"), key) {
            let view = api.region().view();
            if let Some(found) = page::find(&view, id, view.catalog().by_name(&table), Some(&key))?
            {
                return Ok(found);
            }
        }
        let turn = self.searches.take().await?;
        let view = api.region().view();
        let search = web::block(move || {
            // The turn ends with the search, also where the asker has gone.
            let _turn = turn;
            page::find(&view, id, None, None)
        });
        search.await.map_err(|_| Problem::Stopping)??.ok_or(Problem::NoSuchConflict)
    }
}

impl ConflictAction {
    fn verdict(self) -> Verdict {
        match self {
            Self::Restore => Verdict::Restore,
            Self::Undo => Verdict::Undo,
            Self::Dismiss => Verdict::Dismiss,
        }
    }
}

fn answer(api: &Api, done: &Written) -> Result<HttpResponse, Problem> {
    let view = api.region().view();
    let ItemKey { table, key } = &done.answer.item;
    let (table, record) = (view.catalog().by_id(table), &done.answer.settled);
    // Not where the table has been dropped since.
    let (Some(table), Some(record)) = (table, record) else { return Err(Problem::NoSuchConflict) };
    let record = Record::of(table.name.as_str(), key.as_str(), record);
    let reply = api.letterhead().show(StatusCode::OK, &record);
    let reply = tagged(reply, &encode_version(done.answer.context())?);
    Ok(items::acknowledge(api, done, reply))
}
