#!/usr/bin/env node
// The command `flotilla`. npx links only a file that exists, and a fresh clone has no `dist`.
import { existsSync } from "node:fs";

// The package has no other script, so it never builds.
const builder = new URL("./builds/on-demand.mjs", import.meta.url);
if (existsSync(builder)) await import(builder.href);
await import("../dist/cli/main.js");
