//! A PATCH changes only the members of a strategy, the fields and the indexes that it names.
//!
//! This region fills in the others from its own catalog, which may have missed a failover. So the change
//! is decided on the condition that the table is still the same, and is worked out again if it is not.

use serde_json::Value;
use tombolo_causality::RegionId;
use tombolo_datatypes::JsonText;
use tombolo_region::{ConfirmationScope, SubmitError, TableAnswer, TableError};
use tombolo_replication::access::{Grants, Scope};
use tombolo_replication::leader::{Condition, TableCommand, TableOperation, WriteRefusal};
use tombolo_replication::{Reconfiguration, TableDefinition};

use crate::problem::Problem;
use crate::request::context::ApiContext;
use crate::request::definition::{alteration, strategy};

/// The attempts of one PATCH. If other changes overtake them all, it is refused with `overloaded`.
const ATTEMPTS_MAX: usize = 8;

/// Alters the table as `body` says. `requested` gives its name, the condition and the idempotency key.
pub(super) async fn alter(
    cx: &ApiContext,
    grants: &Grants,
    requested: TableCommand,
    body: &JsonText,
) -> Result<TableAnswer, Problem> {
    let region = &cx.region;
    for _ in 0..ATTEMPTS_MAX {
        let table = region.data().view().catalog().by_name(requested.name.as_str()).cloned();
        let operation = alteration::parse(body, table.as_ref().map(|it| &it.shape), &cx.regions())?;
        let operation = declaring(operation, table.as_deref(), body);
        let mut command = TableCommand { operation, ..requested.clone() };
        let TableOperation::Reconfigure(change) = &command.operation else {
            return Ok(region.cluster().call_table(command, ConfirmationScope::Everywhere).await?);
        };
        if let Some(named) = change.strategy() {
            strategy::check_group(cx, grants, Scope::Administer, named)?;
        }
        command.condition = Some(unchanged(table.as_deref(), requested.condition.as_ref()));
        match region.cluster().call_table(command, ConfirmationScope::Everywhere).await {
            Err(TableError::Submit(SubmitError::Refused(WriteRefusal::VersionMismatch))) => {}
            // A change of quorums was overtaken between its steps. A client that has named a version must learn that.
            Err(TableError::Overtaken)
                if !matches!(requested.condition, Some(Condition::Versions(_))) => {}
            decided => return Ok(decided?),
        }
        // An empty alteration checks the client's own condition, and brings the agreed table here.
        let operation = TableOperation::Alter(None);
        let check = TableCommand { operation, request: None, ..requested.clone() };
        region.cluster().call_table(check, ConfirmationScope::Here).await?;
    }
    Err(SubmitError::Overloaded.into())
}

/// Lets `operation` declare the acting home of a table that is away, if `body` names that home. A body that omits
/// the home gives the same strategy, but keeps the declared one.
fn declaring(
    operation: TableOperation,
    table: Option<&TableDefinition>,
    body: &JsonText,
) -> TableOperation {
    let away = table.filter(|table| table.declaration.is_some());
    let is_named = |home: RegionId| {
        let body = serde_json::from_str::<Value>(body.as_str());
        body.is_ok_and(|body| body["strategy"]["home"] == home.as_str())
    };
    match (operation, away.and_then(|table| table.shape.strategy.home())) {
        (TableOperation::Reconfigure(change), Some(acting)) if is_named(acting) => {
            TableOperation::Reconfigure(Box::new(Reconfiguration::Declare(change)))
        }
        (operation, _) => operation,
    }
}

/// Returns the condition that `table` keeps its version and meets the client's condition.
fn unchanged(table: Option<&TableDefinition>, client_condition: Option<&Condition>) -> Condition {
    let version = table.map(TableDefinition::version).filter(|version| match client_condition {
        None | Some(Condition::Present) => true,
        Some(Condition::Absent) => false,
        Some(Condition::Versions(versions)) => {
            versions.iter().any(|named| named.vector == *version)
        }
    });
    Condition::Versions(version.into_iter().map(Into::into).collect())
}
