// `npm run bench`: runs benchmarks of `flotilla bench`, or another script in `bench`.
import { readdirSync } from "node:fs";
import { join, parse } from "node:path";
import { pathToFileURL } from "node:url";
import { importBuilt } from "../bench/helpers/measured.mjs";
import { ROOT } from "./builds/inputs.mjs";

const DEFAULT = ["throughput", "--quick"];

const { BENCHES } = await importBuilt("tools/bench/benches");
const isShipped = (name) => name === "machine" || BENCHES.some((bench) => bench.name === name);
const scripts = readdirSync(join(ROOT, "bench"))
  .map((file) => parse(file))
  .filter(({ name, ext }) => ext === ".ts" && !isShipped(name));

const HELP = `npm run bench -- [name] [options]

Without a name it runs: ${DEFAULT.join(" ")}
The benchmarks of flotilla bench: ${BENCHES.map(({ name }) => name).join(", ")}
The other scripts: ${scripts.map(({ name }) => name).join(", ")}

bench/README.md describes them. For the options of one, run: npm run bench -- throughput --help`;

// Both run in this process, so that signals, streams and the exit code need no forwarding.
function runScript({ base }, args) {
  process.argv = [process.execPath, join(ROOT, "bench", base), ...args];
  return import(pathToFileURL(process.argv[1]));
}

function runShipped(args) {
  const hasChosen = args.some((arg) => isShipped(arg) || /^--(from|machine|commands)\b/.test(arg));
  process.argv = [process.execPath, "flotilla", "bench", ...(hasChosen ? [] : DEFAULT), ...args];
  return importBuilt("cli/main");
}

const args = process.argv.slice(2);
// `bench/failover.ts`, as a shell completes it, means `failover`.
const name = /^[^-]/.test(args[0] ?? "") ? parse(args.shift()).name : undefined;
const script = scripts.find((one) => one.name === name);

if (script !== undefined) await runScript(script, args);
else if (isShipped(name)) await runShipped([name, ...args]);
else if (name !== undefined) {
  console.error(`There is no benchmark "${name}".\n\n${HELP}`);
  process.exitCode = 2;
} else if (args[0] === "--help" || args[0] === "-h") console.log(HELP);
else await runShipped(args);
