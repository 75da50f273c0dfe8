//! This crate checks the structure of the repository.
//!
//! A check maps a [`Tree`] to [`Finding`]s. The tests in `tests/` run every check on the repository. Unit
//! tests run each on a bad sample, to prove that it can fail. The checks read plain text, so they catch
//! mistakes but not deliberate evasion.

mod build_paths;
mod code;
mod confinement;
mod crates;
mod data_types;
mod direction;
mod finding;
mod grants;
mod layers;
mod limits;
mod links;
mod manifest;
mod manual;
mod map;
mod names;
mod purity;
mod releases;
mod shape;
mod tree;
mod unfinished;

pub use build_paths::no_path_is_compiled_in;
pub use confinement::external_crates_are_confined;
pub use crates::{crates_are_members, crates_obey_the_workspace};
pub use data_types::data_types_stay_in_their_files;
pub use direction::dependencies_point_down;
pub use finding::{Finding, report};
pub use grants::protocols_read_checked_views;
pub use layers::modules_point_down;
pub use limits::{LimitsPage, limits_pages};
pub use links::links_lead_somewhere;
pub use manual::{named_pages_exist, the_manual_is_a_book, the_manual_stays_short};
pub use map::folders_are_on_the_map;
pub use names::{names_are_specific, top_level_is_known};
pub use purity::shared_is_pure;
pub use releases::{releases_go_by_number, the_manual_names_no_release};
pub use shape::{LINES_MAX, files_open_with_a_summary, files_stay_short};
pub use tree::{PathKind, Tree};
pub use unfinished::nothing_is_unfinished;
