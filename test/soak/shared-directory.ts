import { mkdtempSync } from "node:fs";
import { rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { seededRandom } from "../../src/base/random.ts";
import { hideDoors } from "../fixtures/hide-doors.ts";
import { CONTAINER, host, type Surroundings } from "../fixtures/surroundings.ts";
import { type App, startApp } from "./apps/start.ts";
import { audit, type History, sleep } from "./load.ts";
import { type Figures, loadFlotilla, runAsScript, type SoakOptions } from "./script.ts";

const CLIENTS = 16;
const LONGEST_MS = 1_000;
/** The directory is replaced after this number, since each start applies the whole log and becomes slower. */
const ROUNDS_PER_DIRECTORY = 10;
/** Rounds of hosts are rare, since a host needs some seconds to be sure that the other is dead. */
const ROUNDS_OF_CONTAINERS_PER_ROUND_OF_HOSTS = 5;

async function bothKinds(options: SoakOptions): Promise<Figures> {
  const times = Math.ceil(options.times / ROUNDS_OF_CONTAINERS_PER_ROUND_OF_HOSTS);
  const containers = await sharedDirectory(options, [CONTAINER, CONTAINER]);
  const hosts = await sharedDirectory({ ...options, times }, [host("web-1"), host("web-2")]);
  return {
    "rounds of two containers": options.times,
    "acknowledged, and there": containers,
    "rounds of two hosts": times,
    "acknowledged there, and there": hosts,
  };
}

/**
 * Starts two apps at a time for the same directory. One must get it, and the other must be refused. The owner is then
 * killed under load. On hosts it may be paused instead, and wakes up when another app owns the directory. At the end
 * all commands that any app acknowledged must be there.
 * @returns the number of these commands.
 */
async function sharedDirectory(
  { times, seed, dist }: SoakOptions,
  surroundings: readonly [Surroundings, Surroundings],
): Promise<number> {
  const { Supervisor } = await loadFlotilla(dist);
  const random = seededRandom(seed);
  const areHosts = surroundings[0] !== CONTAINER;
  let acknowledged = 0;
  for (let done = 0; done < times; done += ROUNDS_PER_DIRECTORY) {
    const directory = mkdtempSync(join(tmpdir(), "flotilla-shared-"));
    const histories: (() => History[])[] = [];
    let asleep: App | undefined;
    try {
      for (let round = done + 1; round <= Math.min(times, done + ROUNDS_PER_DIRECTORY); round++) {
        const apps = surroundings.map((where, at) =>
          startApp({ directory, name: `round${round}-${at}`, clients: CLIENTS, dist }, where),
        );
        histories.push(...apps.map((app) => () => app.histories()));
        const owner = await Promise.any(apps.map((app) => app.busy.then(() => app)));
        if (areHosts) hideDoors(directory);
        for (const app of apps) if (app !== owner) await expectRefusal(app, round);
        await sleep(random() * LONGEST_MS);
        if (asleep !== undefined) await wake(asleep, round);
        asleep = undefined;
        if (areHosts && random() < 0.5) {
          asleep = owner;
          await owner.suspend();
        } else {
          owner.signal("SIGKILL");
          await owner.exited;
        }
      }
      const supervisor = await Supervisor.start({ directory });
      if (asleep !== undefined) await wake(asleep, times);
      asleep = undefined;
      const all = histories.flatMap((told) => told());
      await audit(supervisor, all).finally(() => supervisor.stop());
      acknowledged += all.reduce((sum, history) => sum + history.acknowledged.length, 0);
    } finally {
      // It may have ended by itself, and its error must not take the place of the one that ended this round.
      if (asleep?.process.exitCode === null) asleep.signal("SIGKILL");
      await rm(directory, { recursive: true, force: true, maxRetries: 20, retryDelay: 100 });
    }
  }
  return acknowledged;
}

async function expectRefusal(app: App, round: number): Promise<void> {
  const { stderr } = await app.exited;
  if (!stderr.includes("ERR_DIRECTORY_IN_USE")) throw new Error(`round ${round}: expected a refusal, got ${stderr}`);
}

/** Resumes a paused app. It must end by itself, since another app owns its directory. */
async function wake(app: App, round: number): Promise<void> {
  app.signal("SIGCONT");
  const { code, stderr } = await app.exited;
  if (code !== 0) throw new Error(`round ${round}: the owner before ended with exit code ${code}: ${stderr}`);
}

await runAsScript(import.meta, 50, bothKinds);
