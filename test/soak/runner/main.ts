import { randomInt } from "node:crypto";
import { setMaxListeners } from "node:events";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";
import { formatElapsed, parseDuration } from "./duration.ts";
import { playRounds } from "./rounds.ts";
import { findSearches, nameOf, select } from "./searches.ts";
import { summarize } from "./summary.ts";
import { playTurn } from "./turn.ts";

const USAGE = "Usage: npm run soak -- [--for 20m] [--help] [name...]";
const HELP = `${USAGE}

Plays the seeded searches in turns, with fresh seeds. A name selects those whose name contains it.

  --for <time>    how long, including the build (default 20m)
  --skip <name>   leaves searches out; may be repeated
  --jobs <n>      turns at once (default 1)
  --stuck <time>  a turn fails if it takes this long (default 8m)
  --list          shows the selected searches

Exit codes: 0 passed, 1 a turn failed or none finished, 2 wrong usage, 130 interrupted.`;

const ROOT = fileURLToPath(new URL("../../..", import.meta.url));
/** Seeds have 28 bits, like those of commits. */
const SEED_LIMIT = 2 ** 28;
const PROGRESS_MS = 30_000;

function readOptions() {
  try {
    const taken = ["for", "skip", "stuck", "list"].find((name) => `npm_config_${name}` in process.env);
    if (taken !== undefined) throw new Error(`npm has taken --${taken} for itself. Put -- before the options`);
    const { values, positionals } = parseArgs({
      allowPositionals: true,
      options: {
        for: { type: "string", default: "20m" },
        skip: { type: "string", multiple: true, default: [] },
        jobs: { type: "string", default: "1" },
        stuck: { type: "string", default: "8m" },
        list: { type: "boolean" },
        help: { type: "boolean", short: "h" },
      },
    });
    if (!/^[1-9]\d?$/.test(values.jobs)) throw new Error(`--jobs: expected 1 to 99, got "${values.jobs}"`);
    const split = (names: string[]) => names.flatMap((name) => name.split(",")).filter((name) => name.trim() !== "");
    return {
      forMs: parseDuration("--for", values.for),
      stuckMs: parseDuration("--stuck", values.stuck),
      jobs: Number(values.jobs),
      searches: select(findSearches(ROOT), split(positionals), split(values.skip)),
      list: values.list,
      help: values.help,
    };
  } catch (error) {
    console.error(`${(error as Error).message.replace(/ To specify a positional.*/s, "")}\n${USAGE}`);
    return process.exit(2);
  }
}

/** Times count from the start of the process. @returns the exit code. */
async function soak({ searches, forMs, stuckMs, jobs }: ReturnType<typeof readOptions>): Promise<number> {
  const end = new AbortController();
  const { signal } = end;
  setMaxListeners(jobs, signal);
  setTimeout(() => end.abort(), Math.max(0, forMs - performance.now())).unref();
  // Turns have process groups of their own, so they get no signal from the terminal.
  for (const event of ["SIGINT", "SIGTERM", "SIGHUP", "exit"]) process.on(event, () => end.abort("interrupted"));

  console.log(`Searches: ${searches.length}. Node.js ${process.version}. Ctrl-C ends the soak with its summary.`);
  const turns = await playRounds(searches, { jobs, signal }, async (search) => {
    const seed = randomInt(SEED_LIMIT);
    const show = (state: string) => {
      const time = `${formatElapsed(performance.now())} of ${formatElapsed(forMs)}`;
      console.log(`${time}  ${state.padEnd(10)}  ${nameOf(search)}, seed ${seed}`);
    };
    const progress = setInterval(show, PROGRESS_MS, "running");
    const turn = await playTurn(search, seed, { root: ROOT, stuckMs, signal });
    clearInterval(progress);
    show(turn.verdict);
    if (turn.failure !== undefined) console.log(`  see ${turn.failure.folder}`);
    return turn;
  });
  const { text, hasPassed } = summarize(searches, turns);
  console.log(`\n${text}`);
  if (signal.reason === "interrupted") return 130;
  return hasPassed ? 0 : 1;
}

const options = readOptions();
if (options.help) console.log(HELP);
else if (options.list) console.log(options.searches.map(nameOf).sort().join("\n"));
else process.exitCode = await soak(options);
