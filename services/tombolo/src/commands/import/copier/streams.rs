//! No command writes a whole stream. So the copier adds each entry under its id, sets the totals, creates each group,
//! and claims each pending entry for its consumer.

use tombolo_resp::{Bytes, Parser, Reply};

use super::Copier;
use crate::commands::import::connection::{reason, strings};
use crate::commands::import::key::{BATCH_BYTES, EncodedTransaction, ImportedKey};
use crate::commands::import::miss::Miss;
use crate::commands::import::stream_reads::{StreamRows, array, field, text};

type CommandWords = Vec<Bytes>;

impl Copier<'_> {
    pub(super) fn fill_stream(
        &mut self,
        key: &ImportedKey,
        copy: &ImportedKey,
        expire: &[&[u8]],
    ) -> Result<(), Miss> {
        if let Some(watcher) = &mut self.watcher {
            watcher.watch_groups(self.source, &key.name)?;
        }
        // Only a group can create a stream that has never had an entry.
        let create = words(&[b"XGROUP", b"CREATE", &copy.name, b"import", b"0", b"MKSTREAM"]);
        let destroy = words(&[b"XGROUP", b"DESTROY", &copy.name, b"import"]);
        self.write_commands(&[create, destroy], expire)?;
        self.copy_rows(StreamRows::entries(&key.name), expire, &|entry| {
            Ok(words(&copy.write(&strings(Reply::Array(entry))?)))
        })?;

        let info = self.source.call(&[b"XINFO", b"STREAM", &key.name])?;
        if info == Reply::error("ERR no such key") {
            return Err(Miss::Gone);
        }
        let mut totals = words(&[b"XSETID", &copy.name, &field(&info, "last-generated-id")?]);
        totals.extend(option("ENTRIESADDED", &info, "entries-added"));
        totals.extend(option("MAXDELETEDID", &info, "max-deleted-entry-id"));
        self.write_commands(&[totals], expire)?;
        for group in array(self.source.call(&[b"XINFO", b"GROUPS", &key.name])?)? {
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
        create.extend(option("ENTRIESREAD", info, "entries-read"));
        let mut commands = vec![create];
        for consumer in array(self.source.call(&[b"XINFO", b"CONSUMERS", key, &group])?)? {
            let name = field(&consumer, "name")?;
            commands.push(words(&[b"XGROUP", b"CREATECONSUMER", copy, &group, &name]));
        }
        self.write_commands(&commands, expire)?;
        self.copy_rows(StreamRows::pending(key, &group), expire, &|pending| {
            let parts: Vec<_> = pending.iter().filter_map(text).collect();
            let [id, consumer, idle, deliveries] = &parts[..] else {
                return Err(reason(&Reply::Array(pending)));
            };
            let mut claim = words(&[b"XCLAIM", copy, &group, consumer, b"0", id]);
            claim.extend(words(&[b"IDLE", idle, b"RETRYCOUNT", deliveries, b"FORCE", b"JUSTID"]));
            Ok(claim)
        })
    }

    /// Writes a command for each row.
    fn copy_rows(
        &mut self,
        mut rows: StreamRows<'_>,
        expire: &[&[u8]],
        to_command: &dyn Fn(Vec<Reply>) -> Result<CommandWords, String>,
    ) -> Result<(), Miss> {
        loop {
            let page = rows.next_page(self.source)?;
            if page.is_empty() {
                return Ok(());
            }
            let commands = page.into_iter().map(to_command).collect::<Result<Vec<_>, _>>()?;
            self.write_commands(&commands, expire)?;
        }
    }

    /// Halves `commands` until they fit a transaction.
    fn write_commands(&mut self, commands: &[CommandWords], expire: &[&[u8]]) -> Result<(), Miss> {
        if commands.is_empty() {
            return Ok(());
        }
        let bytes: usize = commands.iter().map(|command| Parser::bytes_of(command)).sum();
        if commands.len() > 1 && bytes > BATCH_BYTES {
            let (first, second) = commands.split_at(commands.len() / 2);
            self.write_commands(first, expire)?;
            return self.write_commands(second, expire);
        }
        let borrowed: Vec<Vec<&[u8]>> =
            commands.iter().map(|command| command.iter().map(|word| &**word).collect()).collect();
        let all: Vec<_> = borrowed.iter().map(Vec::as_slice).chain([expire]).collect();
        self.write_step(&EncodedTransaction::new(&all))
    }
}

fn words(words: &[&[u8]]) -> CommandWords {
    words.iter().copied().map(Bytes::from).collect()
}

/// Returns an option with the value of a field, or nothing. Only Redis 7 has these fields.
fn option(option: &str, info: &Reply, name: &str) -> CommandWords {
    field(info, name).map(|value| words(&[option.as_bytes(), &value])).unwrap_or_default()
}
