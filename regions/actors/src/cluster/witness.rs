//! A witness is a region that votes and holds no data.
//!
//! Its directory has an identity and a voter's record. It admits every region of its cluster, because it
//! keeps no list of members.

use core::time::Duration;
use std::net::SocketAddr;
use std::sync::Arc;

use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::{sleep, timeout};
use tombolo_causality::ReplicaId;
use tombolo_protocol::Frame;
use tombolo_storage::Identity;
use tombolo_storage::disk::{Disk, RealDisk};
use tombolo_topology::Settings;

use crate::cluster::agreement::{AgreementHandle, AgreementReport, Transport, Voter, read_record};
use crate::error::StartError;
use crate::host::data_directory::{check_owner, new_incarnation};
use crate::host::supervisor::{Supervisor, spawn, spawn_isolated};
use crate::host::{Connection, Socket};
use crate::peers::connection::{ConnectionError, FrameReader, FrameWriter, HELLO_BYTES_MAX};
use crate::peers::links::Links;

/// A running witness. Cloning shares it.
#[derive(Clone, Debug)]
pub struct Witness {
    agreement: Arc<AgreementHandle>,
    settings: Arc<Settings>,
    address: SocketAddr,
    supervisor: Supervisor,
}

impl Witness {
    /// Opens its directory and listens. It runs until its actix system ends, and needs no orderly stop.
    pub async fn start(settings: Settings) -> Result<Self, StartError> {
        Self::start_on(Arc::new(RealDisk::open(&settings.region.data_dir)?), settings).await
    }

    /// Starts like [`Self::start`], on `disk` instead of the settings' directory.
    pub async fn start_on(disk: Arc<dyn Disk>, settings: Settings) -> Result<Self, StartError> {
        let own = identify(&*disk, &settings)?;
        let voter = Voter { own, record: read_record(&*disk)?, is_confirmed: false };
        let links = Arc::new(Links::new(own.region));
        let (agreement, driver) = AgreementHandle::new(&settings, voter, &links, &disk)?;
        let address = settings.listen.replication;
        let bound = Socket::bind(address).await;
        let (address, socket) = bound.map_err(|source| StartError::Listen { address, source })?;
        let supervisor = Supervisor::default();
        spawn(supervisor.essential("agreement", driver.run(None)));
        let witness = Self { agreement, settings: Arc::new(settings), address, supervisor };
        spawn(witness.supervisor.essential("replication listener", witness.clone().listen(socket)));
        Ok(witness)
    }

    /// The address on which the members connect.
    pub fn replication_address(&self) -> SocketAddr {
        self.address
    }

    /// Returns the agreement's status as this witness knows it.
    pub fn agreement(&self) -> AgreementReport {
        AgreementReport::new(&self.agreement.status(), &self.settings)
    }

    /// Waits until the witness fails. Returns the name of the part that did.
    pub async fn failed(&self) -> &'static str {
        self.supervisor.failed().await
    }

    async fn listen(self, mut socket: Socket) {
        let settings = &self.settings.replication;
        let handshake_permits = Arc::new(Semaphore::new(settings.unauthenticated_connections_max));
        let wait = settings.hello_timeout;
        loop {
            let (connection, from) = match socket.accept().await {
                Ok(accepted) => accepted,
                Err(error) => {
                    tracing::warn!(%error, "cannot accept a connection");
                    sleep(wait / 10).await;
                    continue;
                }
            };
            let Ok(permit) = Arc::clone(&handshake_permits).try_acquire_owned() else {
                tracing::warn!(%from, "too many pending handshakes; closed a new connection");
                continue;
            };
            let transport = Arc::clone(&self.agreement.transport);
            spawn_isolated(async move {
                let reason = handle_connection(&transport, connection, permit, wait).await;
                tracing::debug!(%from, %reason, "peer connection closed");
            });
        }
    }
}

fn identify(disk: &dyn Disk, settings: &Settings) -> Result<ReplicaId, StartError> {
    if let Some(identity) = Identity::read(disk)? {
        check_owner(&identity, settings)?;
        return Ok(identity.replica);
    }
    let replica = ReplicaId::new(settings.region.name, new_incarnation()?);
    Identity { cluster: settings.cluster.id.as_str().to_owned(), replica }.write(disk)?;
    Ok(replica)
}

async fn handle_connection(
    transport: &Transport,
    (read, write): Connection,
    permit: OwnedSemaphorePermit,
    wait: Duration,
) -> ConnectionError {
    let mut reader = FrameReader::new(read);
    let first = timeout(wait, reader.read(HELLO_BYTES_MAX, wait)).await;
    drop(permit);
    match first.unwrap_or(Err(ConnectionError::Silent)) {
        Ok(Frame::Hello(hello)) => transport.accept(&hello, reader, FrameWriter::new(write)).await,
        Ok(_) => ConnectionError::Unexpected { what: "expected a handshake" },
        Err(error) => error,
    }
}
