//! These tests check what a function sees, what it may return, and where it is stopped.

use tombolo_causality::{Dot, HybridTimestamp};
use tombolo_datatypes::{JsonText, WriteId};
use tombolo_functions::QuickJs;
use tombolo_resolvers::{Engine, Input, SourceError};

const STEPS: &str = "the function needs more than 5000000 steps";
const MEMORY: &str = "the function needs more than 32 MiB of memory";
const MEMORY_OR_NULL: &str = "the function needs more than 32 MiB of memory, or has thrown null";
const STACK: &str = "the function needs more than 1 MiB of stack";

/// Runs `source` on one write for each value, and returns the result or the error as text. `None` is a deletion.
#[cfg(test)]
fn fold(source: &str, values: &[Option<&str>]) -> String {
    let input = |(seq, value): (u64, Option<&str>)| Input {
        value: value.map(|text| JsonText::parse(text.as_bytes()).unwrap()),
        written: WriteId {
            stamp: HybridTimestamp::new(seq * 1_000, 0),
            dot: Dot { replica: "eu-west:0000000000000001:0".parse().unwrap(), seq },
        },
    };
    let writes: Vec<_> = (1..).zip(values.iter().copied()).map(input).collect();
    match QuickJs.fold(source, &writes, 1 << 20, || false) {
        Ok(Some(value)) => value.as_str().to_owned(),
        Ok(None) => "undefined".to_owned(),
        Err(error) => error.to_string(),
    }
}

