import { program } from "commander";
import { importBuilt } from "./helpers/measured.mjs";

const [rounds, durationMs] = program
  .name("node bench/watches.mjs")
  .description(
    "Measures which share of their rate commands keep beside 1,000 watches of different keys, in interleaved " +
      "rounds. The commands change the watched keys in turn.",
  )
  .argument("[rounds]", "the number of rounds", Number, 7)
  .argument("[milliseconds]", "the duration of a measurement", Number, 1_000)
  .parse().processedArgs;

const { Supervisor } = await importBuilt("index");
const { KvClient } = await importBuilt("kv");

const WATCHES = 1_000;
const supervisor = await Supervisor.start({ peers: 3 });
const kv = new KvClient(supervisor);
let count = 0;

async function commandsPerSecond(outstanding) {
  const [began, before] = [performance.now(), count];
  const load = async () => {
    while (performance.now() < began + durationMs) await kv.put(`key ${count % WATCHES}`, count++);
  };
  await Promise.all(Array.from({ length: outstanding }, load));
  return (1_000 * (count - before)) / (performance.now() - began);
}

async function besideWatches(measure) {
  const ending = new AbortController();
  const { signal } = ending;
  const watches = Array.from({ length: WATCHES }, (_, at) =>
    supervisor.watch({ op: "get", key: `key ${at}` }, { signal }),
  );
  await Promise.all(watches.map((watch) => watch.next()));
  let answers = 0;
  const readers = watches.map(async (watch) => {
    for await (const _ of watch) answers++;
  });
  const rate = await measure();
  ending.abort();
  await Promise.all(readers);
  return { rate, answers };
}

const median = (values) => values.toSorted((one, other) => one - other)[values.length >> 1];

for (const outstanding of [1, 64]) {
  const measure = () => commandsPerSecond(outstanding);
  await besideWatches(measure); // Warms up.
  const results = [];
  for (let round = 0; round < rounds; round++)
    results.push({ alone: await measure(), ...(await besideWatches(measure)) });
  const ratios = results.map(({ alone, rate }) => rate / alone);
  const [alone, rate, answers] = ["alone", "rate", "answers"].map((name) => median(results.map((one) => one[name])));
  console.log(
    `${outstanding} outstanding: ${alone.toFixed(0)} commands a second alone, ${rate.toFixed(0)} beside the watches, ` +
      `which yield ${((1_000 * answers) / durationMs).toFixed(0)} answers a second. Ratio ${median(ratios).toFixed(2)} ` +
      `(${Math.min(...ratios).toFixed(2)} to ${Math.max(...ratios).toFixed(2)})`,
  );
}
await supervisor.stop();
