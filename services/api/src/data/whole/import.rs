//! `POST /v1/tables/{table}/import` turns the lines of a whole export into ordinary writes.
//!
//! A line that is at fault is refused alone. Any other failure ends the request, which the client can repeat.

use core::iter::zip;
use core::mem::take;
use core::slice::from_ref;
use std::sync::Arc;

use actix_web::HttpResponse;
use actix_web::http::StatusCode;
use serde::Deserialize;
use serde_json::value::RawValue;
use tombolo_bodies::whole::{ImportBody, ImportResultBody};
use tombolo_datatypes::{ItemLimits, ItemState, JsonText, Operation};
use tombolo_files::whole::{LineError, LineWrite, WholeLine};
use tombolo_region::memory::Purpose;
use tombolo_region::{Client, SubmitError};
use tombolo_replication::access::Scope;
use tombolo_replication::leader::{Condition, WriteRefusal};
use tombolo_replication::request::{
    ENTRIES_MAX, ErrorCode, ItemWrite, Returns, Ttl, WriteOptions, WrittenItem,
};
use tombolo_replication::{Key, TableDefinition, TableShape};
use tombolo_resolvers::Terms;

use crate::access::Access;
use crate::http::route::CHANGE_TABLE;
use crate::problem::{Problem, Subject};
use crate::request::body::{BodyLimits, Media, parse_aside, parse_json};
use crate::request::context::ApiContext;
use crate::request::{ApiRequest, conditions, definition};

/// The longest body, in item limits. A revision holds two of attachments and two of their names, before encoding.
const IMPORT_BODY_ITEMS_MAX: usize = 8;

#[derive(Deserialize)]
#[serde(deny_unknown_fields, expecting = "an object with `lines`")]
struct ImportRequest {
    lines: Vec<Box<RawValue>>,
    /// Asks to write nothing. It is the definition that holds if the table does not exist.
    dry_run: Option<Box<RawValue>>,
}

struct Importer<'a, 'r> {
    cx: &'a ApiContext,
    request: &'a mut ApiRequest<'r>,
    name: &'a str,
    shape: Arc<TableShape>,
    /// The table, unless this is a dry run.
    table: Option<Arc<TableDefinition>>,
    options: WriteOptions,
    /// The writes of the next batch.
    pending: Vec<ItemWrite>,
    /// The result of each line so far. A pending write has none yet.
    results: Vec<Option<ImportResultBody>>,
}

pub(crate) async fn answer(
    cx: &ApiContext,
    request: &mut ApiRequest<'_>,
    access: &Access,
) -> Result<HttpResponse, Problem> {
    conditions::check_absent(request.headers)?;
    Media::check_json_or_undeclared(request.headers)?;
    let name = request.name()?;
    let guarantees = request.write_guarantees(cx)?;
    let limits = cx.region.settings().item_limits();
    let bytes_max =
        IMPORT_BODY_ITEMS_MAX * limits.item_bytes_max.max(ItemLimits::ITEM_BYTES_DEFAULT);
    let body =
        request.body(cx, BodyLimits { bytes_max, is_upload: true, ..cx.body_limits }).await?;
    let text = body.clone();
    let split = move || Ok(serde_json::from_slice(&text).map_err(LineError::from)?);
    let ImportRequest { lines, dry_run } =
        parse_aside(body.len(), request.context.request_memory(), split).await?;
    if lines.len() > ENTRIES_MAX {
        return Err(Problem::TooManyEntries { max: ENTRIES_MAX });
    }
    access.admit_entries(request, lines.len())?;
    let (shape, table) = if let Some(definition) = dry_run {
        (shape_of_dry_run(cx, request, &name, &definition)?, None)
    } else {
        let table = request.client(cx, &body).decide_here(&name, guarantees).await?;
        (table.shape.clone(), Some(table))
    };
    let shape = Arc::new(shape);
    let parse = {
        let shape = Arc::clone(&shape);
        let string_bytes_max = cx.region.settings().redis_string_bytes_max();
        let parse_line = move |text: Box<RawValue>| {
            let line = WholeLine::parse(text.get(), shape.data_type)?;
            line.check_values(&shape, limits.value_bytes_max, string_bytes_max)?;
            Ok::<_, LineError>((line, text.get().len()))
        };
        move || Ok(lines.into_iter().map(parse_line).collect::<Vec<_>>())
    };
    let body_bytes = body.len();
    drop(body);
    let lines = parse_aside(body_bytes, request.context.request_memory(), parse).await?;

    let options =
        WriteOptions { guarantees, identity: None, returns: Returns::Version, span: request.span };
    let pending = Vec::new();
    let results = Vec::new();
    let mut importer =
        Importer { cx, request, name: &name, shape, table, options, pending, results };
    for line in lines {
        let status = match line {
            Ok((line, bytes)) => importer.add(line, bytes).await,
            Err(error) => Err(error.into()),
        };
        importer.results.push(status.transpose().map(result_of).transpose()?);
    }
    importer.flush().await?;
    let results = importer.results.into_iter().flatten().collect();
    Ok(cx.responses.serialize(StatusCode::OK, &ImportBody { results }))
}

