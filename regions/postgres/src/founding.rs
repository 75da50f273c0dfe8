//! A node with a new data directory may find an emptied database first, and found an empty region there.
//!
//! The other nodes must not take that region for theirs. So a founding leaves a row with its time, which also says
//! whether an operator has asked for it. A region of an earlier release, or from a backup, has no such row.
//!
//! The operator's consent is in that row because a setting would stay on, and defeat the guard at the next loss. A
//! file would reach only one node.

use tombolo_settings::Settings;
use tombolo_storage::database::{Area, DatabaseError, Selection};

use crate::Postgres;
use crate::connection::{SqlConnection, column};
use crate::pool::Lane;
use crate::schema::{Creation, SqlSchema, Survey};

/// The row's key in [`Area::Nodes`].
const FOUNDING_KEY: &[u8] = &[0, 1];
/// The key of the first chunk of the file `identity`, in [`Area::Metadata`].
const IDENTITY_KEY: &[u8] = b"identity\0\0\0\0\0\0\0\0\0";
/// The key of the first chunk of the file `restoring`, which `tombolo restore` removes last.
const RESTORING_KEY: &[u8] = b"restoring\0\0\0\0\0\0\0\0\0";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Founder {
    Node = 0,
    Operator = 1,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct Founding {
    /// The database's time, since 1970. It is 0 for a region without the row.
    pub(crate) at_ms: i64,
    pub(crate) founder: Founder,
}

/// The result of [`Postgres::found`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Founded {
    /// The next holder begins an empty region.
    Empty,
    /// The schema already held a region, whose data stays.
    Existing,
}

impl Postgres {
    /// Connects, and creates nothing. Returns `None` if the database has nothing of the region.
    pub fn open(settings: &Settings) -> Result<Option<Self>, DatabaseError> {
        let database = Self::with(settings, Creation::Explicit)?;
        let connection = database.take(Lane::Read)?;
        match connection.schema.survey(&connection)? {
            Survey::NoTables | Survey::NoRows => Ok(None),
            Survey::Partial(part) => Err(half_restored(&connection.schema, &part)),
            Survey::Complete => Ok(Some(database)),
        }
    }

    /// Connects, and creates the schema if the database has nothing of the region. Waiting nodes go on waiting.
    pub fn open_or_create(settings: &Settings) -> Result<Self, DatabaseError> {
        let database = Self::with(settings, Creation::Explicit)?;
        let connection = database.take(Lane::Write)?;
        let schema = &connection.schema;
        match schema.survey(&connection)? {
            Survey::NoTables => schema.create(&connection)?,
            Survey::NoRows => connection.run(&schema.first_rows())?,
            Survey::Partial(part) => return Err(half_restored(schema, &part)),
            Survey::Complete => {}
        }
        Ok(database)
    }

    /// Tells all nodes to accept the schema as it is, even if it is empty. That ends with the schema's rows.
    pub fn found(settings: &Settings) -> Result<Founded, DatabaseError> {
        let database = Self::open_or_create(settings)?;
        let connection = database.take(Lane::Write)?;
        let founded = if connection.has_identity()? { Founded::Existing } else { Founded::Empty };
        connection.record_founding(Founder::Operator)?;
        Ok(founded)
    }
}

fn half_restored(schema: &SqlSchema, part: &str) -> DatabaseError {
    DatabaseError::Refused(format!(
        "schema {schema} lacks {part}; finish its restore, or drop its tables"
    ))
}

impl SqlConnection {
    /// Returns `None` if nobody has founded a region in the schema.
    pub(crate) fn founding(&self) -> Result<Option<Founding>, DatabaseError> {
        // A founder writes the row before the identity.
        let has_identity = self.has_identity()?;
        let Some(value) = self.value(Area::Nodes, FOUNDING_KEY)? else {
            return Ok(has_identity.then_some(Founding { at_ms: 0, founder: Founder::Node }));
        };
        let (time, founder) = match value.split_first_chunk() {
            Some((time, [0, ..])) => (time, Founder::Node),
            Some((time, [1, ..])) => (time, Founder::Operator),
            _ => return Err(DatabaseError::Refused("the row of the founding is damaged".into())),
        };
        Ok(Some(Founding { at_ms: i64::from_be_bytes(*time), founder }))
    }

    /// Writes the row. Only an operator replaces an earlier one.
    pub(crate) fn record_founding(&self, founder: Founder) -> Result<(), DatabaseError> {
        let now = self.query_row("SELECT (extract(epoch FROM now()) * 1000)::bigint")?;
        let mut value = column::<i64>(&now, 0)?.to_be_bytes().to_vec();
        value.push(founder as u8);
        let action = match founder {
            Founder::Node => "NOTHING",
            Founder::Operator => "UPDATE SET value = excluded.value",
        };
        let schema = &self.schema;
        let sql =
            format!("INSERT INTO {schema}.nodes VALUES ($1, $2) ON CONFLICT (key) DO {action}");
        self.query(&sql, &[&FOUNDING_KEY, &value])?;
        self.confirm()
    }

    pub(crate) fn is_half_restored(&self) -> Result<bool, DatabaseError> {
        Ok(self.value(Area::Metadata, RESTORING_KEY)?.is_some())
    }

    fn has_identity(&self) -> Result<bool, DatabaseError> {
        Ok(self.value(Area::Metadata, IDENTITY_KEY)?.is_some())
    }

    fn value(&self, area: Area, key: &[u8]) -> Result<Option<Vec<u8>>, DatabaseError> {
        let mut page = self.read(area, Selection::Keys(&[key.to_vec()]), 1)?;
        Ok(page.entries.pop().map(|(_, value)| value))
    }
}
