//! The world schedules these events for itself.

use crate::events::ProcessId;
use crate::network::RegionIndex;

#[derive(Clone, Copy, Debug)]
pub(crate) enum ScheduledEvent {
    /// A client's think time ends.
    Client { client: usize },
    /// A client's request times out.
    Timeout { client: usize, number: u64 },
    /// A fault is injected, or a scenario goes on.
    Fault,
    /// A fault ends or takes its next step.
    FollowUp(FaultFollowUp),
    /// All faults end.
    Heal,
    /// An operator sends a pending membership command.
    MemberCommand { number: u64 },
    /// A process starts, unless another has started since.
    Restart(ProcessId),
    /// A process that has not stopped cleanly by now is killed.
    Kill(ProcessId),
    /// An operator ends a duplicate process.
    EndDuplicate { number: u64 },
    /// The witness starts, unless it runs.
    StartWitness,
    /// The operator looks for voided regions.
    Inspection,
    /// A promotion goes on.
    Promotion,
    /// A region's archiver runs one round.
    Archive { region: RegionIndex },
}

/// The repair or next step of a fault.
#[derive(Clone, Copy, Debug)]
pub(crate) enum FaultFollowUp {
    /// Restores one direction of a link at full speed.
    Link { from: RegionIndex, to: RegionIndex },
    /// Toggles a flapping link, about `left` more times.
    Flap { from: RegionIndex, to: RegionIndex, left: u64 },
    /// Restores a disk's space and speed.
    Disk { region: RegionIndex },
    /// Corrects a clock.
    Clock { region: RegionIndex },
    /// Resumes a paused link.
    Resume { region: RegionIndex, peer: RegionIndex },
    /// Cuts the power of a disk that has lied.
    PowerCut { region: RegionIndex },
    /// Restores an old disk image.
    Image { region: RegionIndex },
    /// Ends a region for long, and restores the copies that others have.
    Outage { region: RegionIndex },
    /// Lets that region start.
    Return { region: RegionIndex },
    /// Rolls a region back to before its isolated writes.
    Before { region: RegionIndex },
    /// Restores a region from its backup.
    Backup { region: RegionIndex },
    /// Restores an earlier state of a database.
    DatabaseCopy { region: RegionIndex },
    /// Starts another node beside a frozen holder.
    Takeover(ProcessId),
    /// A frozen holder that has kept its lease is killed.
    FrozenHolderKill(ProcessId),
}
