//! One call must leave nothing for the next, such as a counter in `globalThis`.
//!
//! So each call gets a sandbox: a fresh runtime with limits. `prelude.js` prepares its built-in functions.

use std::fmt;
use std::rc::Rc;

use rquickjs::allocator::RustAllocator;
use rquickjs::context::{EvalOptions, intrinsic};
use rquickjs::function::This;
use rquickjs::{Context, Ctx, Error, Function, Object, Runtime, Value};
use tombolo_resolvers::Watchdog;

use crate::arguments::Arguments;
use crate::meter::{CallLimit, CallMeter, HEAP_BYTES_MAX, STACK_BYTES_MAX};

/// The steps between two calls of the interrupt handler, in the interpreter and in a regular expression.
const STEPS_PER_POLL: u32 = 10_000;

/// The steps that the creation of an error costs.
const STEPS_PER_ERROR: u32 = 200;

/// The file name that tells the user's lines from the prelude's.
const FILE: &str = "resolver";

/// The parser accepts `import()`, and the interpreter then needs promises. Nothing runs their jobs.
type Intrinsics = (
    intrinsic::Eval,
    intrinsic::RegExpCompiler,
    intrinsic::RegExp,
    intrinsic::Json,
    intrinsic::MapSet,
    intrinsic::Promise,
);

/// The reason why a call has no result.
#[derive(Debug)]
pub(crate) enum CallFault {
    Limit(CallLimit),
    NoFunction,
    Threw { message: String, line: Option<u32> },
    NotJson(String),
    TooLarge { bytes_max: usize },
    Engine(Error),
}

pub(crate) struct Sandbox<'js> {
    ctx: Ctx<'js>,
    /// The functions that the prelude returns.
    prelude: Object<'js>,
}

impl<'js> Sandbox<'js> {
    /// Runs `work` in a fresh runtime. A limit that it has reached overrules its result.
    pub(crate) fn run<T>(
        watchdog: Watchdog,
        work: impl FnOnce(&Sandbox<'_>) -> Result<T, CallFault>,
    ) -> Result<T, CallFault> {
        // This allocator reports the sizes that were asked for. Those of `malloc` depend on its heap.
        let runtime = Runtime::new_with_alloc(RustAllocator)?;
        let context = Context::custom::<Intrinsics>(&runtime)?;
        let meter = Rc::new(CallMeter::default());
        let polled = Rc::clone(&meter);
        runtime.set_interrupt_handler(Some(Box::new(move || {
            if watchdog() {
                polled.reach(CallLimit::Watchdog);
            }
            polled.charge(STEPS_PER_POLL)
        })));
        runtime.set_memory_limit(HEAP_BYTES_MAX);
        runtime.set_max_stack_size(STACK_BYTES_MAX);
        let result = context.with(|ctx| work(&Sandbox::new(ctx, &meter)?));
        match meter.reached() {
            Some(limit) => Err(CallFault::Limit(limit)),
            None => result,
        }
    }

    fn new(ctx: Ctx<'js>, meter: &Rc<CallMeter>) -> Result<Self, Error> {
        let charged = Rc::clone(meter);
        let watched = Rc::clone(meter);
        let count = Function::new(ctx.clone(), move |steps: u32| charged.charge(steps))?;
        ctx.store_userdata(count.clone()).map_err(|_| Error::Unknown)?;
        let watch = Function::new(ctx.clone(), move |error: Value<'js>, calls: Value<'js>| {
            watch(&watched, &error, &calls)
        })?;
        let prepare: Function<'js> = ctx.eval(include_str!("prelude.js"))?;
        Ok(Self { prelude: prepare.call((count, watch))?, ctx })
    }

    /// Runs `source`, and returns its function `resolve`.
    pub(crate) fn load(&self, source: &str) -> Result<Function<'js>, CallFault> {
        let mut options = EvalOptions::default();
        options.strict = false;
        options.filename = Some(FILE.to_owned());
        self.ctx.eval_with_options::<(), _>(source, options).map_err(|error| self.fault(error))?;
        match self.ctx.eval("typeof resolve === 'function' ? resolve : undefined") {
            Ok(Some(resolve)) => Ok(resolve),
            Ok(None) => Err(CallFault::NoFunction),
            Err(error) => Err(self.fault(error)),
        }
    }