fn shape_of_dry_run(
    cx: &ApiContext,
    request: &ApiRequest<'_>,
    name: &str,
    definition: &RawValue,
) -> Result<TableShape, Problem> {
    if let Some(table) = cx.region.data().view().catalog().by_name(name) {
        return Ok(table.shape.clone());
    }
    CHANGE_TABLE.check(request.context.grants(), Some(name))?;
    definition::parse(&parse_json(definition.get().as_bytes())?, &cx.regions())
}

impl Importer<'_, '_> {
    /// Returns the status of a line of `bytes`, or `None` if its write is pending.
    async fn add(&mut self, line: WholeLine, bytes: usize) -> Result<Option<StatusCode>, Problem> {
        let grants = self.request.context.grants().before_conditions();
        grants.check(Scope::Write, self.name, line.key.as_str())?;
        let now_ms = self.cx.region.data().expiry_ms();
        if line.expires_at_ms.is_some_and(|deadline_ms| deadline_ms <= now_ms) {
            return Ok(Some(StatusCode::GONE));
        }
        if line.is_continuation() {
            if self.table.is_none() {
                return Ok(Some(StatusCode::OK));
            }
            self.flush().await?;
        }
        // No item is held during the wait for memory.
        let work_bytes = line.work_bytes(self.stored(&line).await?.as_deref());
        let account = self.request.context.account(self.cx.region.memory());
        let memory = account.reserve(Purpose::Work, work_bytes).await?;
        let stored = self.stored(&line).await?;
        let key = line.key.clone();
        let ttl = line.ttl();
        let siblings_max = self.cx.region.settings().item_limits().siblings_max;
        let shape = Arc::clone(&self.shape);
        let plan = move || {
            let _memory = memory;
            Ok(line.into_write(&shape, stored, now_ms)?)
        };
        match parse_aside(bytes + work_bytes, self.request.context.request_memory(), plan).await? {
            LineWrite::Needless => Ok(Some(StatusCode::NOT_MODIFIED)),
            LineWrite::One(operation, _) if self.table.is_none() => {
                self.check_user_terms(&key, [operation.clone()], ttl).await?;
                self.rehearse(key, operation, bytes).await.map(Some)
            }
            LineWrite::Siblings(values) if values.len() > siblings_max => {
                Err(LineError::TooManySiblings { max: siblings_max }.into())
            }
            LineWrite::One(operation, condition) => {
                let table = self.name.to_owned();
                self.pending.push(ItemWrite { table, key, operation, condition, ttl });
                Ok(None)
            }
            LineWrite::Siblings(values) => {
                // They take several writes, so none may break a rule after the first.
                self.check_user_terms(&key, values.iter().cloned().map(Operation::Put), ttl)
                    .await?;
                if self.table.is_none() {
                    return Ok(Some(StatusCode::CREATED));
                }
                self.write_siblings(key, values, ttl).await.map(Some)
            }
        }
    }

    /// Tries a user's writes against the conditions of its grants, its quotas and the reserve of the disk.
    async fn check_user_terms(
        &mut self,
        key: &Key,
        operations: impl IntoIterator<Item = Operation>,
        ttl: Ttl,
    ) -> Result<(), Problem> {
        if !self.request.context.principal.as_ref().is_some_and(|it| it.is_user()) {
            return Ok(());
        }
        let write = |operation| ItemWrite {
            table: self.name.to_owned(),
            key: key.clone(),
            operation,
            condition: None,
            ttl,
        };
        let writes: Vec<_> = operations.into_iter().map(write).collect();
        let guarantees = self.options.guarantees;
        let tried = Box::pin(self.client().dry_run(&writes, guarantees)).await?;
        let mut errors = tried.into_iter().filter_map(Result::err);
        let refusal = errors.find(|error| {
            matches!(error.refusal(), Some(WriteRefusal::Rule(_) | WriteRefusal::Storage(_)))
        });
        refusal.map_or(Ok(()), |refusal| Err(refusal.into()))
    }

