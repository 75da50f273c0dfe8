//! A region publishes these facts about itself. Any part may read them.

pub(crate) mod archive_hold;
pub(crate) mod archive_status;
pub(crate) mod feed_status;
pub(crate) mod health;
pub(crate) mod loss_status;
pub(crate) mod membership_status;
pub(crate) mod membership_view;
pub mod metrics;
pub(crate) mod observer;
pub(crate) mod outage_limit;
pub(crate) mod refusals;
pub(crate) mod region_clock;
pub(crate) mod spaces;
pub(crate) mod transfer_status;
