//! A described call passes the router, the parsers and the checks of access, but reaches no handler.
//!
//! A verdict reads no item. If a check needs more than the description, the verdict says so in a remark.

use actix_web::dev::Payload;
use actix_web::http::header::HeaderMap;
use actix_web::http::{Method, Uri};
use percent_encoding::{AsciiSet, CONTROLS, utf8_percent_encode};
use serde::Deserialize;
use tombolo_bodies::tokens::CallVerdictBody;
use tombolo_region::ClientContext;
use tombolo_replication::access::Scope;
use tombolo_replication::request::Ttl;
use tombolo_replication::space::SpaceName;

use super::bad;
use crate::http::route::{self, ListenerKind, MatchedPath, Property, Route, Rule, Variable, Verb};
use crate::problem::{AccessRefusal, Problem, Subject};
use crate::request::context::ApiContext;
use crate::request::definition::strategy::check_group;
use crate::request::guard::Guard;
use crate::request::query::Query;
use crate::request::{ApiRequest, Source, entries};

/// The characters that a browser escapes in a typed address.
const ESCAPED: &AsciiSet = &CONTROLS.add(b' ').add(b'"').add(b'<').add(b'>').add(b'`');

const NO_SUCH_CALL: &str = "the REST API has no call with that method and path; for another protocol, \
    ask about the item, such as GET /v1/tables/TABLE/items/KEY";

/// A REST call, which is judged but not made.
#[derive(Deserialize)]
#[cfg_attr(all(test, feature = "openapi"), derive(utoipa::ToSchema), schema(as = ExplainedCall))]
#[serde(deny_unknown_fields, expecting = "a call")]
pub(super) struct CallBody {
    method: String,
    /// The path, with its query. Without `/spaces/NAME`, it is in this request's space.
    path: String,
    /// The JSON text of a transaction, a batch or a read of several items.
    body: Option<String>,
}

impl CallBody {
    /// Judges the call of the client that has `context`. Fails if the call is malformed.
    pub(super) fn judge(
        &self,
        cx: &ApiContext,
        context: ClientContext,
    ) -> Result<CallVerdictBody, Problem> {
        let method: Method = self.method.parse().map_err(|_| bad(NO_SUCH_CALL))?;
        let verb = Verb::from_method(&method).ok_or_else(|| bad(NO_SUCH_CALL))?;
        let (named, path) = split_space(&self.path)?;
        let space = named.unwrap_or_else(|| cx.region.settings().space_name());
        let uri = escape(path, verb).ok_or_else(|| bad(NO_SUCH_CALL))?;
        let listener = ListenerKind::Admin;
        let path = MatchedPath::parse(uri.path(), listener).ok_or_else(|| bad(NO_SUCH_CALL))?;
        let rule = path.route.rule(verb).ok_or_else(|| bad(NO_SUCH_CALL))?;
        let mut request = ApiRequest {
            source: Source::Console,
            listener,
            method: &method,
            uri: &uri,
            path: Some(path),
            headers: &HeaderMap::new(),
            payload: Payload::None,
            guard: &Guard::default(),
            reservation: None,
            context,
            span: None,
            trace: None,
            audit: None,
        };
        let (allowed, detail) = match self.check(cx, &mut request, space, path.route, rule) {
            Ok(()) => (true, self.remark(&request, path.route, rule).map(str::to_owned)),
            Err(problem) if problem.refusal() == Some(AccessRefusal::Forbidden) => {
                (false, Some(problem.detail(Subject::Other)))
            }
            Err(problem) => return Err(bad(format!("the call is malformed: {problem}"))),
        };
        let prefix = named.map(|space| format!("/spaces/{space}")).unwrap_or_default();
        Ok(CallVerdictBody { path: prefix + request.target(), allowed, detail })
    }

