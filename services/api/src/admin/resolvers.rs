//! These handlers install, read, list and delete the functions of `custom` tables.

use actix_web::HttpResponse;
use actix_web::http::{StatusCode, header};
use tombolo_bodies::resolvers::{ResolverBody, ResolverFailureBody, ResolversBody};
use tombolo_region::{Region, SubmitError, TableError};
use tombolo_replication::access::{Grants, Scope};
use tombolo_replication::leader::{FunctionRefusal, WriteRefusal};
use tombolo_replication::{Catalog, Function, FunctionName, TableName};

use crate::problem::{Problem, excerpt};
use crate::request::ApiRequest;
use crate::request::context::ApiContext;

/// Lists the failures within `grants`.
pub(crate) fn failures(region: &Region, grants: &Grants) -> Vec<ResolverFailureBody> {
    let granted = region.resolvers().failures().into_iter().filter(|it| {
        let allows = |scope| grants.allows(scope, it.table.as_str(), it.key.as_str());
        allows(Scope::Monitor) || allows(Scope::Operate)
    });
    let bodies = granted.map(|it| ResolverFailureBody {
        table: it.table.to_string(),
        function: it.function.to_string(),
        version: it.version,
        key: it.key.as_str().to_owned(),
        error: if grants.may_read(it.table.as_str(), it.key.as_str()) {
            &it.error.0
        } else {
            it.error.summary()
        }
        .to_owned(),
        count: it.count,
    });
    bodies.collect()
}

fn without_source(catalog: &Catalog, function: &Function) -> ResolverBody {
    ResolverBody {
        name: function.name.as_str().to_owned(),
        version: function.version,
        source: None,
        tables: catalog.users_of(&function.name).map(TableName::to_string).collect(),
    }
}

fn with_source(catalog: &Catalog, function: &Function) -> ResolverBody {
    ResolverBody { source: Some(function.source.to_string()), ..without_source(catalog, function) }
}

/// Answers `GET /v1/resolvers`.
pub(crate) fn list(cx: &ApiContext) -> HttpResponse {
    let view = cx.region.data().view();
    let catalog = view.catalog();
    let resolvers = catalog.functions().map(|function| without_source(catalog, function)).collect();
    cx.responses.serialize(StatusCode::OK, &ResolversBody { resolvers })
}

/// Answers `GET /v1/resolvers/{name}`.
pub(crate) fn get(cx: &ApiContext, request: &ApiRequest<'_>) -> Result<HttpResponse, Problem> {
    let view = cx.region.data().view();
    let name = request.name()?;
    let function = view.catalog().function(&name).ok_or_else(|| unknown(&name))?;
    Ok(cx.responses.serialize(StatusCode::OK, &with_source(view.catalog(), function)))
}

/// Answers `PUT /v1/resolvers/{name}`.
pub(crate) async fn install(
    cx: &ApiContext,
    request: &mut ApiRequest<'_>,
) -> Result<HttpResponse, Problem> {
    refuse_conditions(request)?;
    let name = FunctionName::new(&request.name()?);
    let name =
        name.map_err(|error| Problem::BadResolver { detail: error.to_string(), line: None })?;
    let source = request.javascript(cx).await?;
    let (function, is_new) = cx.region.cluster().install_function(name, source).await?;
    request.note("version", &function.version.to_string());
    let status = if is_new { StatusCode::CREATED } else { StatusCode::OK };
    Ok(cx.responses.serialize(status, &with_source(cx.region.data().view().catalog(), &function)))
}

/// Answers `DELETE /v1/resolvers/{name}`.
pub(crate) async fn delete(
    cx: &ApiContext,
    request: &ApiRequest<'_>,
) -> Result<HttpResponse, Problem> {
    refuse_conditions(request)?;
    let text = request.name()?;
    let name = FunctionName::new(&text).map_err(|_| unknown(&text))?;
    match cx.region.cluster().delete_function(name).await {
        Ok(()) => Ok(cx.responses.no_content()),
        Err(TableError::Submit(SubmitError::Refused(WriteRefusal::Function(
            FunctionRefusal::Unknown(_),
        )))) => Err(unknown(&text)),
        Err(error) => Err(error.into()),
    }
}

fn unknown(name: &str) -> Problem {
    Problem::NoSuchResolver { name: excerpt(name) }
}

/// A client that sends a condition relies on it, so none is ignored.
fn refuse_conditions(request: &ApiRequest<'_>) -> Result<(), Problem> {
    let conditions = [header::IF_MATCH, header::IF_NONE_MATCH];
    if conditions.iter().any(|name| request.headers.contains_key(name)) {
        return Err(Problem::NotSupportedYet { what: "a condition on a resolver".to_owned() });
    }
    Ok(())
}