/// Runs each body on the writes `w`, and lists all that have another outcome.
fn expect(values: &[Option<&str>], cases: &[(&str, &str)]) {
    let mut wrong = Vec::new();
    for (body, expected) in cases {
        let outcome = fold(&format!("function resolve(w) {{ {body} }}"), values);
        if outcome != *expected {
            wrong.push(format!("{body} => {outcome:.200}"));
        }
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
}

#[test]
fn a_function_sees_its_writes_oldest_first() {
    let writes = concat!(
        r#"[{"value":{"__proto__":{"a":"\"1e400\\"}},"deleted":false,"region":"eu-west","#,
        r#""written_at":"1970-01-01T00:00:01.000Z"},"#,
        r#"{"value":null,"deleted":true,"region":"eu-west","written_at":"1970-01-01T00:00:02.000Z"}]"#
    );
    expect(
        &[Some(r#"{"__proto__":{"a":"\"1e400\\"}}"#), None],
        &[("return w", writes), ("return w[0].value.a", "undefined"), ("return null", "null")],
    );
}

#[test]
fn no_number_is_rounded() {
    let raw = "[9007199254740993,-9007199254740992,1e400,1e-400,0.1000000000000000055511,1E21]";
    let threw = "the function threw in line 1: TypeError: toPrimitive";
    expect(
        &[Some(raw), Some("[9007199254740991,0.1,1.50,-2e2,0.30000000000000004,0e9]")],
        &[
            ("return w[0].value", raw),
            ("return JSON.parse(JSON.stringify(w[0].value))", raw),
            ("return w[0].value.map(n => ({ ...n }))", raw),
            ("return JSON.parse('[1E21,2]', (_, n) => n === 2 ? 3 : n)", "[1E21,3]"),
            ("return { rawJSON: '1' }", r#"{"rawJSON":"1"}"#),
            ("return w[0].value.every(JSON.isRawJSON)", "true"),
            ("return w[0].value[0].rawJSON", r#""9007199254740993""#),
            ("return w[0].value[0] + 1", threw),
            ("return w[0].value[0] > 1", threw),
            (
                "return w[1].value.map(n => n * 1)",
                "[9007199254740991,0.1,1.5,-200,0.30000000000000004,0]",
            ),
        ],
    );
}

#[test]
fn nothing_varies_between_calls() {
    let names = "Date performance WeakRef WeakMap FinalizationRegistry Atomics SharedArrayBuffer Promise \
        BigInt eval Function Proxy queueMicrotask console Math.random Math.sin Error.prepareStackTrace";
    for name in names.split(' ') {
        expect(&[], &[(&format!("return typeof {name}"), r#""undefined""#)]);
    }
    let counting = "globalThis.calls = (globalThis.calls ?? 0) + 1; return calls";
    expect(
        &[],
        &[(counting, "1"), (counting, "1"), ("return (() => {}).constructor === Object", "true")],
    );
}

#[test]
fn metered_built_ins_keep_their_meaning() {
    expect(
        &[],
        &[
            ("return [[1, [2]], , 3].flat()", "[1,[2],3]"),
            ("return [1, 2].flatMap(n => [n, [n]])", "[1,[1],2,[2]]"),
            ("return [...new Set([3, 1, 3])].sort((a, b) => a - b)", "[1,3]"),
            ("return Array.prototype.slice.call(arguments).length", "1"),
            ("return Object.fromEntries(new Map([['a', 1]]))", r#"{"a":1}"#),
            ("return 'a-b'.replace(/-/g, '+').split('+')", r#"["a","b"]"#),
            ("return JSON.stringify({b: 1, a: 2, c: 3}, ['a', 'b']).length", "13"),
            ("const keys = []; for (const key in [7]) keys.push(key); return keys", r#"["0"]"#),
            ("try { null.a } catch (error) { return error.name }", r#""TypeError""#),
            ("const depth = n => n && 1 + depth(n - 1); return depth(500)", "500"),
        ],
    );
}

#[test]
fn endless_work_ends_at_the_step_limit() {
    let bodies = [
        "for (;;);",
        "for (;;) try { for (;;); } catch {}",
        "for (;;) try { null.a } catch {}",
        "for (;;) { try { null.a } catch {} try { null.a } catch {} try { null.a } catch {} }",
        "for (;;) new Error('a')",
        "try { Array(4e9).join('') } finally { return 1 }",
        "return /(a*)*b/.test('a'.repeat(40))",
        "return Array(4e9).sort()",
        "return Array(4e9).indexOf(1)",
        "return [].concat(Array(4e9))",
        "return [Array(4e9)].flat()",
        "return JSON.stringify(Array(4e9))",
        "return 'a'.repeat(1e6).indexOf('a'.repeat(5e5) + 'b')",
        "for (;;) 'a'.repeat(1e6)",
        "for (let list = []; ; ) list = [...list, 1]",
        "for (const list = []; ; ) list.unshift(1)",
        "return { get a() { for (;;); } }",
        "return { toJSON() { for (;;); } }",
        "throw { toString() { for (;;); } }",
    ];
    expect(&[], &bodies.map(|body| (body, STEPS)));
}

#[test]
fn a_function_cannot_go_on_without_memory_or_stack() {
    expect(
        &[],
        &[
            ("return 'a'.repeat(1e8)", MEMORY),
            ("try { 'a'.repeat(1e8) } catch { return 1 }", MEMORY),
            ("for (let list; ; ) list = { list }", MEMORY_OR_NULL),
            (
                "let list; try { for (;;) list = { list } } catch { list = 0; return 1 }",
                MEMORY_OR_NULL,
            ),
            ("for (const list = []; ; ) list.push([list.length + 'a'])", MEMORY_OR_NULL),
            ("for (const map = new Map(); ; ) map.set({}, () => {})", MEMORY_OR_NULL),
            ("throw null", MEMORY_OR_NULL),
            ("return Array.prototype.join.call({ length: 4e9 }, '')", MEMORY),
            ("return resolve(w) + 1", STACK),
            (
                "const depth = n => { try { return depth(n + 1) } catch { return n } }; return depth(0)",
                STACK,
            ),
            ("function* deep() { yield* deep() } try { [...deep()] } catch { return 1 }", STACK),
            ("const deep = () => [1].map(deep); try { deep() } finally { return 1 }", STACK),
            ("try { JSON.parse('['.repeat(1e6)) } catch { return 1 }", STACK),
            ("try { RegExp('('.repeat(1e6).replaceAll('(', '(?:')) } catch { return 1 }", STACK),
        ],
    );
}

#[test]
fn a_result_must_be_a_value() {
    let cases = [
        ("return import('a')", "it contains an object of the class Promise"),
        ("return [new Set()]", "it contains an object of the class Set"),
        ("return { a: NaN }", "it contains NaN"),
        ("return -1 / 0", "it contains -Infinity"),
        ("return resolve", "it contains a function"),
        ("return '\\ud800'", "it contains half a surrogate pair"),
        ("return { '\\ud800': 1 }", "malformed string"),
        ("w.push(w); return w", "TypeError: circular reference"),
        ("for (let at = 0; at < 64; at++) w = [w]; return w", "nested deeper than 64 levels"),
    ];
    for (body, cause) in cases {
        expect(&[], &[(body, &format!("the result is not JSON: {cause}"))]);
    }
    let too_large = "the result exceeds 1048576 bytes";
    expect(
        &[],
        &[
            ("return 'a'.repeat(1048575)", too_large),
            ("return Array(4e9)", too_large),
            ("return Array(1e3).fill('a'.repeat(1e6))", too_large),
            ("\nthrow new Error('no')", "the function threw in line 2: Error: no"),
            ("throw 'a'.repeat(1e6)", &format!("the function threw: {}", "a".repeat(200))),
        ],
    );
    assert_eq!(fold("const resolve = () => 'a'.repeat(1048574)", &[]).len(), 1 << 20);
}

#[test]
fn a_source_is_refused_with_its_line() {
    let check = |source| QuickJs.check(source, || false);
    let refused = |line, message: &str| Err(SourceError { line, message: message.to_owned() });
    assert_eq!(check("const resolve = w => '1n' + /2n/ // 3n"), Ok(()));
    assert_eq!(
        check("function resolve() {\n  return 0x1n }"),
        refused(Some(2), "BigInt is not available")
    );
    assert_eq!(
        check("function merge() {}"),
        refused(None, "the source defines no function `resolve`")
    );
    assert_eq!(check("\n\nDate.now()"), refused(Some(3), "ReferenceError: Date is not defined"));
    assert_eq!(check("const resolve = w => w.async"), Ok(()));
    assert_eq!(check("async function resolve() {}"), refused(Some(1), "async is not available"));
    assert_eq!(check("for (;;);"), refused(None, STEPS));
    assert_eq!(check("function resolve() {\n  return 1 +; }").unwrap_err().line, Some(2));
    assert_eq!(check("import a from 'a'").unwrap_err().line, Some(1));
}

#[test]
fn no_first_line_hides_refused_syntax() {
    let check = |first, body| QuickJs.check(&format!("{first}\nconst resolve = {body}"), || false);
    for first in ["#!/usr/bin/env node", "--> a comment", "\u{feff}", "'use strict'"] {
        for body in ["() => 2n", "async () => 2"] {
            assert!(check(first, body).is_err(), "{first} {body}");
        }
    }
    assert_eq!(check("#!/usr/bin/env node", "() => '2n async'"), Ok(()));
}

#[test]
fn the_watchdog_ends_a_loop_of_operators() {
    let spin =
        "for (let at = 0, all = {}; ; at++) try { all = { ...all, [at % 100]: at } } catch {}";
    let ended = "the function needs more than the processor time that a call may take";
    let source = format!("function resolve() {{ {spin} }}");
    assert_eq!(QuickJs.fold(&source, &[], 1, || true).unwrap_err().0, ended);
    assert_eq!(QuickJs.check(spin, || true).unwrap_err().message, ended);
}
