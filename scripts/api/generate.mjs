// Generates docs/api from the doc comments. Fails if an export has no doc comment, a link is broken, or a
// signature shows a type that only serves the compiler. With --check it writes nothing, and also fails if the committed
// pages are stale.
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";
import { layOut } from "./layout.mjs";
import { writePages } from "./markdown.mjs";
import { readApi } from "./read.mjs";

const ROOT = fileURLToPath(new URL("../..", import.meta.url));
const FOLDER = join(ROOT, "docs/api");
const { values: args } = parseArgs({ options: { check: { type: "boolean" } } });
const manifest = JSON.parse(readFileSync(join(ROOT, "package.json"), "utf8"));

/** The source file of each entry point, and the name under which users import it. */
const entryPoints = Object.entries(manifest.exports)
  .filter(([, target]) => target.types !== undefined)
  .map(([subpath, target]) => ({
    name: subpath.replace(".", manifest.name),
    file: join(ROOT, target.default.replace(/^\.\/dist\/(.*)\.js$/, "src/$1.ts")).replaceAll("\\", "/"),
  }));

const { exports, nodesOf, isValid } = await readApi(entryPoints);
const pages = writePages(layOut(exports), nodesOf);
if (!isValid) process.exitCode = 1;

if (!args.check) {
  rmSync(FOLDER, { recursive: true, force: true });
  mkdirSync(FOLDER);
  for (const [name, text] of pages) writeFileSync(join(FOLDER, name), text);
}
for (const name of new Set([...pages.keys(), ...readdirSync(FOLDER)])) {
  const file = join(FOLDER, name);
  if (existsSync(file) && readFileSync(file, "utf8").replaceAll("\r\n", "\n") === pages.get(name)) continue;
  console.error(`docs/api/${name} is stale: run \`npm run docs\``);
  process.exitCode = 1;
}
