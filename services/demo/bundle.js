// Writes vendor/: a minified bundle for each file of libraries/, and the licence of each package in them.
// The same lock file gives the same bytes.

import { readFileSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { build } from "esbuild";
import lock from "./package-lock.json" with { type: "json" };

process.chdir(import.meta.dirname);
rmSync("vendor", { recursive: true, force: true });
const { metafile } = await build({
    entryPoints: ["libraries/*.js"],
    entryNames: "[name].min",
    outdir: "vendor",
    bundle: true,
    minify: true,
    format: "esm",
    target: "es2022",
    banner: { js: "// Third-party code, bundled by services/demo/bundle.js. LICENSES.txt has its licences." },
    metafile: true,
});

const bundled = Object.keys(metafile.inputs);
const notices = Object.entries(lock.packages).flatMap(([folder, entry]) => {
    if (!bundled.some((path) => path.startsWith(`${folder}/`))) return [];
    const file = readdirSync(folder).find((name) => /^licen[cs]e(\.md|\.txt)?$/i.test(name));
    if (!file || !("version" in entry)) throw new Error(`${folder} lacks a licence file or a version`);
    const text = readFileSync(`${folder}/${file}`, "utf8").trimEnd();
    return `## ${folder.replace(/.*node_modules\//, "")} ${entry.version}\n\n${text}\n`;
});
writeFileSync("vendor/LICENSES.txt", notices.join("\n"));