    fn check(
        &self,
        cx: &ApiContext,
        request: &mut ApiRequest<'_>,
        space: SpaceName,
        route: Route,
        rule: Rule,
    ) -> Result<(), Problem> {
        let table = request.path_value(Variable::Table).map(|_| request.name()).transpose()?;
        if let Some(principal) = &mut request.context.principal {
            *principal = rule.admit(principal, space, table.as_deref())?;
        }
        let grants = request.context.grants();
        let table = table.unwrap_or_default();
        let names_item =
            request.path_value(Variable::Key).is_some() || route.has(Property::KeyInQuery);
        match (route, rule, &self.body) {
            (_, Rule::Scope(scope), _) if names_item => {
                let key = request.key(cx)?;
                grants.before_conditions().check(scope, &table, key.as_str())?;
                // A Redis command reads the key that it writes, and meets no conditions.
                if route == Route::RedisKey {
                    grants.check(scope, &table, key.as_str())?;
                    grants.check(Scope::Read, &table, key.as_str())?;
                }
            }
            (Route::Changes | Route::Conflicts, Rule::Scope(scope), body) => {
                // Only the `POST` of the feed has a body, which is a form.
                let form = Query(body.as_deref().unwrap_or_default()).non_empty("table")?;
                if let Some(table) = request.query().non_empty("table")?.or(form) {
                    grants.check_some_key(scope, &table)?;
                }
            }
            (Route::Digests, Rule::Scope(scope), _) => {
                let table = request.query().non_empty("table")?.unwrap_or_default();
                grants.check_some_key(scope, &table)?;
            }
            (Route::Home, Rule::Table(scope), _) if space == cx.region.settings().space_name() => {
                if let Some(table) = cx.region.data().view().catalog().by_name(&table) {
                    check_group(cx, grants, scope, table.shape.strategy)?;
                }
            }
            (Route::Reads, _, Some(body)) => check_reads(cx, request, body)?,
            (Route::Transactions | Route::Batch | Route::BatchDryRun, _, Some(body)) => {
                check_writes(cx, request, body)?;
            }
            _ => {}
        }
        Ok(())
    }

    /// Says how the grants still confine an allowed call.
    fn remark(&self, request: &ApiRequest<'_>, route: Route, rule: Rule) -> Option<&'static str> {
        let grants = request.context.grants();
        if grants.check_unconfined(Scope::Administer).is_ok() {
            return None;
        }
        Some(match (route, rule) {
            (
                Route::Items | Route::Index | Route::Export | Route::Changes | Route::Conflicts,
                _,
            ) => "The answer holds only the keys that a grant lets it read",
            (Route::Transactions | Route::Batch | Route::BatchDryRun | Route::Reads, _)
                if self.body.is_none() =>
            {
                "Each entry's key needs a grant too; give the body to check them"
            }
            (Route::Import, _) => {
                "Each key needs the scope write too, and a new table the scope administer"
            }
            (Route::Table, Rule::Table(_)) => {
                "A change of a group needs a grant for each of its tables too"
            }
            (_, Rule::Settle) => "The conflict's key needs the scopes read and write too",
            (_, Rule::Scope(Scope::Write)) if grants.has_conditions() => {
                "If the key's grants have conditions, the write must meet one of them too"
            }
            _ if route.has(Property::Console) => {
                "Each call that the page makes needs its own grant"
            }
            _ => return None,
        })
    }
}

fn check_reads(cx: &ApiContext, request: &ApiRequest<'_>, body: &str) -> Result<(), Problem> {
    let reads = entries::reads(body.as_bytes(), &|table, key| cx.key(table, key))?;
    for (index, (table, key)) in reads.iter().enumerate() {
        let checked = request.context.grants().check(Scope::Read, table, key.as_str());
        checked.map_err(|denial| Problem::from(denial).at(index, Subject::Other))?;
    }
    Ok(())
}

fn check_writes(cx: &ApiContext, request: &mut ApiRequest<'_>, body: &str) -> Result<(), Problem> {
    let client = request.client(cx, &[]);
    for (index, entry) in entries::writes(body.as_bytes(), Ttl::Unnamed)?.iter().enumerate() {
        let write =
            entry.to_write(cx.body_limits.bytes_max, &|table, key| cx.key(table, key), |_| None);
        let checked = write.and_then(|write| Ok(client.authorize_entry(&write)?));
        checked.map_err(|problem| problem.at(index, entry.subject()))?;
    }
    Ok(())
}

/// Takes `/spaces/NAME` off a path.
fn split_space(path: &str) -> Result<(Option<SpaceName>, &str), Problem> {
    let Some(rest) = path.strip_prefix("/spaces/") else { return Ok((None, path)) };
    let (name, path) = rest.split_at(rest.find('/').unwrap_or(rest.len()));
    Ok((Some(name.parse::<SpaceName>().map_err(|error| bad(error.to_string()))?), path))
}

/// Escapes a typed path, also the slashes of its key. A guess does no harm here, and the verdict shows it.
fn escape(typed: &str, verb: Verb) -> Option<Uri> {
    let uri: Uri = utf8_percent_encode(typed, ESCAPED).to_string().parse().ok()?;
    let Some(item) = route::escaped(uri.path(), Some(verb)) else { return Some(uri) };
    let (table, _) = uri.path().strip_prefix("/v1/tables/")?.split_once('/')?;
    let query = uri.query().map(|query| format!("?{query}")).unwrap_or_default();
    format!("/v1/tables/{table}/{item}{query}").parse().ok()
}
