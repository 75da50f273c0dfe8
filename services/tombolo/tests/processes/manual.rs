//! These tests compare the manual with the program.
//!
//! Every page may name only commands, options, routes and parameters that exist. The tutorials also
//! run against a demo, and must print the output that they show.

mod page;
mod references;
mod tutorials;
