import { RaftError } from "../../../base/errors/errors.ts";
import { KvClients, type VersionedCaller } from "./kv-clients.ts";
import { ELECTION_MS, expect, type Lab } from "./lab.ts";
import type { ScenarioSpec } from "./scenario.ts";

const CLIENTS = 5;
const KEYS = 100;
const ROUNDS = 3;
/** After this time the outcome of a call counts as unknown, as with the lab's ErrMaybe. */
const MAX_CALL_MS = 10_000;

/** The puts of one key. */
interface Puts {
  /** How many have succeeded. */
  ok: number;
  /** How many have an unknown outcome. */
  maybe: number;
}

/** The tests of 2025, whose puts have versions. */
export const versions: readonly ScenarioSpec[] = [
  versioned("VersionedPutReliable4A", "puts with versions, many clients (2025)"),
  versioned("VersionedPutUnreliable4A", "puts with versions, unreliable net, many clients (2025)", {
    unreliable: true,
  }),
  versioned("VersionedPut4A", "puts with versions, restarts, many clients (2025)", { crash: true }),
];

function versioned(
  name: ScenarioSpec["name"],
  title: string,
  { unreliable = false, crash = false } = {},
): ScenarioSpec {
  return {
    name,
    title,
    peers: 5,
    unreliable,
    machine: "key-value",
    run: (lab) => versionedPuts(lab, unreliable, crash),
  };
}

/** Clients make puts that are conditional on the key's version. A key's version must then equal its number of puts. */
async function versionedPuts(lab: Lab, unreliable: boolean, crash: boolean): Promise<void> {
  const clients = new KvClients(lab, unreliable);
  const callers = await Promise.all(Array.from({ length: CLIENTS }, () => clients.make()));
  const puts = Array.from({ length: KEYS }, (): Puts => ({ ok: 0, maybe: 0 }));
  for (let round = 1; round <= ROUNDS; round++) {
    const phase = { isOver: false };
    const working = Promise.all(callers.map((caller) => work(lab, caller, puts, phase)));
    // Awaited below. If something else fails first, this rejection must not stay unhandled.
    working.catch(() => {});
    lab.step(`round ${round} of ${ROUNDS}: clients put${crash ? ", the leader crashes" : ""}`);
    await lab.sleep(ELECTION_MS);
    if (crash) {
      const leader = await lab.leader();
      await lab.cluster.crash(leader);
      await lab.restart(leader);
    }
    phase.isOver = true;
    await working;
    lab.step(`round ${round} of ${ROUNDS}: count the versions`);
    await Promise.all(callers.map((caller, me) => expectVersions(caller, puts, me)));
    await clients.check();
  }
}

/** Checks the versions of every key whose number is `from` plus a multiple of `CLIENTS`. */
async function expectVersions(caller: VersionedCaller, puts: readonly Puts[], from: number): Promise<void> {
  for (const [key, { ok, maybe }] of puts.entries()) {
    // Keys without puts need no check.
    if (key % CLIENTS !== from || ok + maybe === 0) continue;
    const { version } = await caller.entry(`k${key}`);
    expect(
      version >= ok && version <= ok + maybe,
      () => `k${key} has version ${version} after ${ok} puts and ${maybe} of unknown outcome.`,
    );
  }
}

/** Puts values at random keys until the round is over, and counts the puts. */
async function work(
  lab: Lab,
  caller: VersionedCaller,
  puts: readonly Puts[],
  phase: { readonly isOver: boolean },
): Promise<void> {
  for (let at = 0; !phase.isOver; at++) {
    const key = lab.below(puts.length);
    const count = puts[key];
    if (count === undefined) continue;
    try {
      const { version } = await caller.entry(`k${key}`, MAX_CALL_MS);
      const { ok } = await caller.set(`k${key}`, `${caller.name} ${at}`, version, MAX_CALL_MS);
      if (ok) count.ok++;
    } catch (error) {
      if (!(error instanceof RaftError)) throw error;
      if (error.outcome === "unknown") count.maybe++;
    }
  }
}
