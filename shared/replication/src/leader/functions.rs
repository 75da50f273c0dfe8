//! The leader decides calls on functions. They are agreed like tables, so no table names a deleted function.

use std::sync::Arc;

use tombolo_causality::Dot;

use super::{CatalogDraft, Leader, WriteRefusal};
use crate::{Body, Catalog, Function, FunctionName, TableDefinition, TableName};

/// A client's operation on one function.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum FunctionCommand {
    /// Installs the next version, unless the function has this source.
    Install(FunctionName, Arc<str>),
    /// Deletes the function.
    Delete(FunctionName),
}

/// The reason why a call on a function, or a table that names one, is refused.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum FunctionRefusal {
    /// No function has that name.
    #[error("resolver \"{0}\" not found; install it with PUT /v1/resolvers/{0}")]
    Unknown(FunctionName),
    /// This table uses the function.
    #[error("table \"{0}\" uses the resolver; drop the table, or give it another function")]
    InUse(TableName),
    /// The function limit is reached.
    #[error("the limit of {max} resolvers is reached; delete one first", max = Catalog::FUNCTIONS_MAX)]
    TooMany,
}

impl Leader {
    /// Drafts the change of `command`. It leaves the catalog as it is.
    pub(super) fn draft_function(
        &mut self,
        now_ms: u64,
        command: FunctionCommand,
    ) -> Result<CatalogDraft, WriteRefusal> {
        let catalog = Arc::clone(self.catalog());
        let written = self.allocate_dot(now_ms, None)?;
        let body = match command {
            FunctionCommand::Install(name, source) => match catalog.function(name.as_str()) {
                Some(present) if present.source == source => {
                    return Ok(CatalogDraft::Unchanged(Some(present.installed_by)));
                }
                _ => catalog.installation(name, source, written.dot)?,
            },
            FunctionCommand::Delete(name) => catalog.deletion(name)?,
        };
        Ok(CatalogDraft::Change(Box::new(self.change(written, body))))
    }
}

impl Catalog {
    fn installation(
        &self,
        name: FunctionName,
        source: Arc<str>,
        installed_by: Dot,
    ) -> Result<Body, FunctionRefusal> {
        if !self.has_room_for(&name) {
            return Err(FunctionRefusal::TooMany);
        }
        let version = self.function(name.as_str()).map_or(1, |it| it.version.saturating_add(1));
        Ok(Body::Install(Arc::new(Function { name, version, source, installed_by })))
    }

    fn deletion(&self, name: FunctionName) -> Result<Body, FunctionRefusal> {
        if self.function(name.as_str()).is_none() {
            return Err(FunctionRefusal::Unknown(name));
        }
        let user = self.users_of(&name).next().cloned();
        user.map_or(Ok(Body::DeleteFunction(name)), |table| Err(FunctionRefusal::InUse(table)))
    }

    /// Refuses the `next` version of a table if it begins to use an unknown function.
    pub(super) fn check_function(&self, next: &TableDefinition) -> Result<(), FunctionRefusal> {
        let before = self.by_id(&next.id).and_then(|it| it.shape.schema.function.as_ref());
        match &next.shape.schema.function {
            Some(name) if before != Some(name) && self.function_of(next).is_none() => {
                Err(FunctionRefusal::Unknown(name.clone()))
            }
            _ => Ok(()),
        }
    }
}
