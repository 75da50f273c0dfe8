//! Creating a VM and loading the library costs more than a typical script. So each thread keeps one VM, with a cache
//! of compiled scripts, and drops it only if a script has left it large.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::hash::{BuildHasher, RandomState};
use std::rc::Rc;

use mlua::{Function, HookTriggers, Lua, LuaOptions, LuaString, StdLib, Table, Value, VmState};
use tombolo_resp::{Bytes, Protocol, Reply};

use crate::convert::{CallArguments, Converter};
use crate::meter::ScriptMeter;
use crate::native::{self, SharedJsonOptions, catchable_message};
use crate::{LuaLimits, Stop, sha1_hex};

/// The files form one chunk, so each sees the locals of those before it.
const LIBRARY: &str = concat!(
    include_str!("library/base.lua"),
    include_str!("library/bounded.lua"),
    include_str!("library/patterns.lua"),
    include_str!("library/compile.lua"),
    include_str!("library/redis.lua"),
);

/// One instruction can scan a long string, so the hook must run often.
const STEPS_PER_HOOK: u32 = 16;
/// Above this size, a VM collects its garbage after a run. It is dropped if more than half remains.
const IDLE_BYTES: usize = 2 << 20;
/// The cache is emptied when its sources exceed this size. It holds all scripts of `BullMQ`, which have 400 KB.
const CACHE_BYTES: usize = 512 << 10;
/// A cached script counts for at least this size, because mlua can hold only 8,000 references.
const ENTRY_BYTES: usize = 512;
const NO_MEMORY_LIMIT: usize = 0;

thread_local! {
    static IDLE: Cell<Option<Box<Vm>>> = const { Cell::new(None) };
}

pub(crate) struct Vm {
    compile: Function,
    run: Function,
    /// The key is a source after its length. Comparing those is much faster than hashing a long source.
    cache: BTreeMap<(usize, Bytes), Function>,
    cache_bytes: usize,
    meter: Rc<ScriptMeter>,
    json_options: SharedJsonOptions,
    lua: Lua,
}

pub(crate) enum Compiled {
    Script(Function),
    /// The source is invalid, and the client gets this error line.
    Error(String),
}

type Job<'a> = &'a mut dyn FnMut(&mut Vm) -> mlua::Result<Reply>;

impl Vm {
    /// Does a job in this thread's VM.
    pub(crate) fn with(limits: LuaLimits, job: Job) -> Result<Reply, Stop> {
        let mut vm = match IDLE.take() {
            Some(vm) => vm,
            None => Self::new().map_err(|error| {
                tracing::error!("cannot create a Lua VM: {error}");
                Stop::Memory
            })?,
        };
        let result = vm.limit(limits).and_then(|()| job(&mut vm));
        let reply = match (vm.meter.stopped.get(), result) {
            (Some(stop), _) => Err(stop),
            // A script's own errors are replies, so only a lack of memory fails without a recorded cause.
            (None, Err(_)) => Err(Stop::Memory),
            (None, Ok(reply)) => Ok(reply),
        };
        if matches!(vm.shrink(), Ok(true)) {
            IDLE.set(Some(vm));
        }
        reply
    }

    fn new() -> mlua::Result<Box<Self>> {
        let lua = Lua::new_with(StdLib::STRING | StdLib::TABLE | StdLib::MATH, LuaOptions::new())?;
        let sha1 = lua.create_function(|_, text: LuaString| Ok(sha1_hex(&text.as_bytes())))?;
        let log = lua.create_function(|_, text: LuaString| {
            tracing::debug!("script logged {:?}", text.to_string_lossy());
            Ok(())
        })?;
        let message = lua.create_function(|_, error: mlua::Error| Ok(catchable_message(&error)))?;
        let meter = Rc::default();
        let json_options = Rc::default();
        let libraries = native::libraries(&lua, &meter, &json_options)?;
        let chunk = lua.load(LIBRARY).set_name("=library");
        let (compile, run) = chunk.call((sha1, log, message, libraries))?;
        let cache = BTreeMap::new();
        Ok(Box::new(Self { compile, run, cache, cache_bytes: 0, meter, json_options, lua }))
    }

    fn limit(&self, limits: LuaLimits) -> mlua::Result<()> {
        let bytes = self.lua.used_memory().saturating_add(limits.memory_bytes);
        self.lua.set_memory_limit(bytes.min(isize::MAX.unsigned_abs()))?;
        self.meter.start(limits);
        // Setting the hook again resets its count.
        let meter = Rc::clone(&self.meter);
        let triggers = HookTriggers::new().every_nth_instruction(STEPS_PER_HOOK);
        self.lua.set_global_hook(triggers, move |_, _| {
            meter.spend(STEPS_PER_HOOK).map(|()| VmState::Continue)
        })
    }

