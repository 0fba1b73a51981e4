// Removes from the compiler's output what users neither run nor see: comments in JavaScript, modules that had only
// types, and declarations that no entry point reaches. Names and lines stay, so stack traces remain readable.
import { readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { dirname, resolve } from "node:path";
import { parse } from "acorn";

const [dist = "dist"] = process.argv.slice(2);
const { exports } = JSON.parse(readFileSync(new URL("../package.json", import.meta.url), "utf8"));
const paths = readdirSync(dist, { recursive: true }).map((name) => resolve(dist, name));
const modules = paths.filter((path) => path.endsWith(".js"));
const declarations = paths.filter((path) => path.endsWith(".d.ts"));

/** The compiler's `removeComments` would also remove the doc comments of declarations, and the hints for bundlers. */
function withoutComments(code) {
  const comments = [];
  parse(code, { ecmaVersion: "latest", sourceType: "module", onComment: comments });
  let kept = "";
  let from = 0;
  for (const { start, end, value } of comments) {
    if (code.startsWith("#!", start) || value.trim() === "@vite-ignore") continue;
    kept += code.slice(from, start);
    // A comment on lines of its own takes these lines with it.
    const lineStart = kept.lastIndexOf("\n") + 1;
    const isAlone = kept.slice(lineStart).trim() === "" && code[end] === "\n";
    if (isAlone) kept = kept.slice(0, lineStart);
    from = isAlone ? end + 1 : end;
  }
  return kept + code.slice(from);
}

/** The files of the package that a file imports, with the given extension. */
function importsOf(file, extension) {
  const specifiers = readFileSync(file, "utf8").matchAll(/\b(?:from |import |import\()["'](\.[^"']*)\.[jt]s["']/g);
  return [...specifiers].map(([, path]) => resolve(dirname(file), path + extension));
}

/** The ranges of the texts in template literals, in which indentation is data. */
function templatesOf(code) {
  const tokens = [];
  parse(code, { ecmaVersion: "latest", sourceType: "module", onToken: tokens });
  return tokens.filter(({ type }) => type.label === "template" || type.label === "invalidTemplate");
}

/** Indents with tabs, as the bundles are. The compiler's four spaces would add 180 kB. */
function withTabs(code, kept = []) {
  return code.replace(/^(?: {4})+/gm, (indent, at) =>
    kept.some(({ start, end }) => start <= at && at < end) ? indent : "\t".repeat(indent.length / 4),
  );
}

for (const file of modules) {
  const code = withoutComments(readFileSync(file, "utf8"));
  writeFileSync(file, withTabs(code, templatesOf(code)));
}

const imported = new Set(modules.flatMap((file) => importsOf(file, ".js")));
for (const file of modules) {
  if (!imported.has(file) && readFileSync(file, "utf8").trim() === "export {};") rmSync(file);
}

// The tests' build has no declarations.
const entryPoints = declarations.length === 0 ? [] : Object.values(exports);
const reached = new Set(entryPoints.flatMap(({ types }) => (types ? resolve(dist, "..", types) : [])));
// The iteration includes what is added during it. An example in a doc comment may import a file that does not exist.
for (const file of reached) {
  for (const next of importsOf(file, ".d.ts")) if (declarations.includes(next)) reached.add(next);
}
for (const file of declarations) {
  if (!reached.has(file)) rmSync(file);
  else writeFileSync(file, withTabs(readFileSync(file, "utf8")));
}
