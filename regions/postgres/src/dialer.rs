//! The dialer finds the address that takes writes, and opens sessions with it.
//!
//! A URL such as `postgres://a,b/db` names a primary and its standby, which swap roles in a failover. One name may
//! also stand for both. The dialer keeps to one address until that fails.

mod addresses;
mod connector;
mod login;
mod password;
mod pooler;
#[cfg(test)]
mod tests;
mod tls;

use std::ffi::OsString;
use std::path::PathBuf;
use std::sync::OnceLock;
use std::time::{Duration, Instant};

use tombolo_settings::{DatabaseAccount, Settings, Storage};
use tombolo_storage::database::DatabaseError::{self, Refused, Unavailable};

use self::addresses::{Addresses, Endpoint};
use self::connector::Connector;
pub(crate) use self::login::{Login, Messages};
use self::pooler::PoolerCheck;
use crate::connection::SqlConnection;
use crate::dialect::Dialect;
use crate::failure;
use crate::schema::SqlSchema;

/// The server's settings can change under a session, so it checks them again after this time.
const CHECK_INTERVAL: Duration = Duration::from_secs(5);

const TOO_MANY_CONNECTIONS: &str = "53300";
/// Poolers report all their errors with these codes. They do not translate their texts.
const POOLER_CODES: [&str; 2] = ["08P01", "XX000"];
const POOLER_IS_FULL: [&str; 6] = [
    "no more connections allowed",
    "connections exceeded",
    "max client",
    "query_wait_timeout",
    "too many",
    "connection slots",
];
const POOLER_REFUSES: [&str; 7] = [
    "authentication failed",
    "no such",
    "does not exist",
    "user not found",
    "login rejected",
    "ssl required",
    "unsupported startup parameter",
];

/// A connection to a primary that is durable and has the schema.
#[derive(Debug)]
pub(crate) struct PrimarySession {
    pub(crate) connection: SqlConnection,
    pub(crate) dialect: Dialect,
    endpoint: Endpoint,
    read_only_defaults: Vec<String>,
    /// The time of the last check of durability.
    checked: Instant,
}

#[derive(Debug)]
pub(crate) struct Dialer {
    settings: Storage,
    schema: SqlSchema,
    connector: Connector,
    addresses: Addresses,
    pooler: PoolerCheck,
    /// The account of the first session, which all others share.
    account: OnceLock<DatabaseAccount>,
}

impl Dialer {
    pub(crate) fn new(settings: &Settings, schema: SqlSchema) -> Result<Self, DatabaseError> {
        Self::with_environment(
            settings,
            schema,
            &|name| std::env::var_os(name),
            std::env::home_dir(),
        )
    }

    fn with_environment(
        settings: &Settings,
        schema: SqlSchema,
        environment: &dyn Fn(&str) -> Option<OsString>,
        home: Option<PathBuf>,
    ) -> Result<Self, DatabaseError> {
        let storage = &settings.storage;
        let url = storage.url.as_ref().ok_or_else(|| Refused("storage.url is not set".into()))?;
        let options = url
            .options(storage.ca_file.as_deref(), environment)
            .map_err(|error| Refused(format!("storage.url: {error}")))?;
        let faults = options.warnings.iter().map(ToString::to_string);
        for cause in faults.chain(options.overruled.iter().copied().map(not_applied)) {
            tracing::warn!(cause, "a variable for the database is ignored");
        }
        Ok(Self {
            settings: storage.clone(),
            schema,
            addresses: Addresses::new(&options),
            pooler: PoolerCheck::new(options.timeout),
            connector: Connector::new(options, storage, home)?,
            account: OnceLock::new(),
        })
    }

    /// Tries each address once. A failure names the cause for each of them.
    pub(crate) fn dial(&self) -> Result<PrimarySession, DialError> {
        let session = self.addresses.find(|endpoint| self.open(endpoint));
        match (session, self.connector.options.overruled.first()) {
            // The operator probably means another server, so waiting for this one is of no use.
            (Err(DialError::Failed(error)), Some(variable)) if self.account.get().is_none() => {
                let cause = DialError::from(error).cause();
                Err(Refused(format!("{cause}; {}", not_applied(variable))).into())
            }
            (session, _) => session,
        }
    }

    /// Returns true if `session` may serve another call.
    pub(crate) fn is_current(&self, session: &PrimarySession) -> bool {
        session.connection.is_reusable() && self.addresses.is_current(&session.endpoint)
    }

    /// Tries the address of `session` last from now on. A deposed primary accepts logins, but commits nothing.
    pub(crate) fn avoid(&self, session: &PrimarySession) {
        self.addresses.avoid(&session.endpoint);
    }

