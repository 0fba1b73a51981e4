// Checks the imports in `src`, below the working directory, against scripts/layers.mjs.
import { readdirSync, readFileSync } from "node:fs";
import { posix, sep } from "node:path";
import { COMMON, LAYERS, SELF_CONTAINED } from "./layers.mjs";

/** The relative specifiers of static imports, re-exports, and `import()` as a call or a type. */
const IMPORT = /\b(?:from|import)\s*\(?\s*"(\.\.?\/[^"]+)"/g;

/** The most specific part that contains a path below `src`. */
function partOf(path) {
  if (Object.hasOwn(LAYERS, path)) return path;
  return path.includes("/") ? partOf(posix.dirname(path)) : undefined;
}

function mayImport(part, target) {
  const allowed = [part, ...LAYERS[part], ...(SELF_CONTAINED.includes(part) ? [] : COMMON)];
  return allowed.includes(target) || allowed.includes(`${target?.split("/")[0]}/*`);
}

function violationsIn(file) {
  const part = partOf(file);
  if (part === undefined) return [`src/${file} belongs to no layer`];
  return [...readFileSync(`src/${file}`, "utf8").matchAll(IMPORT)]
    .map(([, specifier]) => posix.join(posix.dirname(file), specifier))
    .filter((target) => target.endsWith(".ts") && !mayImport(part, partOf(target)))
    .map((target) => `src/${file} imports ${posix.join("src", target)}, which ${part} may not import`);
}

const violations = readdirSync("src", { recursive: true })
  .filter((name) => name.endsWith(".ts"))
  .flatMap((name) => violationsIn(name.replaceAll(sep, "/")));
if (violations.length > 0) {
  console.error(`${violations.join("\n")}\nSee scripts/layers.mjs.`);
  process.exitCode = 1;
}
