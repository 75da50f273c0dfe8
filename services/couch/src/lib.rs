//! This crate serves the replication protocol and document API of CouchDB.
