//! No command writes a whole stream. So the copier adds each entry under its id, sets the totals, creates each group,
//! and claims each pending entry for its consumer.

use tombolo_resp::{Bytes, Parser, Reply};

use super::Copier;
use crate::commands::import::connection::reason;
use crate::commands::import::key::{EncodedTransaction, ImportedKey, MeasuredKey, batches};
use crate::commands::import::miss::Miss;
use crate::commands::import::pieces::KeyPieces;
use crate::commands::import::stream_reads::{PendingRows, array, field, text};

type CommandWords = Vec<Bytes>;

impl Copier<'_> {
    pub(super) fn fill_stream(
        &mut self,
        measured: &MeasuredKey,
        copy: &ImportedKey,
        expire: &[&[u8]],
    ) -> Result<(), Miss> {
        let key = &measured.key;
        if let Some(watcher) = &mut self.watcher {
            watcher.watch_groups(&mut self.source.connection, &key.name)?;
        }
        // Only a group can create a stream that has never had an entry.
        let create = words(&[b"XGROUP", b"CREATE", &copy.name, b"import", b"0", b"MKSTREAM"]);
        let destroy = words(&[b"XGROUP", b"DESTROY", &copy.name, b"import"]);
        self.write_commands(&[create, destroy], expire)?;
        let mut pieces = KeyPieces::new(self.source, measured)?;
        loop {
            let entries = pieces.next_piece(&mut self.source.connection)?;
            if entries.is_empty() {
                break;
            }
            let additions: Vec<_> = entries.iter().map(|entry| words(&copy.write(entry))).collect();
            self.write_commands(&additions, expire)?;
        }

        let info = self.source.connection.call(&[b"XINFO", b"STREAM", &key.name])?;
        if info == Reply::error("ERR no such key") {
            return Err(Miss::Gone);
        }
        let mut totals = words(&[b"XSETID", &copy.name, &field(&info, "last-generated-id")?]);
        totals.extend(self.option_of_redis_7("ENTRIESADDED", &info, "entries-added"));
        totals.extend(self.option_of_redis_7("MAXDELETEDID", &info, "max-deleted-entry-id"));
        self.write_commands(&[totals], expire)?;
        for group in array(self.source.connection.call(&[b"XINFO", b"GROUPS", &key.name])?)? {
            self.copy_group(&key.name, &copy.name, &group, expire)?;
        }
        Ok(())
    }

    fn copy_group(
        &mut self,
        key: &[u8],
        copy: &[u8],
        info: &Reply,
        expire: &[&[u8]],
    ) -> Result<(), Miss> {
        let group = field(info, "name")?;
        let last = field(info, "last-delivered-id")?;
        let mut create = words(&[b"XGROUP", b"CREATE", copy, &group, &last]);
        create.extend(self.option_of_redis_7("ENTRIESREAD", info, "entries-read"));
        let mut commands = vec![create];
        for consumer in
            array(self.source.connection.call(&[b"XINFO", b"CONSUMERS", key, &group])?)?
        {
            let name = field(&consumer, "name")?;
            commands.push(words(&[b"XGROUP", b"CREATECONSUMER", copy, &group, &name]));
        }
        self.write_commands(&commands, expire)?;
        let mut pending = PendingRows::new(key, &group);
        loop {
            let rows = pending.next_page(&mut self.source.connection)?;
            if rows.is_empty() {
                return Ok(());
            }
            let claims = rows.into_iter().map(|row| claim(copy, &group, row));
            self.write_commands(&claims.collect::<Result<Vec<_>, _>>()?, expire)?;
        }
    }

    fn write_commands(&mut self, commands: &[CommandWords], expire: &[&[u8]]) -> Result<(), Miss> {
        for batch in batches(commands, |command| Parser::bytes_of(command)) {
            let borrowed: Vec<Vec<&[u8]>> =
                batch.iter().map(|command| command.iter().map(|word| &**word).collect()).collect();
            let all: Vec<_> = borrowed.iter().map(Vec::as_slice).chain([expire]).collect();
            self.write_step(&EncodedTransaction::new(&all))?;
        }
        Ok(())
    }

    /// Returns an option with the value of a field, or nothing if either server predates Redis 7.
    fn option_of_redis_7(&self, option: &str, info: &Reply, name: &str) -> CommandWords {
        match field(info, name) {
            Ok(value) if self.target.knows_redis_7() => words(&[option.as_bytes(), &value]),
            _ => Vec::new(),
        }
    }
}

/// Returns the command that makes the entry of a row pending.
fn claim(copy: &[u8], group: &[u8], row: Vec<Reply>) -> Result<CommandWords, String> {
    let parts: Vec<_> = row.iter().filter_map(text).collect();
    let [id, consumer, idle, deliveries] = &parts[..] else {
        return Err(reason(&Reply::Array(row)));
    };
    let mut claim = words(&[b"XCLAIM", copy, group, consumer, b"0", id]);
    // An entry that `XNACK` has released has the idle time -1, and any consumer may claim it at once.
    claim.extend(if **idle == *b"-1" { words(&[b"TIME", b"0"]) } else { words(&[b"IDLE", idle]) });
    claim.extend(words(&[b"RETRYCOUNT", deliveries, b"FORCE", b"JUSTID"]));
    Ok(claim)
}

fn words(words: &[&[u8]]) -> CommandWords {
    words.iter().copied().map(Bytes::from).collect()
}
