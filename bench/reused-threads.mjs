import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { program } from "commander";
import { checkDist } from "./helpers/checkouts.mjs";

program
  .name("node bench/reused-threads.mjs")
  .description(
    "Measures the CPU time of a start, ten commands and a stop, with reuseThreads and without. Each process runs 15 " +
      "clusters, and reports the mean from the sixth on. It includes all threads and finished child processes, and " +
      "needs Linux. The two kinds of process alternate.",
  )
  .argument("[rounds]", "the number of rounds", Number, 3)
  .argument("[folder]", "the built package that runs without the option (default: this one)");

const ROOT = fileURLToPath(new URL("..", import.meta.url));
const [WARM_UP, MEASURED] = [5, 10];

const MACHINE = `export default class Counter {
  count = 0;
  apply() { return ++this.count; }
  query() { return this.count; }
  snapshot() { return Buffer.from(String(this.count)); }
  restore(bytes) { this.count = Number(Buffer.from(bytes).toString()); }
}`;
const MODULES = {
  "machine.mjs": MACHINE,
  "machine.mts": MACHINE.replace("count = 0", "count: number = 0"),
  "classes.mjs": "export default { Counter: class Counter { count = 0; add() { return ++this.count; } } };",
};

/** Each case starts a cluster, and returns it with a command and a count of those that were applied. */
const CASES = {
  async "built-in map"(load, options) {
    const cluster = await (await load("./testing")).spawnCluster(options);
    const kv = new (await load("./kv")).KvClient(cluster);
    return [cluster, () => kv.append("log", "a"), async () => (await kv.get("log")).value.length];
  },
  "machine in JavaScript": (load, options, folder) => withMachine(load, options, join(folder, "machine.mjs")),
  "machine in TypeScript": (load, options, folder) => withMachine(load, options, join(folder, "machine.mts")),
  async "open, with a module"(load, options, folder) {
    const app = await (await load(".")).open(pathToFileURL(join(folder, "classes.mjs")), options);
    let count;
    return [app, async () => (count = await app.Counter.get("a").add()), () => count];
  },
};

async function withMachine(load, options, path) {
  const cluster = await (await load("./testing")).spawnCluster({ ...options, machine: pathToFileURL(path) });
  return [cluster, () => cluster.propose("add"), () => cluster.query("count")];
}

function cpuMs() {
  const { user, system } = process.cpuUsage();
  const [childUser, childSystem] = readFileSync("/proc/self/stat", "utf8").split(") ")[1].split(" ").slice(13, 15);
  return (user + system) / 1_000 + (Number(childUser) + Number(childSystem)) * 10;
}

async function measure({ name, root, options, folder }) {
  const { exports } = JSON.parse(readFileSync(join(root, "package.json"), "utf8"));
  const load = (entry) => import(pathToFileURL(join(root, exports[entry].default ?? exports[entry])));
  let began;
  for (let round = 0; round < WARM_UP + MEASURED; round++) {
    if (round === WARM_UP) began = cpuMs();
    const [cluster, command, count] = await CASES[name](load, options, folder);
    for (let i = 0; i < 10; i++) await command();
    assert.equal(await count(), 10);
    await cluster.stop();
  }
  return (cpuMs() - began) / MEASURED;
}

function compare(rounds, root, baseline) {
  // Inside the repository, where tsx is installed.
  const folder = mkdtempSync(join(ROOT, ".bench-"));
  const inProcess = (task) =>
    Number(execFileSync(process.execPath, [fileURLToPath(import.meta.url), JSON.stringify({ ...task, folder })]));
  try {
    for (const [file, text] of Object.entries(MODULES)) writeFileSync(join(folder, file), text);
    for (let round = 1; round <= rounds; round++) {
      for (const name of Object.keys(CASES)) {
        const fresh = inProcess({ name, root: baseline, options: {} });
        const reused = inProcess({ name, root, options: { reuseThreads: true } });
        const times = `${fresh.toFixed(0)} ms on new threads, ${reused.toFixed(0)} ms on reused ones`;
        console.log(`round ${round}, ${name}: ${times}, a ratio of ${(reused / fresh).toFixed(2)}`);
      }
    }
  } finally {
    rmSync(folder, { recursive: true });
  }
}

if (process.argv[2]?.startsWith("{")) console.log(await measure(JSON.parse(process.argv[2])));
else {
  const { PACKAGE } = await import("./helpers/measured.mjs");
  const [rounds, baseline = PACKAGE] = program.parse().processedArgs;
  await checkDist(baseline);
  compare(rounds, PACKAGE, resolve(baseline));
}
