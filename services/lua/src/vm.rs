//! A thread's VM holds the library and a cache of compiled scripts.

use std::cell::Cell;
use std::collections::HashMap;
use std::hash::{BuildHasher, RandomState};
use std::rc::Rc;

use mlua::{Function, HookTriggers, Lua, LuaOptions, LuaString, StdLib, Table, Value, VmState};
use tombolo_resp::{Bytes, Protocol, Reply};

use crate::convert::Converter;
use crate::meter::Meter;
use crate::{Limits, Stop, sha1_hex};

/// One chunk, so the later files see the locals of the first.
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
const IDLE_BYTES: usize = 1 << 20;
/// The cache is emptied when its sources exceed this size.
const CACHE_BYTES: usize = 256 << 10;
/// The least that an entry counts for. mlua can hold only 8,000 references.
const ENTRY_BYTES: usize = 512;

thread_local! {
    static IDLE: Cell<Option<Box<Vm>>> = const { Cell::new(None) };
}

pub(crate) struct Vm {
    compile: Function,
    run: Function,
    cache: HashMap<Bytes, Function>,
    cache_bytes: usize,
    meter: Rc<Meter>,
    lua: Lua,
}

type Job<'a> = &'a mut dyn FnMut(&mut Vm) -> mlua::Result<Reply>;

impl Vm {
    /// Does a job in this thread's VM.
    pub(crate) fn with(limits: Limits, job: Job) -> Result<Reply, Stop> {
        let mut vm = IDLE.take().map_or_else(Self::new, Ok).map_err(|error| {
            tracing::error!("cannot create a Lua VM: {error}");
            Stop::Memory
        })?;
        // A script's own errors are replies, so only a lack of memory fails without a recorded cause.
        let reply = vm.limit(limits).and_then(|()| job(&mut vm)).or(Err(Stop::Memory));
        let reply = vm.meter.stopped.get().map_or(reply, Err);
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
        let (compile, run) = lua.load(LIBRARY).set_name("=library").call((sha1, log))?;
        let cache = HashMap::new();
        let meter = Rc::default();
        Ok(Box::new(Self { compile, run, cache, cache_bytes: 0, meter, lua }))
    }

    fn limit(&self, limits: Limits) -> mlua::Result<()> {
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

    /// Returns whether the VM is small enough to keep.
    fn shrink(&mut self) -> mlua::Result<bool> {
        self.lua.set_memory_limit(0)?;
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

    /// Returns the compiled script, or the error line.
    pub(crate) fn compile(&mut self, source: &Bytes) -> mlua::Result<Result<Function, String>> {
        if source.len() > self.meter.memory_bytes.get() {
            return Err(self.meter.stop(Stop::Memory));
        }
        if let Some(script) = self.cache.get(source) {
            return Ok(Ok(script.clone()));
        }
        match self.compile.call(self.lua.create_string(&source[..])?)? {
            Value::Function(script) => {
                self.cache_bytes += source.len().max(ENTRY_BYTES);
                self.cache.insert(source.clone(), script.clone());
                Ok(Ok(script))
            }
            line => Ok(Err(line.as_string().map(LuaString::to_string_lossy).unwrap_or_default())),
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
        let converter = |version: u32| {
            let protocol = if version == 3 { Protocol::Resp3 } else { Protocol::Resp2 };
            Converter::new(&self.lua, &self.meter, protocol)
        };
        let keys = converter(2).strings(keys)?;
        let arguments = converter(2).strings(arguments)?;
        let seed = RandomState::new().hash_one(()) >> 32;
        let execute = |_: &Lua, (words, count, version): (Table, usize, u32)| {
            let mut converter = converter(version);
            let reply = match converter.command(&words, count)? {
                Ok(command) => call(command).ok_or_else(|| self.meter.stop(Stop::Host))?,
                Err(line) => Reply::error(line),
            };
            Ok((converter.value(&reply)?, matches!(reply, Reply::Error(_))))
        };
        let report = |_: &Lua, name: String| lack(&name).ok_or_else(|| self.meter.stop(Stop::Host));
        let (result, version, place): (Value, u32, Value) = self.lua.scope(|scope| {
            let execute = scope.create_function_mut(execute)?;
            self.run.call((script, keys, arguments, execute, scope.create_function(report)?, seed))
        })?;
        Ok(match (converter(version).reply(&result, 0)?, place) {
            (Reply::Error(line), Value::String(place)) => {
                let sha1 = sha1_hex(source);
                let place = place.to_string_lossy();
                Reply::error(format!("{line} script: {sha1}{place}."))
            }
            (reply, _) => reply,
        })
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn an_idle_vm_stays_small() {
        let limits = Limits { steps: 10_000, memory_bytes: 64 << 20, time: Duration::MAX };
        let small = (0..2000).map(|number| format!("return {number}"));
        for source in small.chain(["KEYS[1] = ('x'):rep(4e6)".to_owned()]) {
            crate::run(&source.as_bytes().into(), &[], &[], limits, &mut |_| None, &|_| None)
                .unwrap();
            IDLE.set(IDLE.take().inspect(|vm| {
                assert!(vm.lua.used_memory() <= IDLE_BYTES);
                assert!(vm.cache.len() <= CACHE_BYTES / ENTRY_BYTES);
            }));
        }
    }
}
