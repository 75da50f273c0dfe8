//! A state transfer copies a peer's state when no log still holds the changes that this region lacks.
//!
//! It begins when a peer reports that it cannot ship them. The region then neither answers nor decides until
//! it has applied every change that the copied states reflect: otherwise items would be visible without their
//! causes. This status survives a crash. Meanwhile the region still receives changes and ships its earlier
//! writes.

mod donor;
mod donor_client;
mod recipient;

pub(crate) use self::donor::DonorSession;
pub(crate) use self::donor_client::DonorClient;
pub(crate) use self::recipient::TransferRecipient;
