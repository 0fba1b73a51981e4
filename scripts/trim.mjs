// Removes from the compiler's output what users neither run nor see: comments in JavaScript, modules that had only
// types, and declarations that no entry point reaches. Names and layout stay, so stack traces remain readable.
import { readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { dirname, resolve } from "node:path";
import { parse, tokTypes } from "acorn";
import { trimDeclarations } from "./trim-declarations.mjs";

const TEMPLATE_TEXT = [tokTypes.template, tokTypes.invalidTemplate];

const [dist = "dist"] = process.argv.slice(2);
const { exports } = JSON.parse(readFileSync(new URL("../package.json", import.meta.url), "utf8"));
const paths = readdirSync(dist, { recursive: true }).map((name) => resolve(dist, name));
const modules = paths.filter((path) => path.endsWith(".js"));

/**
 * Removes the comments, and indents with tabs as the bundles do, which saves over 100 kB. The compiler's
 * `removeComments` would also remove the doc comments of declarations, and the hints for bundlers.
 */
function trimmed(code) {
  const [comments, texts] = [[], []];
  const onToken = (token) => TEMPLATE_TEXT.includes(token.type) && texts.push(token);
  parse(code, { ecmaVersion: "latest", sourceType: "module", onComment: comments, onToken });
  // The text of template literals stays as it is.
  const isIndent = (at) => code[at - 1] === "\n" && !texts.some(({ start, end }) => start <= at && at < end);
  const withTabs = (from, to) =>
    code
      .slice(from, to)
      .replace(/^(?: {4})+/gm, (spaces, at) => (isIndent(from + at) ? "\t".repeat(spaces.length / 4) : spaces));
  let kept = "";
  let from = 0;
  for (const { start, end, value } of comments) {
    if (code.startsWith("#!", start) || value.trim() === "@vite-ignore") continue;
    kept += withTabs(from, start);
    // A comment on lines of its own takes these lines with it.
    const lineStart = kept.lastIndexOf("\n") + 1;
    const isAlone = kept.slice(lineStart).trim() === "" && code[end] === "\n";
    if (isAlone) kept = kept.slice(0, lineStart);
    from = isAlone ? end + 1 : end;
  }
  return kept + withTabs(from, code.length);
}

/** The files of the package that a file imports. */
function importsOf(file) {
  const specifiers = readFileSync(file, "utf8").matchAll(/\b(?:from |import |import\()["'](\.[^"']*)\.[jt]s["']/g);
  return [...specifiers].map(([, path]) => resolve(dirname(file), `${path}.js`));
}

for (const file of modules) writeFileSync(file, trimmed(readFileSync(file, "utf8")));

const imported = new Set(modules.flatMap(importsOf));
for (const file of modules) {
  if (!imported.has(file) && readFileSync(file, "utf8").trim() === "export {};") rmSync(file);
}

trimDeclarations(
  dist,
  Object.values(exports).flatMap(({ types }) => (types ? resolve(dist, "..", types) : [])),
);
