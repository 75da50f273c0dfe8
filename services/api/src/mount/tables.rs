//! A mount defines and drops tables under the rule of REST, and the audit log records it.

use tombolo_actors::ConfirmationScope;
use tombolo_datatypes::DataType;
use tombolo_replication::TableName;
use tombolo_replication::leader::{TableCommand, TableOperation};

use super::{MountRequest, Refusal};
use crate::http::route::{RouteClass, Verb};
use crate::problem::{BadCredential, Problem};
use crate::request::audit::AuditTrail;
use crate::request::body::parse_json;
use crate::request::definition;

impl MountRequest<'_> {
    /// Defines a table with the defaults of `data_type`. Returns false if a table has this name already.
    ///
    /// It does not fail for a region that is down: that one gets the table when it returns.
    pub async fn define_table(&mut self, name: &str, data_type: DataType) -> Result<bool, Refusal> {
        // Clients create their database at every start, whatever their rights.
        if self.inner.context.grant().covers_table(name)
            && self.cx.region.view().catalog().by_name(name).is_some()
        {
            return Ok(false);
        }
        let text = parse_json(format!(r#"{{"type":"{}"}}"#, data_type.name()).as_bytes())?;
        let shape = definition::parse(&text, &self.cx.regions())?;
        Ok(!self.call_table(name, TableOperation::Define(shape)).await?)
    }

    /// Drops a table of any type.
    pub async fn drop_table(&mut self, name: &str) -> Result<(), Refusal> {
        self.call_table(name, TableOperation::Drop).await.map(drop)
    }

    /// Returns true if the table existed.
    async fn call_table(&mut self, name: &str, operation: TableOperation) -> Result<bool, Refusal> {
        let (region, context) = (&self.cx.region, &self.inner.context);
        let action = format!("{} {}/{{table}}", self.method(), self.prefix);
        let mut audit = AuditTrail::begin(region.audit(), action, self.inner.uri.path());
        let call = async {
            match &context.principal {
                Some(principal) => audit.identify(principal),
                None if self.access.is_on => return Err(BadCredential::Missing.into()),
                None => {}
            }
            RouteClass::Table.rule(Verb::Put).check(context.grant(), Some(name))?;
            audit.allow();
            let name = TableName::new(name)?;
            let command = TableCommand { name, operation, condition: None, request: None };
            Ok(region.call_table(command, ConfirmationScope::AtLeastHere).await?.existed)
        };
        let result: Result<bool, Problem> = call.await;
        audit.finish(result.as_ref().err()).await;
        result.map_err(|problem| self.refuse(problem))
    }
}