    async fn stored(&self, line: &WholeLine) -> Result<Option<Arc<ItemState>>, Problem> {
        let Some(table) = self.table.as_ref().filter(|_| line.needs_item(&self.shape)) else {
            return Ok(None);
        };
        let view = self.cx.region.restricted().latest_view(&self.request.context, Scope::Write)?;
        Ok(view.read(table, &line.key).await?)
    }

    /// Refuses an operation that a new item would refuse.
    async fn rehearse(
        &mut self,
        key: Key,
        operation: Operation,
        bytes: usize,
    ) -> Result<StatusCode, Problem> {
        let region = &self.cx.region;
        let shape = Arc::clone(&self.shape);
        let limits = region.settings().item_limits();
        let author = region.replica();
        let memory_bytes = operation.memory_bytes(shape.data_type, &shape.schema.fields, &limits);
        let account = self.request.context.account(region.memory());
        let memory = account.reserve(Purpose::Work, memory_bytes).await?;
        let operate = move || {
            let _memory = memory;
            let state = ItemState::new(shape.data_type);
            let is_claim = shape.data_type.has_floor();
            let terms = Terms { version: None, fields: Some(&shape.schema.fields), is_claim };
            let delta = shape.data_type.check_key(key.as_str(), &operation).and_then(|()| {
                shape.resolver.resolver().operate_on(&state, author, operation, terms, &limits)
            });
            delta.map_err(|error| SubmitError::Refused(WriteRefusal::from(error)))?;
            Ok(StatusCode::CREATED)
        };
        parse_aside(bytes, self.request.context.request_memory(), operate).await
    }

    /// Writes the pending lines as one batch.
    async fn flush(&mut self) -> Result<(), Problem> {
        let writes = take(&mut self.pending);
        if writes.is_empty() {
            return Ok(());
        }
        self.request.guard.check()?;
        let options = self.options;
        let written = match self.client().batch(&writes, &options).await {
            Ok(written) => written,
            Err(error) => vec![Err(error.failure()); writes.len()],
        };
        let open = self.results.iter_mut().filter(|result| result.is_none());
        for (result, (write, written)) in zip(open, zip(writes, written)) {
            let only_creates = write.condition == Some(Condition::Absent);
            let status = match written {
                Ok(item) => Ok(status_of(&item)),
                Err(failure) => match failure.code {
                    ErrorCode::AlreadyWritten => Ok(StatusCode::NOT_MODIFIED),
                    ErrorCode::VersionMismatch if only_creates => Ok(StatusCode::NOT_MODIFIED),
                    _ => Err(failure.into()),
                },
            };
            *result = Some(result_of(status)?);
        }
        Ok(())
    }

    /// Replaces the item. All values then replace that one version, so that none replaces another.
    async fn write_siblings(
        &mut self,
        key: Key,
        values: Vec<JsonText>,
        ttl: Ttl,
    ) -> Result<StatusCode, Problem> {
        self.flush().await?;
        let options = self.options;
        let table = self.name.to_owned();
        let operation = Operation::Put(values[0].clone());
        let mut write = ItemWrite { table, key, operation, condition: None, ttl };
        let first = self.client().write(from_ref(&write), &options).await?;
        write.condition = Some(Condition::version(first.items[0].item.version.clone()));
        for value in values {
            write.operation = Operation::Put(value);
            self.client().write(from_ref(&write), &options).await?;
        }
        Ok(status_of(&first.items[0]))
    }

    /// Returns a client that never passes the request on, because some lines may be written already.
    fn client(&mut self) -> Client<'_> {
        Client::new(&self.cx.region, &mut self.request.context)
    }
}

fn status_of(written: &WrittenItem) -> StatusCode {
    if written.existed { StatusCode::OK } else { StatusCode::CREATED }
}

/// Returns a line's result. Fails with a problem that is not the line's own.
fn result_of(status: Result<StatusCode, Problem>) -> Result<ImportResultBody, Problem> {
    let problem = match status {
        Ok(status) => {
            return Ok(ImportResultBody { status: status.as_u16(), code: None, detail: None });
        }
        Err(problem) => problem,
    };
    let row = problem.entry();
    if row.status.is_server_error() || matches!(row.status.as_u16(), 401 | 429) {
        return Err(problem);
    }
    let detail = Some(problem.detail(Subject::Other));
    Ok(ImportResultBody { status: row.status.as_u16(), code: Some(row.code.to_owned()), detail })
}
