//! A space inherits its region's settings, but for its own section and its place in the list.

use std::collections::BTreeMap;
use std::path::Path;

use tombolo_replication::space::{CopyState, Outside, Space, SpaceCopy, SpaceId};
use tombolo_settings::{Origin, Settings};

use crate::load;

const REGION: &str = "[listen]\nredis = '127.0.0.1:6379'\n\
    [storage]\nurl = 'postgres://here/d'\npassword_file = '/password'\nsingle_copy = true\n\
    [backup]\ndirectory = '/backups'\ninterval_s = 60\ns3_url = 's3://abroad'\n";

/// Returns a space whose first copy is that of its founder.
fn space(name: &str, copies: &[(&str, CopyState)]) -> Space {
    let copy = |&(region, state): &(&str, _)| SpaceCopy {
        region: region.parse().unwrap(),
        state,
        since: 1,
    };
    let copies: Vec<_> = copies.iter().map(copy).collect();
    Space {
        id: SpaceId(0xab),
        name: name.parse().unwrap(),
        founders: vec![copies[0].region],
        copies,
        witness: None,
        outside: Outside::Relay,
        is_dropped: false,
    }
}

fn founded(region: &Settings, name: &str) -> Settings {
    region.for_space(&space(name, &[("us-east", CopyState::Founding)]), &BTreeMap::new())
}

#[test]
fn a_space_inherits_the_database_but_no_bucket_and_no_redis_listener() {
    let region = load(REGION, &[]).unwrap();
    let eu = founded(&region, "eu");
    assert_eq!(eu.cluster.id.as_str(), "tombolo+00000000000000ab");
    assert_eq!(eu.cluster.id.plain(), "tombolo");
    assert_eq!(eu.region.data_dir, Path::new("/data/spaces/00000000000000ab"));
    assert_eq!(eu.storage, region.storage);
    assert_eq!(eu.backup.directory.to_string(), "/backups/spaces/eu");
    assert_eq!(eu.backup.s3_url, None);
    assert_eq!(eu.listen.redis, None);
    assert!(!eu.cluster.joins && !eu.is_only_copy());
}

#[test]
fn a_section_is_loaded_rendered_and_reported_without_its_password() {
    let file = format!(
        "{REGION}[spaces.eu--1]\nstorage.url = 'postgres://u:sesame@eu/d'\nbackup.keep = 2"
    );
    let variable = "TOMBOLO__SPACES__EU__1__BACKUP__KEEP";
    let region = load(&file, &[(variable, "3")]).unwrap();
    let eu = founded(&region, "eu--1");
    assert_eq!(eu.storage.password_file, None);
    assert!(!eu.storage.single_copy);
    assert_eq!(Settings::parse(&region.to_toml(), Path::new("a"), []).unwrap(), region);
    let all = region.effective();
    let [url, keep] = all.last_chunk().unwrap();
    assert_eq!([&url.key, &url.value], ["spaces.eu--1.storage.url", "postgres://eu:5432/d"]);
    assert_eq!([&keep.key, &keep.value], ["spaces.eu--1.backup.keep", "3"]);
    assert_eq!(keep.origin, Origin::Environment(variable.into()));
    assert!(!format!("{region:?}{all:?}{:?}", eu.effective()).contains("sesame"));
}

#[test]
fn a_space_never_advertises_the_redis_port_of_default() {
    let file = "[redis]\nadvertise = 'outer:16379'\n[spaces]\na.listen.redis = '[::1]:6380'\n\
        b.listen.redis = '[::1]:6381'\nb.redis.advertise = 'mapped:16381'";
    let region = load(file, &[]).unwrap();
    let advertised = |name| founded(&region, name).redis.advertise;
    assert_eq!(advertised("a"), "outer:6380".parse().ok());
    assert_eq!(advertised("b"), "mapped:16381".parse().ok());
    assert_eq!(advertised("c"), None);
}

#[test]
fn a_wrong_section_is_refused_with_its_cause() {
    for (section, cause) in [
        ("eu.storage.ulr = ''", "did you mean storage.url?"),
        ("eu.http.workers = 1", "a space inherits it"),
        ("eu.regions = ['a']", "use `tombolo spaces`"),
        ("eu = 1", "a section, [spaces.NAME]"),
        ("'a[4000000000]'.backup.keep = 1", "a space name must"),
        ("default.backup.keep = 1", "the region's own sections"),
        ("eu.backup.keep = 0", "in [spaces.eu], backup.keep = 0"),
        ("eu.storage.url = 'mysql://u:sesame@h/d'", "storage.url = (hidden)"),
        ("eu.storage.url = ''", "share no files"),
        ("eu.listen.redis = '0.0.0.0:6379'", "as the space default does"),
        ("a.listen.redis = '[::1]:1'\nb.listen.redis = '[::1]:1'", "as the space a does"),
        (
            "a.listen = { redis = '[::1]:1', sentinel = '[::]:6379' }",
            "listen.sentinel uses port 6379",
        ),
        ("eu.listen.sentinel = '[::1]:1'", "listen.sentinel needs it"),
        ("eu.listen.redis = '0.0.0.0:1'\n[security]\nrequired = true", "is unprotected"),
    ] {
        let error = load(&format!("{REGION}[spaces]\n{section}"), &[]).unwrap_err().to_string();
        assert!(error.contains(cause), "{error}");
    }
    for variable in ["TOMBOLO__SPACES", "TOMBOLO__SPACES__EU", "TOMBOLO__SPACES__EU__LOG__LEVEL"] {
        assert!(load("", &[(variable, "1")]).unwrap_err().to_string().contains(variable));
    }
}

#[test]
fn a_copy_lists_the_founders_and_the_members_but_no_other_joining_region() {
    use CopyState::{Erased, Joining, Member};
    let region = load("", &[]).unwrap();
    let derive = |copies| region.for_space(&space("eu", copies), &BTreeMap::new());
    let joining = derive(&[("a", Erased), ("b", Joining), ("us-east", Joining), ("c", Member)]);
    let names: Vec<_> = joining.cluster.regions.iter().map(|member| member.name.as_str()).collect();
    assert_eq!(names, ["a", "c", "us-east"]);
    assert!(joining.cluster.joins && !joining.is_only_copy());
    assert!(derive(&[("a", Erased), ("b", Joining), ("us-east", Member)]).is_only_copy());
}

#[test]
fn a_space_takes_a_small_share_of_the_disk() {
    let mut region = load("", &[]).unwrap();
    region.fit_disk(Some(40 << 30));
    let mut eu = founded(&region, "eu");
    eu.fit_disk(Some(40 << 30));
    eu.check().unwrap();
    assert_eq!(eu.journal.segment_bytes, 4 << 20);
    assert_eq!(eu.journal.journal_bytes_max, 2 << 30);
    assert_eq!(eu.changes.bytes_max, Some(1 << 30));
}

#[test]
fn the_manual_gives_each_setting_that_names_a_region_a_meaning_in_spaces() {
    let page = include_str!("../../../../docs/concepts/spaces.md");
    let (_, section) = page.split_once("### Settings that name a region").unwrap();
    let (section, _) = section.split_once("\n#").unwrap();
    let names_region = |setting: &tombolo_settings::SettingDoc| {
        setting.key == "region.name" || setting.range.to_string().contains("region")
    };
    let keys: Vec<_> =
        tombolo_settings::reference().filter(names_region).map(|it| it.key).collect();
    assert!(keys.contains(&"redis.home"));
    for key in keys {
        assert!(section.contains(&format!("`{key}`")), "{key} has no meaning in spaces");
    }
}
