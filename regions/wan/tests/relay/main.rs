//! These tests use the relay over real sockets. They assert lower bounds on time; the unit tests assert exact
//! times.

#[cfg(test)]
mod delivery;
#[cfg(test)]
mod faults;
#[cfg(test)]
mod lifecycle;
#[cfg(test)]
mod support;
