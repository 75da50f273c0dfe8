//! The journal and the disk decide the size of the feed, unless it is given.

use tombolo_settings::Settings;

use crate::load;

const GIB: u64 = 1 << 30;

fn feed_bytes(more: &str, disk_bytes: Option<u64>) -> u64 {
    let mut settings = load(more, &[]).unwrap();
    settings.fit_disk(disk_bytes);
    settings.check().unwrap();
    settings.changes.bytes_max.unwrap()
}

#[test]
fn the_feed_gets_half_the_journal_and_at_most_a_tenth_of_the_disk() {
    assert_eq!(feed_bytes("", Some(100 * GIB)), 4 * GIB);
    assert_eq!(feed_bytes("", Some(10 * GIB)), GIB);
    assert_eq!(feed_bytes("", None), 4 * GIB);
    let long_journal = format!("[journal]\njournal_bytes_max = {}", 64 * GIB);
    assert_eq!(feed_bytes(&long_journal, Some(1_000 * GIB)), 32 * GIB);
}

#[test]
fn a_given_size_of_the_feed_stays_on_any_disk() {
    for given in [0, 256 << 20, 4 * GIB] {
        assert_eq!(feed_bytes(&format!("[changes]\nbytes_max = {given}"), Some(GIB)), given);
    }
}

#[test]
fn a_file_with_all_defaults_leaves_the_size_of_the_feed_open() {
    let written = load("", &[]).unwrap().to_toml();
    assert_eq!(Settings::parse(&written, "a.toml".as_ref(), []).unwrap().changes.bytes_max, None);
    for refused in ["bytes_max = -1", "bytes_max = 'all'", "streams_max = ''", "retention_s = ''"] {
        assert!(load(&format!("[changes]\n{refused}"), &[]).is_err(), "{refused}");
    }
}
