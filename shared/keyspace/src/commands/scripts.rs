//! These commands run scripts.
//!
//! As in Redis, an error keeps a script's earlier writes. But a script that pops a job and then needs `GEOADD` would
//! drop every job here, and none in Redis. So a script that fails for lack of something that Redis has writes nothing.
//! It may catch that error before its first write, to choose another way. If that fails too, it still writes nothing.

use core::cell::{Cell, OnceCell, RefCell};

use tombolo_resp::Reply;

use crate::arguments::{Request, arguments_and_rest, integer, is, magnitude};
use crate::budget::STEP_BYTES;
use crate::command::CommandSection;
use crate::fault::{CommandFault, Outcome, ensure};
use crate::{Abort, Command, KeyAccess, Script, Transaction, check_arity};

const SECTION: CommandSection = CommandSection("Scripts");
const NOT_IN_SCRIPTS: [&str; 8] =
    ["eval", "eval_ro", "blpop", "brpop", "blmove", "brpoplpush", "bzpopmin", "bzpopmax"];
const WRITES_NOTHING: &str = "A script writes nothing if it exceeds its limits, or fails for lack of a function or a command.";

/// The commands that scripts can call in Redis 7, and not here.
const LACKING_COMMANDS: &str = "asking cluster command dump flushall geoadd geodist geohash geopos \
    georadius georadius_ro georadiusbymember georadiusbymember_ro geosearch geosearchstore hexpire \
    hexpireat hexpiretime hpersist hpexpire hpexpireat hpexpiretime hpttl httl info lastsave lolwut \
    migrate move object pfdebug pfselftest pubsub readonly readwrite restore restore-asking select \
    slowlog swapdb";

/// The end of the message about anything lacking.
const IS_LACKING: &str = "is not supported in scripts; nothing was written by this script";

pub(super) const COMMANDS: &[Command] = &[
    SECTION.write("eval", -3, eval).key_count_at(2).differs(WRITES_NOTHING),
    SECTION.read("eval_ro", -3, eval_ro).key_count_at(2).differs(WRITES_NOTHING),
];

/// The state of a running script.
#[derive(Default)]
struct ScriptState {
    /// True once it has called a command that writes or publishes.
    has_written: Cell<bool>,
    /// The message about the first thing that it has lacked, even if it caught that error.
    lacked: OnceCell<String>,
    /// The reason why it was stopped.
    fault: RefCell<Option<CommandFault>>,
}

fn eval(tx: &mut Transaction, request: &Request) -> Outcome {
    run_script(tx, request, KeyAccess::Write)
}

fn eval_ro(tx: &mut Transaction, request: &Request) -> Outcome {
    run_script(tx, request, KeyAccess::Read)
}

fn run_script(tx: &mut Transaction, request: &Request, access: KeyAccess) -> Outcome {
    let ([source, count], rest) = arguments_and_rest(request)?;
    let count = integer(count)?;
    ensure(count >= 0, "ERR Number of keys can't be negative")?;
    let (keys, arguments) = rest
        .split_at_checked(magnitude(count))
        .ok_or("ERR Number of keys can't be greater than number of args")?;
    let script = ScriptState::default();
    let published = tx.store.published();
    let raised = tx.log.events.len();
    tx.set_savepoint();
    let reply = (tx.eval)(Script {
        source,
        keys,
        arguments,
        call: &mut |request| script.call(tx, &request, access),
        lack: &|name| script.lack(name),
    });
    let line = match script.fault.take() {
        Some(CommandFault::Abort(abort)) => return Err(abort.into()),
        Some(CommandFault::Error(line)) => line,
        None => match (reply?, script.lacked.get()) {
            (Reply::Error(line), Some(_)) if line.contains(IS_LACKING) => line,
            // The script has caught the error, but may have failed for the same cause.
            (Reply::Error(line), Some(lacked)) => format!("{line} ({lacked})").into(),
            (reply, _) => {
                tx.release_savepoint();
                return Ok(reply);
            }
        },
    };
    tx.store.keep_published(published);
    tx.log.events.truncate(raised);
    tx.roll_back();
    Err(CommandFault::Error(line))
}

impl ScriptState {
    /// Answers `redis.call`, or stops the script.
    fn call(&self, tx: &mut Transaction, request: &Request, access: KeyAccess) -> Option<Reply> {
        let reply = match callable(request, access) {
            Ok(command) => {
                if writes(command) {
                    self.has_written.set(true);
                }
                tx.run(command, request)
            }
            Err(line) => Ok(match lacking_command(request) {
                Some(name) => Reply::error(format!("ERR {}", self.lack(&name)?)),
                None => Reply::error(line),
            }),
        };
        match reply.and_then(|reply| pay_for(tx, reply)) {
            Ok(reply) => Some(reply),
            Err(abort) => {
                self.fault.replace(Some(abort.into()));
                None
            }
        }
    }

    /// Returns the error message for the use of `name`, or stops a script that has written.
    fn lack(&self, name: &str) -> Option<String> {
        let message = format!("{name} {IS_LACKING}");
        self.lacked.get_or_init(|| message.clone());
        if self.has_written.get() {
            self.fault.replace(Some(format!("ERR {message}").into()));
            return None;
        }
        Some(message)
    }
}

/// The interpreter copies a reply into its own memory, so it costs only time here.
fn pay_for(tx: &mut Transaction, reply: Reply) -> Result<Reply, Abort> {
    let bytes = reply.bytes();
    tx.budget.check_room(bytes)?;
    tx.budget.spend_steps(1 + bytes / STEP_BYTES)?;
    Ok(reply)
}

fn writes(command: &Command) -> bool {
    command.access == KeyAccess::Write || matches!(command.name, "publish" | "spublish")
}

fn callable(request: &Request, access: KeyAccess) -> Result<&'static Command, &'static str> {
    let name = request
        .first()
        .ok_or("ERR Please specify at least one argument for this redis lib call")?;
    let command = Command::find(name).ok_or("ERR Unknown Redis command called from script")?;
    if check_arity(command.name, command.arity, request).is_err() {
        Err("ERR Wrong number of args calling Redis command from script")
    } else if NOT_IN_SCRIPTS.contains(&command.name) {
        Err("ERR This Redis command is not allowed from script")
    } else if access == KeyAccess::Read && writes(command) {
        Err("ERR Write commands are not allowed from read-only scripts.")
    } else {
        Ok(command)
    }
}

/// Names the request's command, if only Redis lets scripts call it.
fn lacking_command(request: &Request) -> Option<String> {
    let called = request.first()?;
    let name = LACKING_COMMANDS.split(' ').find(|name| is(called, name))?;
    Some(format!("The command '{}'", name.to_ascii_uppercase()))
}