    /// Frees memory after a job. Returns true if the VM is small enough to keep.
    fn shrink(&mut self) -> mlua::Result<bool> {
        self.lua.set_memory_limit(NO_MEMORY_LIMIT)?;
        if self.cache_bytes > CACHE_BYTES {
            self.cache.clear();
            self.cache_bytes = 0;
        }
        if self.lua.used_memory() <= IDLE_BYTES {
            return Ok(true);
        }
        self.lua.gc_collect()?;
        Ok(self.lua.used_memory() <= IDLE_BYTES / 2)
    }

    /// Compiles a script, unless the cache has it.
    pub(crate) fn compile(&mut self, source: &Bytes) -> mlua::Result<Compiled> {
        if source.len() > self.meter.memory_bytes.get() {
            return Err(self.meter.stop(Stop::Memory));
        }
        let key = (source.len(), source.clone());
        if let Some(script) = self.cache.get(&key) {
            return Ok(Compiled::Script(script.clone()));
        }
        match self.compile.call(self.lua.create_string(&source[..])?)? {
            Value::Function(script) => {
                self.cache_bytes += source.len().max(ENTRY_BYTES);
                self.cache.insert(key, script.clone());
                Ok(Compiled::Script(script))
            }
            Value::String(line) => Ok(Compiled::Error(line.to_string_lossy())),
            _ => Ok(Compiled::Error(String::new())),
        }
    }

    pub(crate) fn run(
        &self,
        script: Function,
        source: &[u8],
        keys: &[Bytes],
        arguments: &[Bytes],
        call: &mut dyn FnMut(Vec<Bytes>) -> Option<Reply>,
        lack: &dyn Fn(&str) -> Option<String>,
    ) -> mlua::Result<Reply> {
        self.json_options.take();
        let converter = |protocol| Converter::new(&self.lua, &self.meter, protocol);
        let keys = converter(Protocol::Resp2).strings(keys)?;
        let arguments = converter(Protocol::Resp2).strings(arguments)?;
        // A number of Lua holds these 32 random bits exactly.
        let seed = RandomState::new().hash_one(()) >> 32;
        let execute = |_: &Lua, (words, count, version): (Table, usize, u32)| {
            let mut converter = converter(protocol_of(version));
            let reply = match converter.command(&words, count)? {
                CallArguments::Valid(command) => {
                    call(command).ok_or_else(|| self.meter.stop(Stop::Host))?
                }
                CallArguments::Invalid(line) => Reply::error(line),
            };
            let has_failed = matches!(reply, Reply::Error(_));
            Ok((converter.value(&reply)?, has_failed))
        };
        let report = |_: &Lua, name: String| lack(&name).ok_or_else(|| self.meter.stop(Stop::Host));
        let (result, version, place): (Value, u32, Value) = self.lua.scope(|scope| {
            let execute = scope.create_function_mut(execute)?;
            let report = scope.create_function(report)?;
            self.run.call((script, keys, arguments, execute, report, seed))
        })?;
        Ok(match (converter(protocol_of(version)).reply(&result, 0)?, place) {
            (Reply::Error(line), Value::String(place)) => {
                let sha1 = sha1_hex(source);
                let place = place.to_string_lossy();
                Reply::error(format!("{line} script: {sha1}{place}."))
            }
            (reply, _) => reply,
        })
    }
}

/// Returns the protocol that a script has chosen with `redis.setresp`.
fn protocol_of(version: u32) -> Protocol {
    if version == 3 { Protocol::Resp3 } else { Protocol::Resp2 }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn an_idle_vm_stays_small() {
        let limits = LuaLimits {
            steps: 10_000,
            memory_bytes: 64 << 20,
            time: Duration::MAX,
            thread_clock: None,
        };
        let small = (0..2000).map(|number| format!("return {number}"));
        for source in small.chain(["KEYS[1] = ('x'):rep(4e6)".to_owned()]) {
            crate::run(&source.as_bytes().into(), &[], &[], limits, &mut |_| None, &|_| None)
                .unwrap();
            if let Some(vm) = IDLE.take() {
                assert!(vm.lua.used_memory() <= IDLE_BYTES);
                assert!(vm.cache.len() <= CACHE_BYTES / ENTRY_BYTES);
                IDLE.set(Some(vm));
            }
        }
    }
}