    pub(crate) fn parse(&self, arguments: Arguments) -> Result<Value<'js>, CallFault> {
        let parse: Function<'js> = self.prelude.get("parse")?;
        // Only the memory can run out here.
        parse
            .call((arguments.json, arguments.numbers))
            .map_err(|_| CallFault::Limit(CallLimit::Memory))
    }

    pub(crate) fn call(
        &self,
        resolve: &Function<'js>,
        writes: Value<'js>,
    ) -> Result<Value<'js>, CallFault> {
        resolve.call((writes,)).map_err(|error| self.fault(error))
    }

    /// Returns `result` as JSON, or `None` if it is `undefined`.
    pub(crate) fn print(
        &self,
        result: Value<'js>,
        bytes_max: usize,
    ) -> Result<Option<String>, CallFault> {
        let print: Function<'js> = self.prelude.get("print")?;
        let printed = print.call::<_, Option<String>>((result, bytes_max));
        match printed.map_err(|error| self.fault(error)) {
            // The prelude returns an empty text if it has stopped at the limit.
            Ok(Some(text)) if text.is_empty() || text.len() > bytes_max => {
                Err(CallFault::TooLarge { bytes_max })
            }
            Err(CallFault::Threw { message, .. }) => Err(CallFault::NotJson(message)),
            printed => printed,
        }
    }

    /// Takes the pending exception, and describes it.
    fn fault(&self, error: Error) -> CallFault {
        if !error.is_exception() {
            return error.into();
        }
        let thrown = self.ctx.catch();
        if let Some(limit) = limit_behind(&thrown) {
            return CallFault::Limit(limit);
        }
        // `watch` has replaced the stack trace with the line.
        let line = thrown.as_object().and_then(|error| error.get("stack").ok());
        let describe = self.prelude.get::<_, Function<'js>>("describe");
        let message = describe.and_then(|describe| describe.call((thrown,)));
        CallFault::Threw { message: message.unwrap_or_else(|_| "an object".to_owned()), line }
    }
}

/// Looks at an error before a `catch` does, and returns its line.
///
/// The depth at which the stack overflows depends on the build, so no function may catch that error and go on.
fn watch<'js>(
    meter: &CallMeter,
    error: &Value<'js>,
    calls: &Value<'js>,
) -> Result<Option<u32>, Error> {
    if let Some(limit) = limit_behind(error) {
        meter.reach(limit);
    }
    if !meter.charge(STEPS_PER_ERROR) {
        return line(calls);
    }
    // The engine drops an interrupt that falls on this call, and a loop could meet every interrupt here.
    // Extra calls at irregular times shift the next interrupt elsewhere.
    if let Some(count) = error.ctx().userdata::<Function<'js>>()
        && meter.next_bit()
    {
        count.call::<_, bool>((0,))?;
    }
    Ok(None)
}

/// Returns the limit that `error` reports. It calls no function, because the stack may be full.
fn limit_behind(error: &Value<'_>) -> Option<CallLimit> {
    if error.is_null() {
        return Some(CallLimit::MemoryOrNull);
    }
    let text = |name| error.as_exception()?.get::<_, String>(name).ok();
    if text("name")? == "InternalError" {
        return Some(CallLimit::Memory);
    }
    match text("message")?.as_str() {
        "Maximum call stack size exceeded" | "stack overflow" => Some(CallLimit::Stack),
        "out of memory" => Some(CallLimit::Memory),
        _ => None,
    }
}

/// Returns the innermost of the user's lines in a list of call sites. It becomes the error's `stack`.
fn line(calls: &Value<'_>) -> Result<Option<u32>, Error> {
    let Some(calls) = calls.as_array() else { return Ok(None) };
    for call in calls.iter::<Object<'_>>() {
        let call = call?;
        let method = |name| call.get::<_, Function<'_>>(name);
        let file: Option<String> = method("getFileName")?.call((This(call.clone()),))?;
        if file.as_deref() == Some(FILE) {
            return method("getLineNumber")?.call((This(call.clone()),));
        }
    }
    Ok(None)
}

impl From<Error> for CallFault {
    fn from(error: Error) -> Self {
        Self::Engine(error)
    }
}

impl fmt::Display for CallFault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Limit(limit) => write!(f, "the function needs more than {limit}"),
            Self::NoFunction => f.write_str("the source defines no function `resolve`"),
            Self::Threw { message, line: None } => write!(f, "the function threw: {message}"),
            Self::Threw { message, line: Some(line) } => {
                write!(f, "the function threw in line {line}: {message}")
            }
            Self::NotJson(cause) => write!(f, "the result is not JSON: {cause}"),
            Self::TooLarge { bytes_max } => write!(f, "the result exceeds {bytes_max} bytes"),
            Self::Engine(error) => write!(f, "the engine failed: {error}"),
        }
    }
}
