import { cpSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Supervisor } from "../../src/actors/app/supervisor.ts";
import { flipBits } from "../storage/fixtures/flip-bits.ts";
import { sleep, until } from "./load.ts";
import { type Figures, loadFlotilla, runAsScript, type SoakOptions } from "./script.ts";

const PATIENT = { timeoutMs: 60_000 };
const LOCAL = { consistency: "local", ...PATIENT } as const;
const FLIPS = [5, 20, 200];
const KEYS = 40;
/** The rounds of writes after the bits were flipped: enough to take snapshots and to reuse free pages. */
const ROUNDS = 6;
const OPTIONS = { peers: 3, snapshotEvery: 60 };

/**
 * Flips bits in one of three stores. The app must survive, the majority must go on, and every answer must be the
 * acknowledged value, also from the peer with the broken store if it still runs.
 * @param flips the numbers of bits to flip. Each is tried `times` times.
 */
export async function flippedBits({ times, seed, dist }: SoakOptions, flips = FLIPS): Promise<Figures> {
  const { Supervisor } = await loadFlotilla(dist);
  const root = mkdtempSync(join(tmpdir(), "flotilla-flipped-bits-"));
  const figures: Record<string, string> = {};
  try {
    const original = join(root, "original");
    const values = new Map<string, string>();
    await withSupervisor(Supervisor, original, async (supervisor) => {
      for (let round = 0; round < ROUNDS; round++) await write(supervisor, values, `first ${round}`);
    });
    for (const count of flips) {
      const ends: Record<string, number> = { "given up at the start": 0, "given up later": 0, sound: 0 };
      for (let time = 1; time <= times; time++) {
        const directory = join(root, `${count}-${time}`);
        cpSync(original, directory, { recursive: true });
        const victim = `p${1 + (time % 3)}`;
        flipBits(join(directory, victim, "data.mdb"), count, seed * 1_000_000 + count * 1_000 + time);
        const end = await withSupervisor(Supervisor, directory, (supervisor) =>
          goOn(supervisor, victim, new Map(values)),
        ).catch((error: unknown) => {
          throw new Error(`store ${time} with ${count} flipped bits, seed ${seed}`, { cause: error });
        });
        ends[end] = (ends[end] ?? 0) + 1;
        rmSync(directory, { recursive: true });
      }
      figures[`stores with ${count} flipped bits`] = Object.entries(ends)
        .map(([end, sum]) => `${sum} ${end}`)
        .join(", ");
    }
  } finally {
    rmSync(root, { recursive: true, force: true });
  }
  return figures;
}

async function withSupervisor<Result>(
  start: { start(options: object): Promise<Supervisor> },
  directory: string,
  use: (supervisor: Supervisor) => Promise<Result>,
): Promise<Result> {
  const supervisor = await start.start({ ...OPTIONS, directory, repair: false });
  try {
    return await use(supervisor);
  } finally {
    await supervisor.stop();
  }
}

/** Writes a new value to every key, and notes the acknowledged values. */
async function write(supervisor: Supervisor, values: Map<string, string>, name: string): Promise<number> {
  const indices = await Promise.all(
    Array.from({ length: KEYS }, async (_, number) => {
      const [key, value] = [`key ${number}`, `${name} ${"x".repeat(number * 20)}`];
      // Spreads the commands over several batches.
      await sleep(number % 5);
      const { index } = await supervisor.propose({ op: "put", key, value }, PATIENT);
      values.set(key, value);
      return index;
    }),
  );
  return Math.max(...indices);
}

async function goOn(supervisor: Supervisor, victim: string, values: Map<string, string>): Promise<string> {
  const peer = supervisor.peer(victim);
  const settled = async () => ["up", "given-up"].includes((await peer.status()).state);
  await check(supervisor, values);
  await until(`${victim} is up or given up`, settled);
  const atStart = (await peer.status()).state;
  for (let round = 0; round < ROUNDS; round++) {
    const index = await write(supervisor, values, `then ${round}`);
    await check(supervisor, values);
    await until(`${victim} has caught up or is given up`, async () => {
      const { state, lastApplied } = await peer.status();
      return state === "given-up" || (state === "up" && lastApplied >= index);
    });
    if ((await peer.status()).state === "up") await check(supervisor, values, victim);
  }
  const { state } = await peer.status();
  if (state === "up") return "sound";
  return atStart === "up" ? "given up later" : "given up at the start";
}

/** Compares all values with the acknowledged ones. @param id the peer to ask. Default: the cluster. */
async function check(supervisor: Supervisor, values: ReadonlyMap<string, string>, id?: string): Promise<void> {
  for (const [key, value] of values) {
    const query = { op: "get", key };
    const answer = id === undefined ? supervisor.query(query, PATIENT) : supervisor.peer(id).query(query, LOCAL);
    const found = await answer;
    if (found !== value) throw new Error(`${id ?? "the cluster"} says ${String(found)} of ${key}, expected ${value}`);
  }
}

await runAsScript(import.meta, 40, flippedBits);
