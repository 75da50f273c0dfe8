//! `INFO backlog` tells the pacer of an import which regions lack the connection's writes.

use tombolo_bodies::backlog::BacklogEntryBody;

use super::connection::RespConnection;
use super::info::ServerInfo;
use crate::failure::CliError;

/// Returns the backlog of `target`, which must owe no reply. Redis and earlier releases have none.
pub(super) fn read(target: &mut RespConnection) -> Result<Vec<BacklogEntryBody>, CliError> {
    Ok(entries(&ServerInfo::read_sections(target, &["backlog"])?))
}

fn entries(info: &ServerInfo) -> Vec<BacklogEntryBody> {
    let names = info.names().filter(|name| name.starts_with("backlog"));
    names.filter_map(|name| entry(info.field(name)?)).collect()
}

fn entry(text: &str) -> Option<BacklogEntryBody> {
    let field = |name| text.split(',').find_map(|pair| pair.strip_prefix(name)?.strip_prefix('='));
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
        assert_eq!(entries(&ServerInfo::parse(text)), [expected]);
        assert_eq!(entries(&ServerInfo::parse("")), []);
    }
}
