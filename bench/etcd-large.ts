import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";
import { temporaryFolder } from "../src/cli/bench/folder.ts";
import { describeMachine, machineLine } from "../src/cli/bench/machine.ts";
import { median } from "../src/cli/quantiles.ts";
import { fill, type Row, rowsOf } from "./etcd-large/rows.ts";
import { type Contestant, Server } from "./etcd-large/server.ts";
import { formatNumber } from "./objects/results.ts";

// Measures a large store beside the `etcd` in the PATH, one member each, on Linux. Each row is measured in interleaved rounds.
// The medians go to stdout as a Markdown table, and the figure of each trial to stderr.
//
//     npm run build && npx tsx bench/etcd-large.ts [options]
//
//     --keys 100000           keys of 1 KB in the store; with fewer, all rows shrink in proportion
//     --rows a,b              restart-ends, restart, page, large-range, ranges, puts, watchers, delete; default: all
//     --checkout <folder>     the checkout whose dist is measured; default: this one
//     --before <folder>       an earlier build, as a baseline
//     --rounds 3
//     --limit 60              the seconds after which a trial is abandoned
//     --directory <folder>    where to put the data; default: the temporary folder
//
// The rates of small calls are limited by this client too. bench/etcd.ts measures them with h2load.
// etcd's restart includes a random part of its election timeout, so those rows need more rounds.

/** The figures of one server in one row, or why there are none. */
type Cell = number[] | string;

const { values } = parseArgs({
  options: {
    keys: { type: "string", default: "100000" },
    rows: { type: "string" },
    checkout: { type: "string", default: fileURLToPath(new URL("..", import.meta.url)) },
    before: { type: "string" },
    rounds: { type: "string", default: "3" },
    limit: { type: "string", default: "60" },
    directory: { type: "string" },
  },
});
const [keys, rounds, limitSeconds] = [countOf("keys"), countOf("rounds"), countOf("limit")];
const TOO_SLOW = `over ${limitSeconds} s`;
const rows = selected(rowsOf(keys), values.rows?.split(","));
const rivals: Contestant[] = [{ name: "etcd" }];
if (values.before !== undefined) rivals.push({ name: "before", checkout: values.before });
const contestants = [{ name: "flotilla", checkout: values.checkout }, ...rivals];

await using folder = await temporaryFolder(values.directory);
const machine = machineLine(describeMachine(folder.path));
const servers: Server[] = [];
const unfilled = new Set<Server>();
try {
  for (const contestant of contestants) {
    const server = await Server.create(contestant, folder.path);
    servers.push(server);
    console.error(`filling ${contestant.name}`);
    await server.start();
    await fill(server.client, keys).catch((error: Error) => {
      console.error(error.message);
      unfilled.add(server);
      return server.kill();
    });
  }
  const columns = [...contestants.map(({ name }) => name), ...rivals.map(({ name }) => `flotilla / ${name}`)];
  const lines = [
    [`${keys.toLocaleString("en")} keys of 1 KB`, ...columns],
    ["---", ...columns.map(() => "---:")],
  ];
  for (const row of rows) lines.push([row.label, ...formatted(await measure(row))]);
  console.log(lines.map((cells) => `| ${cells.join(" | ")} |`).join("\n"));
  console.log(`\nRounds: ${rounds}. ${machine}`);
} finally {
  await Promise.all(servers.map((server) => server.kill()));
}

/** @returns a cell for each server. A server that fails skips the row's remaining rounds. */
async function measure(row: Row): Promise<Cell[]> {
  const cells = new Map<Server, Cell>(servers.map((server) => [server, unfilled.has(server) ? "fails to fill" : []]));
  for (let round = 1; round <= rounds; round++) {
    // The order alternates, so that a drift in the machine's speed favours no contestant.
    for (const server of round % 2 === 1 ? servers : servers.toReversed()) {
      const figures = cells.get(server);
      if (!Array.isArray(figures)) continue;
      const outcome = await trial(row, server);
      console.error(`${row.name}, round ${round}, ${server.contestant.name}: ${outcome}`);
      if (typeof outcome === "number") figures.push(outcome);
      else cells.set(server, outcome === TOO_SLOW ? TOO_SLOW : "fails");
    }
  }
  return [...cells.values()];
}

/**
 * @returns the figure, or the reason for a failure. A server that fails is killed, so that it does not slow down the
 * others.
 */
async function trial(row: Row, server: Server): Promise<number | string> {
  try {
    await limited(prepare(row, server)).catch((error: Error) => {
      throw new Error(`in preparation: ${error.message}`);
    });
    return await limited(row.measure(server));
  } catch (error) {
    await server.kill();
    return (error as Error).message;
  }
}

async function prepare(row: Row, server: Server): Promise<void> {
  if (!server.isRunning) await server.start("ends");
  await row.prepare?.(server);
}

function limited<Result>(work: Promise<Result>): Promise<Result> {
  let timer: NodeJS.Timeout;
  const late = new Promise<never>((_, reject) => {
    timer = setTimeout(() => reject(new Error(TOO_SLOW)), limitSeconds * 1_000);
  });
  return Promise.race([work, late]).finally(() => clearTimeout(timer));
}

/** The medians, and the ratios of the first to the others. */
function formatted(cells: readonly Cell[]): string[] {
  const [own = Number.NaN, ...others] = cells.map((cell) => (typeof cell === "string" ? Number.NaN : median(cell)));
  const medians = cells.map((cell) => (typeof cell === "string" ? cell : formatNumber(median(cell))));
  return [...medians, ...others.map((other) => formatNumber(own / other))];
}

function countOf(name: "keys" | "rounds" | "limit"): number {
  const count = Number(values[name]);
  if (Number.isInteger(count) && count > 0) return count;
  throw new Error(`--${name} is "${values[name]}": give a positive integer`);
}

function selected(all: readonly Row[], names: readonly string[] | undefined): readonly Row[] {
  const known = [...new Set(all.map(({ name }) => name))];
  const unknown = names?.find((name) => !known.includes(name));
  if (unknown !== undefined) throw new Error(`--rows has "${unknown}": choose from ${known.join(", ")}`);
  return all.filter(({ name }) => names?.includes(name) ?? true);
}
