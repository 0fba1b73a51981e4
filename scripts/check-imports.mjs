// Checks the imports in `src`, below the working directory: against the layers of scripts/layers.mjs, against the
// interface that each component declares, and for cycles.
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { posix, sep } from "node:path";
import { COMMON, componentOf, LAYERS, SELF_CONTAINED, TOOLS } from "./layers.mjs";

/** The relative specifiers of static imports, re-exports, and `import()` as a call or a type. */
const IMPORT = /\b(?:from|import)\s*\(?\s*"(\.\.?\/[^"]+)"/g;

/** The most specific part that contains a path below `src`. */
function partOf(path) {
  if (Object.hasOwn(LAYERS, path)) return path;
  return path.includes("/") ? partOf(posix.dirname(path)) : undefined;
}

function mayImport(part, target) {
  const allowed = [part, ...LAYERS[part], ...(SELF_CONTAINED.includes(part) ? [] : COMMON)];
  return target !== undefined && (allowed.includes(target) || allowed.includes(`${componentOf(target)}/*`));
}

function importsOf(file) {
  return [...readFileSync(`src/${file}`, "utf8").matchAll(IMPORT)]
    .map(([, specifier]) => posix.join(posix.dirname(file), specifier))
    .filter((target) => target.endsWith(".ts"));
}

function violationsIn(file) {
  const part = partOf(file);
  if (part === undefined) return [`src/${file} belongs to no layer`];
  return imports
    .get(file)
    .filter((target) => !mayImport(part, partOf(target)))
    .map((target) => `src/${file} imports ${posix.join("src", target)}, which ${part} may not import`);
}

/** The files that a component lets other components import, as paths below `src`. */
function interfaceOf(folder) {
  const file = `src/${folder}/interface.json`;
  const { modules = [], forTools = [] } = existsSync(file) ? JSON.parse(readFileSync(file, "utf8")) : {};
  const inFolder = (name) => `${folder}/${name}`;
  return { modules: modules.map(inFolder), forTools: forTools.map(inFolder) };
}

/** A file's imports from components that have an interface. The package's entry points, directly in `src`, need none. */
function foreignImportsOf(file) {
  if (!file.includes("/")) return [];
  return imports
    .get(file)
    .filter((target) => target.includes("/") && ![componentOf(file), ...COMMON].includes(componentOf(target)));
}

function undeclaredIn(file) {
  return foreignImportsOf(file).flatMap((target) => {
    const { modules, forTools } = interfaceOf(componentOf(target));
    if (modules.includes(target) || (TOOLS.includes(componentOf(file)) && forTools.includes(target))) return [];
    return [`src/${file} imports src/${target}, which src/${componentOf(target)}/interface.json does not offer to it`];
  });
}

function unusedDeclarations() {
  const used = new Set(files.flatMap(foreignImportsOf));
  return [...new Set(files.map(componentOf))]
    .flatMap((folder) => Object.values(interfaceOf(folder)).flat())
    .filter((target) => !used.has(target))
    .map(
      (target) => `src/${componentOf(target)}/interface.json declares src/${target}, which no other component imports`,
    );
}

const visited = new Set();

/** A depth-first search. `path` lists the files through which it has reached this one. */
function cyclesFrom(file, path) {
  if (path.includes(file)) return [`import cycle: ${[...path.slice(path.indexOf(file)), file].join(" -> ")}`];
  if (visited.has(file)) return [];
  visited.add(file);
  return (imports.get(file) ?? []).flatMap((target) => cyclesFrom(target, [...path, file]));
}

const files = readdirSync("src", { recursive: true })
  .filter((name) => name.endsWith(".ts"))
  .map((name) => name.replaceAll(sep, "/"));
const imports = new Map(files.map((file) => [file, importsOf(file)]));
const violations = [
  ...files.flatMap((file) => [...violationsIn(file), ...undeclaredIn(file), ...cyclesFrom(file, [])]),
  ...unusedDeclarations(),
];
if (violations.length > 0) {
  console.error(`${violations.join("\n")}\nSee scripts/layers.mjs.`);
  process.exitCode = 1;
}
