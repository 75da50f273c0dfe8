//! `INFO backlog` tells the pacer of an import which regions lack the connection's writes.

use tombolo_bodies::backlog::BacklogEntryBody;

use super::connection::RespConnection;
use super::info::{ServerInfo, part};
use crate::failure::CliError;

/// Returns the backlog of `target`, which must owe no reply. Redis and earlier releases have none.
pub(super) fn read(target: &mut RespConnection) -> Result<Vec<BacklogEntryBody>, CliError> {
    Ok(entries(&ServerInfo::read_sections(target, &["backlog"])?, "backlog"))
}

/// Returns the entries in the fields that have this name and a number.
pub(super) fn entries(info: &ServerInfo, name: &str) -> Vec<BacklogEntryBody> {
    info.numbered(name).filter_map(entry).collect()
}

fn entry(text: &str) -> Option<BacklogEntryBody> {
    let field = |name| part(text, name);
    Some(BacklogEntryBody {
        region: field("region")?.to_owned(),
        replica: field("replica")?.to_owned(),
        written: field("written")?.parse().ok()?,
        received: field("received")?.parse().ok()?,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_line_of_the_section_is_an_entry() {
        let text = "# Backlog\r\nbacklog0:region=eu,replica=us:1:0,written=9,received=7\r\nrole:master\r\n";
        let region = "eu".to_owned();
        let replica = "us:1:0".to_owned();
        let expected = BacklogEntryBody { region, replica, written: 9, received: 7 };
        assert_eq!(entries(&ServerInfo::parse(text), "backlog"), [expected]);
        assert_eq!(entries(&ServerInfo::parse(""), "backlog"), []);
    }
}
