// Measures the branch coverage of the code that keeps data, at the last commit.
//
//   node scripts/coverage.mjs run <new folder> [arguments of vitest]
//   node scripts/coverage.mjs report <that folder>     also while the tests run
//
// V8's own coverage is written when a thread ends in order, and the tests terminate threads and kill processes. So the
// tests run in an instrumented clone, in which a branch sets its byte in a file the first time that it is taken.
import { execFileSync, spawnSync } from "node:child_process";
import { cpSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join, relative, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { parseAst } from "rolldown/parseAst";

const ROOT = fileURLToPath(new URL("..", import.meta.url));
const MEASURED = [
  "raft",
  "storage",
  "cluster/replica",
  "services/hosts",
  "cluster/archive",
  "services/object/store",
  "services/object/upgrade/store",
  "services/object/executor",
  "services/object/runner",
];
const PROBES = "src/base/probes.ts";

const [command, folder, ...vitestArguments] = process.argv.slice(2);
if (folder === undefined || !["run", "report"].includes(command)) {
  console.error("Usage: coverage.mjs run <new folder> [arguments of vitest]\n       coverage.mjs report <folder>");
  process.exit(2);
}
const clone = resolve(folder, "clone");
const branchesFile = resolve(folder, "branches.json");
const hitsFile = resolve(folder, "hits");

/** The module that instrumented code calls. It takes its functions before a test can mock them. */
const probes = `// @ts-nocheck
const { closeSync, openSync, readFileSync, writeSync } = process.getBuiltinModule("node:fs");
const FILE = ${JSON.stringify(hitsFile)};
let hits = [];
// Some tests take away permissions or file descriptors. A later hit then records the branch.
try { hits = readFileSync(FILE); } catch {}
export function $hit(id) {
  if (hits[id] === 1) return;
  try {
    const file = openSync(FILE, "r+");
    try { writeSync(file, "\\x01", id); } finally { closeSync(file); }
    hits[id] = 1;
  } catch {}
}
export function $hitIf(id, value) {
  if (value) $hit(id);
  return value;
}
`;

/** The text around a branch that records it. */
const WRAPPERS = {
  statement: (id) => [`{$hit(${id});`, "}"],
  expression: (id) => [`($hit(${id}),`, ")"],
  truthy: (id) => [`$hitIf(${id},`, ")"],
  noElse: (id) => ["", ` else $hit(${id});`],
};

/** The branches of a node: the kind of each, the child to wrap, and its wrapper. */
function branchesOf(node) {
  switch (node.type) {
    case "IfStatement":
      return [
        node.alternate ? ["else", node.alternate, "statement"] : ["no else", node.consequent, "noElse"],
        ["then", node.consequent, "statement"],
      ];
    case "ConditionalExpression":
      return [node.consequent, node.alternate].map((arm) => ["arm", arm, "expression"]);
    case "LogicalExpression":
      if (node.operator !== "||") return [[node.operator, node.right, "expression"]];
      // A guard that lists several causes is covered only when each of them has been the cause.
      return [node.left, node.right].filter((side) => side.operator !== "||").map((side) => ["||", side, "truthy"]);
    case "SwitchCase":
      return node.consequent.slice(0, 1).map(({ start }) => ["case", { start, end: start }, "statement"]);
    case "CatchClause":
      return [["catch", node.body, "statement"]];
    case "ArrowFunctionExpression":
    case "FunctionDeclaration":
    case "FunctionExpression": {
      if (node.expression) return [["function", node.body, "expression"]];
      const start = node.body.start + 1;
      return [["function", { start, end: start }, "statement"]];
    }
    default:
      return [];
  }
}

/** Rewrites a file of the clone, and appends its branches to `branches`. */
function instrument(file, branches) {
  const source = readFileSync(join(clone, file), "utf8");
  const before = new Map();
  const after = new Map();
  // Parents come first, so their wrappers are outside those of their children.
  const visit = (node) => {
    for (const [kind, { start, end }, wrapper] of branchesOf(node)) {
      const [open, close] = WRAPPERS[wrapper](branches.length);
      const line = source.slice(0, start).split("\n").length;
      branches.push({
        file,
        line,
        kind,
        text: source
          .slice(start, start + 120)
          .trim()
          .split("\n")[0],
      });
      before.set(start, (before.get(start) ?? "") + open + (start === end ? close : ""));
      if (start < end) after.set(end, close + (after.get(end) ?? ""));
    }
    for (const child of Object.values(node).flat()) if (child?.type !== undefined) visit(child);
  };
  visit(parseAst(source, { lang: "ts" }));
  const text = source.split("").map((unit, at) => (after.get(at) ?? "") + (before.get(at) ?? "") + unit);
  // Local constants, since vitest calls a getter at each use of an import.
  const imports = `import * as $probes from "${relative(dirname(file), PROBES)}"; const { $hit, $hitIf } = $probes;`;
  writeFileSync(join(clone, file), `// @ts-nocheck\n${imports}\n${text.join("")}`);
}

function run() {
  execFileSync("git", ["clone", "--quiet", ROOT, clone]);
  cpSync(join(ROOT, "node_modules"), join(clone, "node_modules"), { recursive: true, verbatimSymlinks: true });
  const branches = [];
  for (const measured of MEASURED) {
    const names = readdirSync(join(clone, "src", measured), { recursive: true }).filter((name) => name.endsWith(".ts"));
    for (const name of names.sort()) instrument(`src/${measured}/${name}`, branches);
  }
  writeFileSync(join(clone, PROBES), probes);
  writeFileSync(branchesFile, JSON.stringify(branches));
  writeFileSync(hitsFile, new Uint8Array(branches.length));
  const { status } = spawnSync("node_modules/.bin/vitest", ["run", ...vitestArguments], {
    cwd: clone,
    stdio: "inherit",
  });
  process.exitCode = status ?? 1;
}

function report() {
  const hits = readFileSync(hitsFile);
  const branches = JSON.parse(readFileSync(branchesFile, "utf8")).map((branch, id) => ({ ...branch, hit: hits[id] }));
  for (const measured of MEASURED) {
    const all = branches.filter(({ file }) => file.startsWith(`src/${measured}/`));
    const missed = all.filter(({ hit }) => !hit);
    console.log(`${measured}: ${all.length - missed.length} of ${all.length} branches reached`);
    for (const { file, line, kind, text } of missed) console.log(`  ${file}:${line} (${kind}) ${text}`);
  }
}

if (command === "run") run();
report();
