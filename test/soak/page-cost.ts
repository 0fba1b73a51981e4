import { spawn } from "node:child_process";
import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { Supervisor } from "../../src/actors/app/supervisor.ts";
import { median } from "../../src/base/quantiles.ts";
import { openLoop } from "../../src/tools/bench/harness/loops.ts";
import { openPage } from "../../src/tools/page/index.ts";

// Measures what one viewer of the page costs a busy cluster: node test/soak/page-cost.ts [commands a second] [rounds]
// The same load runs alternately with and without a viewer, and the CPU time of the whole process is compared.

const [rate = 5_000, rounds = 30] = process.argv.slice(2).map(Number);
const ROUND_SECONDS = 3;

const supervisor = await Supervisor.start({ peers: 3 });
const page = await openPage(supervisor);
const value = "x".repeat(256);
let done = 0;

/** Sends the commands of a round at an even pace, and waits for all. @returns the CPU time of the round, as a part of one core. */
async function round(): Promise<number> {
  const put = (at: number) => supervisor.propose({ op: "put", key: `k${at % 1_000}`, value });
  const { span, latencies, failure } = await openLoop(supervisor, put, { rate, warmUp: 0, seconds: ROUND_SECONDS });
  if (failure !== undefined) throw new Error(failure);
  done += latencies.count;
  return span.cpuSeconds / span.seconds;
}

/** Reads the page's stream in a process of its own, as a browser does. */
async function look(): Promise<() => void> {
  const reader = `const { body } = await fetch("${page.url}live"); process.stdout.write("on"); for await (const _ of body);`;
  const viewer = spawn(process.execPath, ["--input-type=module", "-e", reader], {
    stdio: ["ignore", "pipe", "inherit"],
  });
  await once(viewer.stdout, "data");
  return () => viewer.kill();
}

const percent = (part: number) => `${(part * 100).toFixed(1)} %`;
try {
  await round();
  const [alone, watched]: [number[], number[]] = [[], []];
  for (let at = 0; at < rounds; at++) {
    alone.push(await round());
    const end = await look();
    watched.push(await round());
    end();
    // The feed notices within a frame that nobody looks any more.
    await sleep(500);
  }
  const costs = watched.map((part, at) => part - (alone[at] ?? 0));
  console.log(
    `${rate} commands a second, ${done} in all, ${rounds} rounds of ${ROUND_SECONDS} s; medians, of one core:`,
  );
  console.log(
    `alone ${percent(median(alone))}, with a viewer ${percent(median(watched))}, difference ${percent(median(costs))}`,
  );
} finally {
  await supervisor.stop();
}