    /// Repeats the checks of the server's settings if they are due.
    pub(crate) fn recheck(&self, session: &mut PrimarySession) -> Result<(), DatabaseError> {
        if session.checked.elapsed() >= CHECK_INTERVAL {
            session.dialect.check_durability(&session.connection, &self.settings)?;
            // The next login shows whether the change concerns us.
            if session.dialect.read_only_defaults(&session.connection)?
                != session.read_only_defaults
            {
                session.connection.set_read_only();
            }
            session.checked = Instant::now();
        }
        Ok(())
    }

    fn open(&self, endpoint: &Endpoint) -> Result<PrimarySession, DialError> {
        let account = self.choose_account(endpoint)?;
        let login = self.pooler.admit(endpoint, || self.connector.log_in(endpoint, account))?;
        let connection = SqlConnection::open(login, self.schema.clone());
        let dialect = Dialect::set_up(&connection, &self.settings)?;
        let read_only_defaults = dialect.read_only_defaults(&connection)?;
        self.schema.migrate(&connection, dialect)?;
        if self.account.set(account.clone()).is_ok() && *account != self.connector.options.account {
            tracing::warn!("PGUSER and PGDATABASE are ignored: storage.url finds the region alone");
        }
        let endpoint = endpoint.clone();
        Ok(PrimarySession {
            connection,
            dialect,
            endpoint,
            read_only_defaults,
            checked: Instant::now(),
        })
    }

    /// `PGUSER` and `PGDATABASE` must not lead a region away from its data. So they apply only if the URL alone
    /// does not find the region's schema.
    fn choose_account(&self, endpoint: &Endpoint) -> Result<&DatabaseAccount, DialError> {
        if let Some(account) = self.account.get() {
            return Ok(account);
        }
        let options = &self.connector.options;
        let Some(url_account) = &options.url_account else { return Ok(&options.account) };
        let sql = format!(
            "SELECT 1 FROM pg_catalog.pg_namespace \
             WHERE '\"' || nspname || '\"' = '{}' AND has_schema_privilege(oid, 'USAGE')",
            self.schema
        );
        match self.connector.log_in(endpoint, url_account).and_then(|mut login| login.row(&sql)) {
            Ok(row) if !row.is_empty() => Ok(url_account),
            Ok(_) | Err(DialError::Failed(Refused(_))) => Ok(&options.account),
            Err(error) => Err(error),
        }
    }
}

fn not_applied(variable: &str) -> String {
    format!("{variable} does not apply to a URL that names its host; put it all into storage.url")
}

/// The reason why there is no new session.
///
/// A server without a free connection still serves the open ones, so the pool must tell it from one that is down.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum DialError {
    /// The server, the role or a pooler has no connection left.
    TooManyConnections(String),
    Failed(DatabaseError),
}

impl DialError {
    /// Classifies the failure of a login, or of a statement for which a pooler logs in.
    fn of_login(error: &tokio_postgres::Error) -> Self {
        let failure = Self::Failed(failure::of_login(error));
        let Some(reported) = error.as_db_error() else { return failure };
        let code = reported.code().code();
        let message = reported.message().to_lowercase();
        let pooler_says = |texts: &[&str]| {
            POOLER_CODES.contains(&code) && texts.iter().any(|text| message.contains(text))
        };
        if code == TOO_MANY_CONNECTIONS || pooler_says(&POOLER_IS_FULL) {
            Self::TooManyConnections(failure.cause())
        } else if pooler_says(&POOLER_REFUSES) {
            Refused(failure.cause()).into()
        } else {
            failure
        }
    }

    fn is_refusal(&self) -> bool {
        matches!(self, Self::Failed(Refused(_)))
    }

    fn cause(&self) -> String {
        match self {
            Self::TooManyConnections(cause) | Self::Failed(Refused(cause) | Unavailable(cause)) => {
                cause.clone()
            }
            Self::Failed(error) => error.to_string(),
        }
    }

    /// Returns an error of the same kind.
    fn with_cause(self, cause: String) -> Self {
        match self {
            Self::TooManyConnections(_) => Self::TooManyConnections(cause),
            Self::Failed(Refused(_)) => Refused(cause).into(),
            Self::Failed(Unavailable(_)) => Unavailable(cause).into(),
            Self::Failed(_) => self,
        }
    }
}

impl From<DatabaseError> for DialError {
    fn from(error: DatabaseError) -> Self {
        Self::Failed(error)
    }
}

impl From<DialError> for DatabaseError {
    fn from(error: DialError) -> Self {
        match error {
            DialError::TooManyConnections(cause) => Unavailable(cause),
            DialError::Failed(error) => error,
        }
    }
}
