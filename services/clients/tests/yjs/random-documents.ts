// Seeded documents with every kind of content, which three authors write with Yjs itself.

import { inspect } from "node:util";
import * as prng from "lib0/prng";
import * as Y from "yjs";

const STRINGS = ["a", "tea ", "\0", "\ufeff", "é", "漢字", "😀", "👩‍👩‍👧", "Party \ud83c", "\udf89", '"[{\\'];
const NAMES = ["zip", "name", "10", "2", "", "😀", "\ud83c", "__proto__"];
const NUMBERS = [0, -0, 7, -64, 2 ** 31, 2 ** 53, 0.5, 0.1, 1e21, 5e-324, Number.MAX_VALUE, NaN, -Infinity];
const BIG_INTEGERS = [0n, 1250n, 1790000000000000256n, -(2n ** 63n)];

type SharedType = Y.Map<unknown> | Y.Array<unknown> | Y.Text | Y.XmlFragment;

/** The course of one document. */
export interface RandomDocument {
    /** Each builds only on those before it. */
    updates: Uint8Array[];
    snapshots: Y.Snapshot[];
}

export function randomDocument(seed: number, steps: number): RandomDocument {
    const random = prng.create(seed);
    const course: RandomDocument = { updates: [], snapshots: [] };
    const authors = [1, 2, 3].map(() => new Author(random));
    for (const { doc } of authors) doc.on("update", (update) => course.updates.push(update));
    for (let step = 0; step < steps; step++) {
        const author = prng.oneOf(random, authors);
        const dice = prng.int32(random, 0, 19);
        if (dice < 3) author.pull(prng.oneOf(random, authors));
        else if (dice === 3) author.history.undo();
        else if (dice === 4) course.snapshots.push(Y.snapshot(author.doc));
        else author.edit();
    }
    return course;
}

/** Prints all that an application can read, with the order of members and the types of numbers. */
export function describe(doc: Y.Doc): string {
    return inspect(roots(doc).map(contents), { depth: null, maxArrayLength: null, maxStringLength: null });
}

function roots(doc: Y.Doc): SharedType[] {
    return [doc.getText("text"), doc.getMap("map"), doc.getArray("array"), doc.getXmlFragment("xml")];
}

function deltaOf(text: Y.Text): { insert: unknown; attributes?: object }[] {
    return text.toDelta() as { insert: unknown }[];
}

function contents(value: unknown): unknown {
    // The keys of a shared map have no order.
    const byKey = (entries: [string, unknown][]) =>
        entries.sort(([a], [b]) => (a < b ? -1 : 1)).map(([key, member]) => [key, contents(member)]);
    if (value instanceof Y.Doc) return ["doc", value.guid, contents(value.meta), value.gc, value.autoLoad];
    const hookName = value instanceof Y.XmlHook && value.hookName;
    if (value instanceof Y.Map) return ["map", hookName, byKey([...value.entries()])];
    if (value instanceof Y.Text) {
        return [value.constructor.name, deltaOf(value).map((part) => [contents(part.insert), part.attributes])];
    }
    if (value instanceof Y.XmlElement) {
        return [value.nodeName, byKey(Object.entries(value.getAttributes())), value.toArray().map(contents)];
    }
    if (value instanceof Y.Array || value instanceof Y.XmlFragment) {
        return [value.constructor.name, value.toArray().map(contents)];
    }
    // Yjs reads a member `__proto__` as a prototype, and drops that when it passes the value on. So does a clone.
    return structuredClone(value);
}

function withDescendants(type: SharedType): SharedType[] {
    let children: unknown[];
    if (type instanceof Y.Map) children = [...type.values()];
    else if (type instanceof Y.Text) children = deltaOf(type).map((part) => part.insert);
    else children = type.toArray();
    const types = children.filter((child) => child instanceof Y.AbstractType) as SharedType[];
    return [type, ...types.flatMap(withDescendants)];
}

