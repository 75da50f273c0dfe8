//! A witness is a region that votes and holds no data.
//!
//! Its directory has an identity and a voter's state. It admits every region of its cluster, because it
//! keeps no list of members.

use std::net::SocketAddr;
use std::sync::Arc;

use tokio::task::AbortHandle;
use tombolo_causality::ReplicaId;
use tombolo_settings::Settings;
use tombolo_storage::disk::{Disk, RealDisk};
use tombolo_storage::{Identity, Lease, MetadataDisk};
use tombolo_tls::Tls;

use crate::cluster::admission::{AdmittedPeer, PeerAdmission, PeerService};
use crate::cluster::agreement::{AgreementHandle, AgreementReport, Voter, read_voter_state};
use crate::error::StartError;
use crate::host::data_directory::{check_owner, new_incarnation};
use crate::host::port::ReplicationPort;
use crate::host::reads::in_background;
use crate::host::supervisor::{Supervisor, spawn};
use crate::host::{Socket, node};
use crate::peers::connection::ConnectionError;
use crate::peers::links::Links;

/// A running witness. Cloning shares it.
#[derive(Clone, Debug)]
pub struct Witness {
    agreement: Arc<AgreementHandle>,
    raft: AbortHandle,
    address: SocketAddr,
    supervisor: Supervisor,
    tls: Tls,
}

impl Witness {
    /// Opens its directory and listens. It runs until its actix system ends, and needs no orderly stop.
    pub fn start(
        settings: &Settings,
        tls: Tls,
        port: &ReplicationPort,
    ) -> Result<Self, StartError> {
        let disk: Arc<dyn Disk> = Arc::new(RealDisk::open(&settings.region.data_dir)?);
        Self::open(&disk, None, settings, tls, port)
    }

    /// Starts a witness whose record is in the database of `lease`. It sends nothing while that is lapsed, and fails
    /// when it ends.
    pub async fn start_leased(
        lease: &Arc<Lease>,
        settings: &Settings,
        tls: Tls,
        port: &ReplicationPort,
    ) -> Result<Self, StartError> {
        let held = Arc::clone(lease);
        let disk = in_background(move || Ok(MetadataDisk::open(&held)?)).await?;
        let disk: Arc<dyn Disk> = Arc::new(disk);
        Self::open(&disk, Some(Arc::clone(lease)), settings, tls, port)
    }

    /// Starts like [`Self::start`], on `disk` instead of the settings' directory.
    pub fn start_on(disk: &Arc<dyn Disk>, settings: &Settings) -> Result<Self, StartError> {
        let tls = Tls::load(settings)?;
        let port = ReplicationPort::new(settings, tls.clone());
        Self::open(disk, None, settings, tls, &port)
    }

    fn open(
        disk: &Arc<dyn Disk>,
        lease: Option<Arc<Lease>>,
        settings: &Settings,
        tls: Tls,
        port: &ReplicationPort,
    ) -> Result<Self, StartError> {
        let own = identify(&**disk, settings)?;
        let voter = Voter { own, durable: read_voter_state(&**disk)?, is_confirmed: false };
        let links = Arc::new(
            Links::new(own.region, tls.clone()).in_space(settings).with_lease(lease.clone()),
        );
        let (agreement, driver) = AgreementHandle::new(settings, voter, &links, disk)?;
        let (address, socket) = Socket::listen(port, settings)?;
        let supervisor = Supervisor::default();
        let raft = spawn(supervisor.essential("Raft task", driver.run(None))).abort_handle();
        if let Some(lease) = lease {
            spawn(supervisor.essential("lease", node::ended(lease)));
        }
        let admission = PeerAdmission::new(settings, links, None);
        let witness = Self { agreement, raft, address, supervisor, tls };
        let listener = admission.listen(socket, witness.clone());
        spawn(witness.supervisor.essential("replication listener", listener));
        Ok(witness)
    }

    /// The witness's certificates.
    pub fn tls(&self) -> &Tls {
        &self.tls
    }

    /// The address on which the members connect.
    pub fn replication_address(&self) -> SocketAddr {
        self.address
    }

    /// Returns the agreement's status as this witness knows it.
    pub fn agreement(&self) -> AgreementReport {
        AgreementReport::new(&self.agreement)
    }

    /// Ends the witness's writes, so that its lease can be released.
    pub fn stop_voting(&self) {
        self.raft.abort();
    }

    /// Waits until the witness fails. Returns the name of the part that did.
    pub async fn failed(&self) -> &'static str {
        self.supervisor.failed().await
    }
}

impl PeerService for Witness {
    fn agreement(&self) -> Option<Arc<AgreementHandle>> {
        Some(Arc::clone(&self.agreement))
    }

    async fn serve(self, peer: AdmittedPeer) -> ConnectionError {
        let AdmittedPeer { hello, protocol, reader, writer } = peer;
        self.agreement.transport.serve(hello.region, protocol, reader, writer).await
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
