//! The console as an operator uses it, against three real regions.
//!
//! Every test with a browser also fails on a logged error or a request to another host.

mod alarms;
mod conflicts;
mod documents;
mod editors;
mod failover;
mod items;
mod links;
mod pages;
mod regions;
mod rules;
mod scale;
mod spaces;
mod tokens;