class Author {
    readonly doc: Y.Doc;
    readonly history: Y.UndoManager;

    constructor(readonly random: prng.PRNG) {
        this.doc = new Y.Doc({ gc: prng.bool(random) });
        this.doc.clientID = prng.uint32(random, 0, 2 ** 32 - 1);
        this.history = new Y.UndoManager(roots(this.doc), { captureTimeout: 0 });
    }

    pull(other: Author): void {
        Y.applyUpdate(this.doc, Y.encodeStateAsUpdate(other.doc, Y.encodeStateVector(this.doc)), "remote");
    }

    edit(): void {
        const type = this.#pick(withDescendants(this.#pick(roots(this.doc))));
        const deletes = this.#upTo(3) === 0;
        if (type instanceof Y.Map) {
            const key = this.#pick(["a", "b", "", "😀", "__proto__"]);
            if (deletes) type.delete(key);
            else type.set(key, this.#element());
            return;
        }
        const at = this.#upTo(type.length);
        const count = this.#upTo(Math.min(3, type.length - at));
        if (deletes) type.delete(at, count);
        else if (type instanceof Y.Text) this.#editText(type, at, count);
        else if (type instanceof Y.Array) type.insert(at, this.#some(() => this.#element() ?? null));
        else if (type instanceof Y.XmlElement && count === 1) type.setAttribute("data", this.#value(2) as string);
        else type.insert(at, [this.#node() as Y.XmlElement]);
    }

    #editText(text: Y.Text, at: number, count: number): void {
        const format = { [this.#pick(["bold", "link"])]: this.#json(2) };
        this.#pick([
            () => text.insert(at, this.#some(() => this.#pick(STRINGS)).join("")),
            () => ["w", "o", "r", "d"].forEach((letter, n) => text.insert(at + n, letter)),
            () => text.insert(at, this.#pick(STRINGS), format),
            () => text.format(at, count, format),
            () => text.insertEmbed(at, this.#pick([{ image: this.#json(2) }, new Y.Map()])),
        ])();
    }

    #element(): unknown {
        return this.#pick<() => unknown>([
            () => this.#pick([...STRINGS, ...NUMBERS, true, null, undefined]),
            () => [this.#value(3)],
            () => ({ z: this.#value(3), a: this.#value(0) }),
            () => prng.uint8Array(this.random, this.#upTo(5)),
            () => this.#pick([new Y.Map(), new Y.Array(), new Y.Text(), new Y.XmlFragment(), this.#node()]),
            () => {
                const flags = { gc: prng.bool(this.random), autoLoad: prng.bool(this.random) };
                return new Y.Doc({ guid: prng.word(this.random), meta: this.#value(2), ...flags });
            },
        ])();
    }

    #node(): SharedType {
        return this.#pick([new Y.XmlElement("p"), new Y.XmlText(), new Y.XmlHook("chart")]);
    }

    #value(depth: number): unknown {
        const others = [true, false, null, undefined, [Uint8Array.of(0, 255)]];
        return this.#nested(depth, () => this.#pick(this.#pick<unknown[]>([STRINGS, NUMBERS, BIG_INTEGERS, others])));
    }

    #json(depth: number): unknown {
        return this.#nested(depth, () => this.#pick(this.#pick<unknown[]>([STRINGS, NUMBERS, [true, null]])));
    }

    #nested(depth: number, leaf: () => unknown): unknown {
        if (depth === 0 || prng.bool(this.random)) return leaf();
        const inner = this.#some(() => this.#nested(depth - 1, leaf));
        return prng.bool(this.random) ? inner : Object.fromEntries(inner.map((value) => [this.#pick(NAMES), value]));
    }

    #some<T>(make: () => T): T[] {
        return Array.from({ length: this.#upTo(4) }, make);
    }

    #pick<T>(choices: T[]): T {
        return prng.oneOf(this.random, choices);
    }

    #upTo(last: number): number {
        return prng.int32(this.random, 0, last);
    }
}
