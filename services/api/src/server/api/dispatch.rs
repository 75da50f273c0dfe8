//! This module gives each route its handler. The match has no wildcard, so a row without a handler does not compile.

use std::sync::Arc;

use actix_web::HttpResponse;
use actix_web::http::StatusCode;
use tombolo_datatypes::SettleAction;

use super::console_backend::ConsoleBackend;
use super::{Api, ApiState};
use crate::admin::links::{self, LinkAction};
use crate::admin::{
    agreement, audit, backups, cluster, digests, events, explain, homes, members, redis_key,
    region, rehearsal, resolvers, settings, spaces, tokens, verify,
};
use crate::data::{
    backlog, changes, conflicts, entries, history, indexes, items, scan, tables, whole,
};
use crate::http::route::{Route, Variable, Verb};
use crate::openapi::{self, pages};
use crate::problem::Problem;
use crate::request::ApiRequest;

impl Api {
    /// Calls the handler. Rare calls are boxed, so that a call on an item does not carry their state.
    #[expect(clippy::too_many_lines, reason = "it has one arm for each call")]
    pub(super) async fn dispatch(
        &self,
        request: &mut ApiRequest<'_>,
        route: Route,
        verb: Verb,
    ) -> Result<HttpResponse, Problem> {
        let ApiState { cx, access, console, counts, series, .. } = &*self.0;
        let is_read = verb.is_safe();
        match route {
            Route::Item | Route::ItemByQuery if is_read => items::get(cx, request).await,
            Route::Item | Route::ItemByQuery => items::write(cx, request).await,
            Route::Items => Box::pin(scan::list(cx, request)).await,
            Route::Index => {
                let name = request.path_value(Variable::Index).unwrap_or_default();
                Box::pin(scan::query(cx, request, name)).await
            }
            Route::Indexes => indexes::list(cx, request),
            Route::Transactions => Box::pin(entries::transact(cx, request, access)).await,
            Route::Batch => Box::pin(entries::batch(cx, request, access)).await,
            Route::BatchDryRun => Box::pin(entries::dry_run(cx, request, access)).await,
            Route::Reads => Box::pin(entries::read(cx, request, access)).await,
            Route::Export => Box::pin(whole::export::answer(cx, request)).await,
            Route::Import => Box::pin(whole::import::answer(cx, request, access)).await,
            Route::Backlog => Ok(backlog::get(cx, request)),
            Route::Changes if is_read => {
                Box::pin(changes::get(cx, request, request.query(), &self.0.streams)).await
            }
            Route::Changes => Box::pin(self.post_changes(request)).await,
            Route::History | Route::HistoryByQuery => Box::pin(history::get(cx, request)).await,
            Route::Tables => Box::pin(tables::list(cx, request)).await,
            Route::Table if is_read => Box::pin(tables::get(cx, request)).await,
            Route::Table => Box::pin(tables::write(cx, request)).await,
            Route::Home if is_read => Box::pin(homes::get(cx, request)).await,
            Route::Home => Box::pin(homes::fail_over(cx, request)).await,
            Route::Conflicts => Box::pin(conflicts::list(cx, request)).await,
            Route::ConflictRestore => {
                Box::pin(conflicts::settle(cx, request, SettleAction::Restore)).await
            }
            Route::ConflictDismiss => {
                Box::pin(conflicts::settle(cx, request, SettleAction::Dismiss)).await
            }
            Route::ConflictUndo => {
                Box::pin(conflicts::settle(cx, request, SettleAction::Undo)).await
            }
            Route::Region => {
                let redis = self.0.redis.as_deref();
                let report =
                    region::get(cx, request, self.admin_url(), series.load(), access.jwks(), redis);
                Ok(Box::pin(report).await)
            }
            Route::Cluster => {
                let backend = ConsoleBackend::new(self.clone(), request.headers);
                Ok(Box::pin(cluster::get(cx, backend)).await)
            }
            Route::Live => Ok(region::live(&cx.responses)),
            Route::Ready => region::ready(cx, request),
            Route::OpenApi => Ok(openapi::get(cx, request)),
            Route::Root => Ok(pages::root(cx, request.listener, self.0.admin_address)),
            Route::Docs => Ok(pages::docs(cx)),
            Route::DocsScript => Ok(pages::docs_script(cx)),
            Route::Console | Route::ConsoleScript | Route::ConsolePage => {
                let backend = Arc::new(ConsoleBackend::new(self.clone(), request.headers));
                Box::pin(console.answer((cx, access), request, backend)).await
            }
            Route::Settings => Ok(settings::list(cx)),
            Route::Counts => Ok(Box::pin(counts.get(cx, request.context.grants())).await),
            Route::Series => Ok(cx.responses.serialize(StatusCode::OK, &series.body())),
            Route::Capacity => {
                let body = self.capacity().body_for(request.context.grants());
                Ok(cx.responses.serialize(StatusCode::OK, &body))
            }
            Route::Metrics => Ok(self.metrics()),
            Route::Digests => Box::pin(digests::get(cx, request)).await,
            Route::Verify => Box::pin(verify::run(cx)).await,
            Route::Events => {
                let backend = ConsoleBackend::new(self.clone(), request.headers);
                Box::pin(events::list(cx, request.query(), &self.0.events, backend)).await
            }
            Route::Verifications => Ok(verify::history(cx)),
            Route::Backups => Box::pin(backups::write(cx, request)).await,
            Route::Links => Ok(links::list(cx)),
            Route::LinkPause => Box::pin(links::act(cx, request, LinkAction::Pause)).await,
            Route::LinkResume => Box::pin(links::act(cx, request, LinkAction::Resume)).await,
            Route::LinkResync => Box::pin(links::act(cx, request, LinkAction::Resync)).await,
            Route::Members if is_read => Ok(members::list(cx)),
            Route::Members => Box::pin(members::add(cx, request)).await,
            Route::Member => Box::pin(members::remove(cx, request)).await,
            Route::Spaces => {
                let backend = ConsoleBackend::new(self.clone(), request.headers);
                Ok(Box::pin(spaces::list(cx, request, &backend)).await)
            }
            Route::Space if is_read => {
                let backend = ConsoleBackend::new(self.clone(), request.headers);
                Box::pin(spaces::get(cx, request, &backend)).await
            }
            Route::Space if verb == Verb::Put => Box::pin(spaces::put(cx, request)).await,
            Route::Space => Box::pin(spaces::delete(cx, request)).await,
            Route::RedisKey if is_read => Box::pin(redis_key::get(cx, request)).await,
            Route::RedisKey => {
                Box::pin(redis_key::edit(cx, request, self.0.redis.as_deref())).await
            }
            Route::Rehearsal => Box::pin(rehearsal::post(cx, request)).await,
            Route::Resolvers => Ok(resolvers::list(cx)),
            Route::Resolver if is_read => resolvers::get(cx, request),
            Route::Resolver if verb == Verb::Put => Box::pin(resolvers::install(cx, request)).await,
            Route::Resolver => Box::pin(resolvers::delete(cx, request)).await,
            Route::Tokens if is_read => Ok(tokens::list(cx)),
            Route::Tokens => Box::pin(tokens::create(cx, request)).await,
            Route::Token => {
                let id = request.path_value(Variable::Token).unwrap_or_default();
                Box::pin(tokens::revoke(cx, request, id)).await
            }
            Route::Explain => Box::pin(explain::post(cx, request, access)).await,
            Route::Audit => Box::pin(audit::list(cx, request)).await,
            Route::Failover => Box::pin(homes::fail_over_all(cx, request)).await,
            Route::Promotion => Box::pin(agreement::promote(cx)).await,
        }
    }
}
