import { existsSync } from "node:fs";
import js from "@eslint/js";
import typescript from "typescript-eslint";

// These tests have large libraries of their own. The rules that need types apply once those are installed.
const packages = ["tests/pouchdb/libraries", "tests/redis-clients/applications", "tests/yjs/tiptap"];
const uninstalled = packages.filter((folder) => !existsSync(`${folder}/node_modules`));

export default [
    js.configs.recommended,
    ...typescript.configs.strictTypeChecked,
    {
        languageOptions: { parserOptions: { projectService: true } },
        rules: {
            // tsc finds undefined names, in the shop's JavaScript too.
            "no-undef": "off",
            "@typescript-eslint/no-confusing-void-expression": ["error", { ignoreArrowShorthand: true }],
            "@typescript-eslint/restrict-template-expressions": ["error", { allowNumber: true }],
        },
    },
    ...uninstalled.map((folder) => ({ files: [`${folder}/*.ts`], ...typescript.configs.disableTypeChecked })),
];
