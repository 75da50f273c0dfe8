// Measures the goals for offline devices and shared editing. ../../METHOD.md describes how.

import { existsSync, writeFileSync } from "node:fs";
import { parseArgs } from "node:util";
import { keystrokes } from "./keystrokes.js";
import { type Figure, quantile, report } from "./report.js";
import { pouchdbServer, type Server, stopServers, tombolo, yWebsocketServer } from "./servers.js";
import { firstSync } from "./sync.js";
import { generateTrace, PAPER_EDITS, readTrace, trace } from "./trace.js";

const USAGE = `usage: benchmarks/devices/run [OPTION...]

  --parts A,B     some of sync, keystrokes and trace; default all
  --rounds N      the rounds of each part; default 4
  --documents N   the documents of the first sync; default 18000
  --keystrokes N  the keystrokes of one measurement; default 2000
  --edits N       the edits of the trace; default ${PAPER_EDITS}
  --trace FILE    a trace of josephg/editing-traces (.json.gz); default a generated one
  --json FILE     also writes each figure's name and median to this file

TOMBOLO_BIN names the binary. The default is target/dist/tombolo.`;

function refuse(reason: string): never {
    console.error(`${reason}\n\n${USAGE}`);
    process.exit(2);
}

function readOptions() {
    try {
        return parseArgs({
            options: {
                parts: { type: "string", default: "sync,keystrokes,trace" },
                rounds: { type: "string", default: "4" },
                documents: { type: "string", default: "18000" },
                keystrokes: { type: "string", default: "2000" },
                edits: { type: "string", default: String(PAPER_EDITS) },
                trace: { type: "string" },
                json: { type: "string" },
                help: { type: "boolean", short: "h" },
            },
        }).values;
    } catch (error) {
        refuse((error as Error).message);
    }
}

const options = readOptions();
if (options.help) {
    console.log(USAGE);
    process.exit();
}
const [rounds, documents, keys, edits] = (["rounds", "documents", "keystrokes", "edits"] as const).map((name) =>
    /^[1-9]\d*$/.test(options[name]) ? Number(options[name]) : refuse(`--${name} must be a positive integer`),
);
const binary = process.env.TOMBOLO_BIN ?? "";
if (!existsSync(binary)) refuse(`Binary ${binary} not found; run cargo build --profile dist`);
if (options.trace && !existsSync(options.trace)) refuse(`Trace ${options.trace} not found`);

const parts: Record<string, (ours: Server) => Promise<Figure[]>> = {
    sync: async (ours) => firstSync(ours, await pouchdbServer(), documents, rounds),
    keystrokes: async (ours) => keystrokes(ours, await yWebsocketServer(), keys, rounds),
    trace: (ours) =>
        trace(ours, options.trace ? readTrace(options.trace).slice(0, edits) : generateTrace(edits), rounds),
};
const chosen = new Set(options.parts.split(","));
for (const name of chosen) if (!Object.hasOwn(parts, name)) refuse(`Unknown part "${name}"`);

const ours = await tombolo(binary);
const figures: Figure[] = [];
for (const name of chosen) {
    console.error(`measuring ${name}`);
    figures.push(...(await parts[name](ours)));
}
await stopServers();
const medians = figures.map((figure) => [figure.name, quantile(figure.rounds, 0.5)]);
if (options.json) writeFileSync(options.json, JSON.stringify(medians));
process.exit(report(figures) ? 0 : 1);
