// The prelude removes the built-in functions whose results vary, and makes the others count their work.
//
// The engine counts only calls and jumps, so `Array(4e9).join("")` would be one step.
// `count` adds steps, and returns true once a limit is reached. `watch` sees every error before a `catch` does.
(count, watch) => {
  const { apply, getPrototypeOf, ownKeys } = Reflect;
  const { from, isArray } = Array;
  const { isRawJSON, parse, rawJSON, stringify } = JSON;
  const tag = Object.prototype.toString;
  const words = (text) => text.split(" ");
  const others = (owner, names) => ownKeys(owner).filter((name) => typeof name === "string" && !names.includes(name));
  const remove = (owner, names) => names.forEach((name) => delete owner[name]);

  const unwanted = others(globalThis, words(
    "globalThis undefined NaN Infinity Object Array String Number Boolean Symbol Math JSON RegExp Map Set " +
    "Error TypeError RangeError SyntaxError ReferenceError parseInt parseFloat isNaN isFinite"));
  // The other functions of Math come from the platform's C library, and differ in their last digit.
  const exact = words("abs ceil floor round trunc sign min max sqrt pow fround imul clz32");
  remove(Math, others(Math, exact).filter((name) => typeof Math[name] === "function"));
  Error.prepareStackTrace = watch;
  remove(Error, words("prepareStackTrace stackTraceLimit captureStackTrace"));
  remove(Array, ["fromAsync"]);
  remove(String, ["raw"]);
  // These constructors compile text.
  for (const kind of [() => {}, function* () {}]) {
    delete getPrototypeOf(kind).constructor;
  }
  const arrayMethods = others(Array.prototype, words("length constructor at push pop keys values entries toString"));
  remove(globalThis, unwanted);

  const size = (value) => (typeof value === "string" ? value.length / 16 : isArray(value) ? value.length : 0);
  const charge = (steps) => {
    if (count(steps < 1e9 ? steps | 0 : 1e9)) throw "a limit is reached";
  };
  const sizes = (self, args) => {
    let sum = size(self);
    for (let at = 0; at < args.length; at++) sum += size(args[at]);
    return sum;
  };
  // A call pays `cost` first, and the size of its result afterwards.
  const meter = (owner, names, cost, receiver) => names.forEach((name) => {
    const builtIn = owner[name];
    owner[name] = function (...args) {
      const self = receiver ? receiver(this) : this;
      if (cost) charge(cost(self, args));
      const result = apply(builtIn, self, args);
      if (result !== self) charge(size(result));
      return result;
    };
  });

  // Only an array's length can be trusted.
  meter(Array.prototype, arrayMethods, sizes, (self) => (isArray(self) ? self : from(self)));
  const flatten = (list, depth, into) => {
    list.forEach((element) => (depth >= 1 && isArray(element) ? flatten(element, depth - 1, into) : into.push(element)));
    return into;
  };
  Array.prototype.flat = function (depth = 1) { return flatten(this, depth, []); };
  Array.prototype.flatMap = function (map, self) { return flatten(this.map(map, self), 1, []); };
  meter(Array, ["from"]);
  meter(Object, ["assign"], (_, args) => sizes(undefined, args.slice(1).map((source) => ownKeys(Object(source)))));
  meter(Object, words("keys values entries getOwnPropertyNames"));
  meter(String.prototype, words("concat padEnd padStart repeat slice substr substring"));
  meter(String.prototype, words(
    "isWellFormed localeCompare match matchAll normalize search toLocaleLowerCase toLocaleUpperCase " +
    "toLowerCase toUpperCase toWellFormed trim trimEnd trimStart trimLeft trimRight"), sizes);
  // A search may compare the whole needle at every place.
  meter(String.prototype, words("includes indexOf lastIndexOf replace replaceAll split"),
    (self, args) => size(self) * (1 + 4 * size(args[0])));
  // A longer match is counted by the engine.
  meter(RegExp.prototype, ["exec"], (_, args) => (size(args[0]) < 256 ? size(args[0]) : 256));
  // The engine spreads a collection in one step, unless its iterator is written in JavaScript.
  for (const kind of [[], "", new Map(), new Set()]) {
    const iterator = getPrototypeOf(kind[Symbol.iterator]());
    const next = iterator.next;
    iterator.next = function () { return apply(next, this, []); };
  }
  // These are the input's numbers that a double cannot hold. Each stays exact in a copy of a value.
  const rawNumbers = new Set();
  JSON.parse = (text, reviver) => parse(text, rawNumbers.size === 0 ? reviver : function (name, value, context) {
    if (rawNumbers.has(context.source)) value = rawJSON(context.source);
    return typeof reviver === "function" ? apply(reviver, this, [name, value, context]) : value;
  });
  const restore = (value) => (rawNumbers.has(value?.rawJSON) && ownKeys(value).length === 1 ? rawJSON(value.rawJSON) : value);
  meter(JSON, ["parse", "rawJSON"], (_, args) => 4 * size(args[0]));
  JSON.stringify = (root, replacer, space) => {
    const text = stringify(root, function (name, value) {
      if (typeof replacer === "function") value = apply(replacer, this, [name, value]);
      charge(size(name) + size(value));
      return value;
    }, space);
    return isArray(replacer) ? stringify(root, replacer, space) : text;
  };

  const check = (value) => {
    const type = typeof value;
    if (type === "string") {
      if (!value.isWellFormed()) throw "it contains half a surrogate pair";
    } else if (type === "number") {
      if (value - value !== 0) throw `it contains ${value}`;
    } else if (type === "object" && value !== null && !isArray(value) && !isRawJSON(value)) {
      const kind = apply(tag, value, []).slice(8, -1);
      if (kind !== "Object") throw `it contains an object of the class ${kind}`;
    } else if (type === "function" || type === "symbol") {
      throw `it contains a ${type}`;
    }
  };
  return {
    // arguments.rs describes the placeholders.
    parse: (text, numbers) => parse(text, numbers.length === 0 ? undefined : (_, value) => {
      if (typeof value !== "number" || value < 2 ** 53) return value;
      const number = numbers[(value - 2 ** 53) / 2];
      rawNumbers.add(number);
      return rawJSON(number);
    }),
    // An empty text means that the result is too long.
    print(result, room) {
      const text = stringify(result, (_, value) => {
        room -= typeof value === "string" || isArray(value) ? value.length : 0;
        if (room < 0) return undefined;
        check(value);
        return restore(value);
      });
      return room < 0 ? "" : text;
    },
    describe: (thrown) => `${thrown}`.slice(0, 200).toWellFormed(),
  };
};
