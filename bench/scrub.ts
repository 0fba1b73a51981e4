import { readFileSync } from "node:fs";
import { parseArgs } from "node:util";

// Measures what one pass of scrubbing costs: its duration, and the CPU time of all threads and of the processes that read
// the stores. The share is that of one core, at the default pause between passes. Needs Linux and `npm run build`.
//
//     npx tsx bench/scrub.ts [--keys 200000]

const EVERY_SECONDS = 3_600;
const VALUE = "x".repeat(256);
const BATCH = 2_000;
/** The unit of the times in /proc. */
const TICKS_PER_SECOND = 100;

const { values } = parseArgs({ options: { keys: { type: "string", default: "200000" } } });
const built = new URL("../dist/index.js", import.meta.url).href;
const { Supervisor, durableKeyValueMap } = (await import(built)) as typeof import("../src/index.ts");

/** The user and system time of this process, and of its children that have ended. */
function cpuSeconds(): number {
  const fields = readFileSync("/proc/self/stat", "utf8").split(") ")[1]?.split(" ") ?? [];
  return fields.slice(11, 15).reduce((sum, ticks) => sum + Number(ticks), 0) / TICKS_PER_SECOND;
}

for (const [name, machine] of Object.entries({ map: undefined, "durable map": durableKeyValueMap })) {
  const supervisor = await Supervisor.start({ machine, snapshotEvery: 0 });
  try {
    const session = supervisor.session();
    const put = (key: number) => session.propose({ op: "put", key: `k${key}`, value: VALUE }, { timeoutMs: 60_000 });
    for (let first = 0; first < Number(values.keys); first += BATCH) {
      await Promise.all(Array.from({ length: BATCH }, (_, at) => put(first + at)));
    }
    await Promise.all(supervisor.peers.map((peer) => peer.snapshot()));
    const [began, cpuBefore] = [performance.now(), cpuSeconds()];
    const { findings } = await supervisor.scrub();
    const [seconds, cpu] = [(performance.now() - began) / 1_000, cpuSeconds() - cpuBefore];
    const failed = findings.find(({ outcome }) => outcome !== "sound");
    if (failed !== undefined) throw failed.error;
    const percent = (100 * cpu) / (EVERY_SECONDS + seconds);
    console.log(`${name}: ${seconds.toFixed(1)} s, ${cpu.toFixed(1)} s of CPU, ${percent.toFixed(2)} % of a core`);
  } finally {
    await supervisor.stop();
  }
}
