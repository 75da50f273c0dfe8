//! Runs every target, and checks that the fuzzer finds planted bugs.

mod planted;
mod smoke;
