//! A state transfer copies a peer's state when no log still holds the changes that this region lacks.
//!
//! It begins when a peer reports that it cannot ship them, or when a stream stalls. The region then neither answers
//! nor decides until it has applied every change that the copied states reflect: otherwise items would be visible
//! without their causes. This status survives a crash. Meanwhile the region still receives changes and ships its
//! earlier writes. It spools the donor's log during the copy, and replays it afterwards.

mod donor;
mod donor_client;
mod log_sender;
mod recipient;
mod replay;
mod spool;

pub(crate) use self::donor::DonorSession;
pub(crate) use self::donor_client::DonorClient;
pub(crate) use self::log_sender::LogSource;
pub(crate) use self::recipient::TransferRecipient;
pub(crate) use self::spool::SpoolOptions;
