//! The pages to which the buttons of an outage lead.
