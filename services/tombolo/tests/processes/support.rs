//! Provides the harness, and the clusters and clients that only these tests need.

mod caller;
mod cli_run;
mod cluster;
mod consumer;
mod convergence;
mod counter;
mod directory;
mod editor;
mod final_reads;
mod help;
mod history;
mod initialized;
mod json;
mod load;
mod noise;
mod region;
mod resp;
mod seed;
mod small_disk;
mod sockets;

pub(crate) use tombolo_harness::tls::{provider, roots};
pub(crate) use tombolo_harness::{
    HttpCallError, HttpClient, HttpCredentials, HttpReply, Process, RegionClient, RunningDemo,
    WAIT_TIMEOUT, base_port, demo_command, escaped, eventually, free_address, is_gone, item,
    loopback, metric_in, read_head, read_message, serve_command, throttle, until,
};

pub(crate) use self::caller::{CallOptions, RecordingClient, SessionTokens};
pub(crate) use self::cli_run::{CliRun, tombolo};
pub(crate) use self::cluster::{Distance, LINKS, LocalCluster, NAMES};
pub(crate) use self::consumer::{FeedConsumer, FeedEvents};
pub(crate) use self::convergence::{DataSummary, converge, dot};
pub(crate) use self::counter::Counter;
pub(crate) use self::directory::{copy_directory, files, replace_contents};
pub(crate) use self::editor::RawEditor;
pub(crate) use self::help::listed_commands;
pub(crate) use self::history::{Recorder, assert_guarantees};
pub(crate) use self::initialized::Initialized;
pub(crate) use self::json::{column, home_at, led_by};
pub(crate) use self::load::{WriteLoad, WriteTally};
pub(crate) use self::noise::noise;
pub(crate) use self::region::LocalRegion;
pub(crate) use self::resp::{RespClient, listen_as_sentinel, listen_for_redis};
pub(crate) use self::seed::TestSeed;
pub(crate) use self::small_disk::SmallDisk;
pub(crate) use self::sockets::{connect, mock_region, mock_response, read_frame};
