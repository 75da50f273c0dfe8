//! Replies are compared without what Redis leaves open: some orders, random choices and the time.

use tombolo_resp::Reply;

/// Brings the reply to the command `name` into a form that both servers share.
pub(super) fn normalize(name: &[u8], reply: &mut Reply) {
    match (name, reply) {
        (
            b"keys" | b"hkeys" | b"hvals" | b"smembers" | b"sdiff" | b"sinter" | b"sunion"
            | b"spop",
            reply,
        ) => sort(reply, 1),
        (b"hgetall", reply) => sort(reply, 2),
        (b"scan" | b"sscan", Reply::Array(page)) => sort(&mut page[1], 1),
        (b"hscan" | b"zscan", Reply::Array(page)) => sort(&mut page[1], 2),
        (b"randomkey" | b"hrandfield" | b"srandmember" | b"zrandmember" | b"time", reply) => {
            blank(reply);
        }
        (b"xinfo", reply) => blank_stream_details(reply),
        (b"xpending", Reply::Array(rows)) => {
            for row in rows {
                if let Reply::Array(row) = row
                    && let [_, _, Reply::Integer(idle), _] = &mut row[..]
                {
                    *idle = 0;
                }
            }
        }
        // Redis leaves it to the processor to convert 2^63 from a script.
        (_, Reply::Integer(number @ i64::MIN)) => *number = i64::MAX,
        (b"memory", Reply::Integer(bytes @ 1..)) => *bytes = 1,
        // Lifetimes are multiples of 1,000 seconds.
        (b"ttl", Reply::Integer(left @ 1..)) => *left = (*left + 500) / 1000,
        (b"pttl", Reply::Integer(left @ 1..)) => *left = (*left + 500_000) / 1_000_000,
        _ => {}
    }
}

/// Sorts an aggregate in groups of `width`.
fn sort(reply: &mut Reply, width: usize) {
    if let Reply::Array(all) | Reply::Set(all) | Reply::Map(all) = reply {
        let mut groups: Vec<_> = all.chunks(width).collect();
        groups.sort_by_cached_key(|group| format!("{group:?}"));
        *all = groups.concat();
    }
}

/// Removes times, and the sizes of Redis's tree.
fn blank_stream_details(reply: &mut Reply) {
    match reply {
        Reply::Integer(time_ms @ 1_000_000_000_000..) => *time_ms = 0,
        Reply::Array(all) | Reply::Map(all) => {
            for [name, value] in all.as_chunks_mut().0 {
                if ["idle", "radix-tree-keys", "radix-tree-nodes"].map(Reply::bulk).contains(name) {
                    *value = Reply::Null;
                }
            }
            all.iter_mut().for_each(blank_stream_details);
        }
        _ => {}
    }
}

/// Keeps only the shape.
fn blank(reply: &mut Reply) {
    match reply {
        Reply::Bulk(_) => *reply = Reply::bulk(""),
        Reply::Double(number) => *number = 0.0,
        Reply::Array(all) => all.iter_mut().for_each(blank),
        _ => {}
    }
}
