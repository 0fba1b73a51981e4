// `npm run bench`: runs benchmarks of `flotilla bench`, or another script in `bench`.
import { readdirSync } from "node:fs";
import { join, parse } from "node:path";
import { fileURLToPath } from "node:url";
import { importBuilt, PACKAGE } from "../bench/helpers/measured.mjs";
import { ROOT } from "./builds/inputs.mjs";
import { launch, launchFlotilla } from "./launch.mjs";

const DEFAULT = ["throughput", "--quick"];

const { BENCHES } = await importBuilt("tools/bench/benches");
const isShipped = (name) => name === "machine" || BENCHES.some((bench) => bench.name === name);
const scripts = readdirSync(join(ROOT, "bench"))
  .map((file) => parse(file))
  .filter(({ name, ext }) => [".ts", ".mjs"].includes(ext) && !isShipped(name));

const HELP = `npm run bench -- [name] [options]

Without a name it runs: ${DEFAULT.join(" ")}
The benchmarks of flotilla bench: ${BENCHES.map(({ name }) => name).join(", ")}
The other scripts: ${scripts.map(({ name }) => name).join(", ")}

bench/README.md describes them. For the options of one, run: npm run bench -- throughput --help`;

function runScript({ base, ext }, args) {
  const path = join(ROOT, "bench", base);
  if (ext === ".mjs") return launch(path, args);
  // tsx starts a new process, which chooses its build again.
  return launch(fileURLToPath(import.meta.resolve("tsx/cli")), [
    path,
    ...args,
    ...(PACKAGE === ROOT ? ["--dist"] : []),
  ]);
}

function runShipped(args) {
  const hasChosen = args.some((arg) => isShipped(arg) || /^--(from|machine|commands)\b/.test(arg));
  return launchFlotilla(PACKAGE, ["bench", ...(hasChosen ? [] : DEFAULT), ...args]);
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
