//! No command writes a whole stream. So the copier adds each entry under its id, sets the totals, creates each group,
//! and claims each pending entry for its consumer. It reads only what Redis 5 can answer.

use tombolo_datatypes::redis::stream::StreamId;
use tombolo_resp::{Bytes, Parser, Reply};

use super::{BATCH_BYTES, Copier, Miss};
use crate::commands::import::connection::{reason, strings};
use crate::commands::import::key::{EncodedTransaction, ImportedKey, PIECE_ELEMENTS};

type CommandWords = Vec<Bytes>;

impl Copier {
    pub(super) fn fill_stream(
        &mut self,
        key: &ImportedKey,
        copy: &ImportedKey,
        expire: &[&[u8]],
    ) -> Result<(), Miss> {
        // Only a group can create a stream that has never had an entry.
        let create = words(&[b"XGROUP", b"CREATE", &copy.name, b"import", b"0", b"MKSTREAM"]);
        let destroy = words(&[b"XGROUP", b"DESTROY", &copy.name, b"import"]);
        self.write_commands(&[create, destroy], expire)?;
        self.copy_rows(&[b"XRANGE", &key.name], &[b"+", b"COUNT"], expire, &|entry| {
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
        self.copy_rows(&[b"XPENDING", key, &group], &[b"+"], expire, &|pending| {
            let parts: Vec<_> = pending.iter().filter_map(text).collect();
            let [id, consumer, idle, deliveries] = &parts[..] else {
                return Err(reason(&Reply::Array(pending)));
            };
            let mut claim = words(&[b"XCLAIM", copy, &group, consumer, b"0", id]);
            claim.extend(words(&[b"IDLE", idle, b"RETRYCOUNT", deliveries, b"FORCE", b"JUSTID"]));
            Ok(claim)
        })
    }

    /// Reads pages of rows that begin with ids, and writes a command for each row. The read has the words `before`,
    /// the first id, the words `after` and the count.
    fn copy_rows(
        &mut self,
        before: &[&[u8]],
        after: &[&[u8]],
        expire: &[&[u8]],
        to_command: &dyn Fn(Vec<Reply>) -> Result<CommandWords, String>,
    ) -> Result<(), Miss> {
        let count = PIECE_ELEMENTS.to_string();
        let mut next = Some(StreamId::MIN);
        while let Some(first) = next.take() {
            let first = first.to_string();
            let read = [before, &[first.as_bytes()], after, &[count.as_bytes()]].concat();
            let mut commands = Vec::new();
            for row in array(self.source.call(&read)?)? {
                let row = array(row)?;
                next = row.first().and_then(|id| StreamId::parse(&text(id)?)?.next());
                commands.push(to_command(row)?);
            }
            self.write_commands(&commands, expire)?;
        }
        Ok(())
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
        self.write(&EncodedTransaction::new(&all))
    }
}

fn words(words: &[&[u8]]) -> CommandWords {
    words.iter().copied().map(Bytes::from).collect()
}

fn array(reply: Reply) -> Result<Vec<Reply>, String> {
    if let Reply::Array(parts) = reply { Ok(parts) } else { Err(reason(&reply)) }
}

fn text(reply: &Reply) -> Option<Bytes> {
    match reply {
        Reply::Bulk(text) => Some(text.clone()),
        Reply::Integer(number) => Some(number.to_string().as_bytes().into()),
        _ => None,
    }
}

/// Returns a field of a reply to `XINFO`.
fn field(info: &Reply, name: &str) -> Result<Bytes, String> {
    let Reply::Array(parts) = info else { return Err(reason(info)) };
    let (pairs, _) = parts.as_chunks();
    let found = pairs.iter().find(|[known, _]| *known == Reply::bulk(name));
    found.and_then(|[_, value]| text(value)).ok_or_else(|| format!("XINFO lacks {name}"))
}

/// Returns an option with the value of a field, or nothing. Only Redis 7 has these fields.
fn option(option: &str, info: &Reply, name: &str) -> CommandWords {
    field(info, name).map(|value| words(&[option.as_bytes(), &value])).unwrap_or_default()
}
