//! An empty database may be a new one, or one that waits for its restore. Only a node's memory tells them apart.
//!
//! A region that is founded too early would answer 404 for data that exists, and its rows would collide with the
//! dump's. So a node that has seen the region's data founds it anew only with the operator's consent. That holds even
//! if peers could refill the region, because the dump may hold writes that they never got.
//!
//! This module compares that memory with the schema, and says whether the node works, founds the region or waits.

use tombolo_settings::Settings;
use tombolo_storage::KnownRegion;
use tombolo_storage::database::DatabaseError;

use crate::connection::SqlConnection;
use crate::founding::{Founder, Founding};
use crate::schema::Survey;

/// Our errors quote this code for a database that does not exist.
const UNKNOWN_DATABASE: &str = "SQLSTATE 3D000";
const MISSING_RIGHT: &str = "SQLSTATE 42501";
const KNOWS: &str = "this node knows that its region had data";
const OTHER_SETTINGS: &str = "if the node first ran with another storage.url, cluster.id or region.name, give it a new directory";

/// A node's next step.
#[derive(Debug)]
pub(super) enum Admission {
    Work(Founding),
    CreateTables,
    RecordFounding,
    /// The text has the cause and the remedies.
    Wait(String),
}

/// A node's knowledge of its region.
#[derive(Debug)]
pub(super) struct NodeMemory {
    pub(super) known: Option<KnownRegion>,
    /// A restore that has failed may be dropped and begun again.
    has_seen_restore: bool,
    ways_out: String,
}

impl NodeMemory {
    pub(super) fn new(known: Option<KnownRegion>, settings: &Settings) -> Self {
        let space = settings.space.map(|space| format!(" --space {}", space.name));
        let space = space.unwrap_or_default();
        let ways_out = if settings.is_witness() {
            "restore it with pg_restore, or restart the nodes to begin an empty witness".to_owned()
        } else {
            format!(
                "restore the data with pg_restore or `tombolo restore{space}`, or accept an empty region with \
                 `tombolo storage-init --config FILE{space}` (see \
                 docs/operating/postgres.md#restore-with-pg_dump-and-pg_restore)"
            )
        };
        Self { known, has_seen_restore: false, ways_out }
    }

    /// Examines the schema, and changes nothing there.
    pub(super) fn admit(&mut self, connection: &SqlConnection) -> Result<Admission, DatabaseError> {
        let schema = &connection.schema;
        let survey = schema.survey(connection)?;
        self.has_seen_restore |= matches!(survey, Survey::NoRows | Survey::Partial(_));
        let ways_out = &self.ways_out;
        let problem = match survey {
            Survey::NoTables if self.expects_data() => "is missing or has no tables".to_owned(),
            Survey::NoTables if is_restore_running(connection)? => {
                let cause = "pg_restore is at work in the database, and may bring the region";
                return Ok(Admission::Wait(format!("{cause}; {ways_out}")));
            }
            Survey::NoTables => return Ok(Admission::CreateTables),
            Survey::NoRows => "has only empty tables".to_owned(),
            Survey::Partial(part) => format!("lacks {part}"),
            Survey::Complete if connection.is_half_restored()? => {
                "has an unfinished `tombolo restore`".to_owned()
            }
            Survey::Complete => match connection.founding()? {
                Some(founding) if self.accepts(founding) => return Ok(Admission::Work(founding)),
                Some(_) => "holds a new region, which another node has founded".to_owned(),
                None if self.known.is_some() => "holds no region".to_owned(),
                None => return Ok(Admission::RecordFounding),
            },
        };
        Ok(Admission::Wait(match self.known {
            Some(_) => {
                format!("{KNOWS}, but schema {schema} {problem}; {ways_out}; {OTHER_SETTINGS}")
            }
            None => format!("schema {schema} {problem}, as during a restore; {ways_out}"),
        }))
    }

    /// Turns a failed login into a wait, if the region's database has been dropped.
    pub(super) fn admit_without_login(
        &self,
        error: DatabaseError,
    ) -> Result<Admission, DatabaseError> {
        match error {
            DatabaseError::Refused(cause)
                if self.expects_data() && cause.contains(UNKNOWN_DATABASE) =>
            {
                let problem = format!("{KNOWS}, but its database is gone: {cause}");
                Ok(Admission::Wait(format!("{problem}; create it, and then {}", self.ways_out)))
            }
            error => Err(error),
        }
    }

    /// Returns true if a restore may explain the refusal. It grants the role its rights last.
    pub(super) fn awaits_rights(&self, refusal: &str) -> bool {
        self.expects_data() && refusal.contains(MISSING_RIGHT)
    }

    fn expects_data(&self) -> bool {
        self.known.is_some() || self.has_seen_restore
    }

    /// An earlier founding can only have come back with a restore. A wrong clock of the database can make a node
    /// accept another node's founding, or wait without need. It never makes this node found a region.
    fn accepts(&self, founding: Founding) -> bool {
        founding.founder == Founder::Operator
            || self.known.is_none_or(|known| founding.at_ms <= known.founded_at_ms)
    }
}

/// Until its first table, a restore has left no more than an administrator who prepares a schema.
fn is_restore_running(connection: &SqlConnection) -> Result<bool, DatabaseError> {
    let find = "SELECT 1 FROM pg_catalog.pg_stat_activity \
        WHERE datname = current_database() AND application_name = 'pg_restore'";
    Ok(!connection.query(find, &[])?.is_empty())
}
