import { mkdtempSync } from "node:fs";
import { rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { backup, restore } from "../../src/actors/app/backups.ts";
import { seededRandom } from "../../src/base/random.ts";
import { startApp } from "./apps/start.ts";
import { audit, type History, sleep } from "./load.ts";
import { type Figures, loadFlotilla, runAsScript, type SoakOptions } from "./script.ts";

const CLIENTS = 32;
const MAX_PEERS = 5;
/** The apps take snapshots and reuse value files while a backup is made. */
const KINDS = [{ snapshotEvery: 300 }, { snapshotEvery: 300, ballastBytes: 16 << 10 }];

/**
 * Runs apps under load, whose peers crash all the time, and finally kills them. One backup is made before that, and one
 * of what the killed app has left. A cluster that is restored from either must have all commands that were acknowledged
 * before the backup.
 */
export async function backups({ times, seed, dist }: SoakOptions): Promise<Figures> {
  const { Supervisor } = await loadFlotilla(dist);
  const random = seededRandom(seed);
  let acknowledged = 0;
  let bytes = 0;
  for (let time = 0; time < times; time++) {
    const folder = mkdtempSync(join(tmpdir(), "flotilla-backups-"));
    try {
      const directory = join(folder, "cluster");
      const kind = KINDS[time % KINDS.length];
      const app = startApp({ directory, name: `app${time}`, clients: CLIENTS, dist, crashEveryMs: 150, ...kind });
      await app.busy;
      await sleep(random() * 1_500);
      // A copy, since the app goes on.
      const before = structuredClone(app.histories());
      const live = await backup(directory, join(folder, "live"));
      await sleep(random() * 300);
      app.process.kill("SIGKILL");
      const { signal, stderr } = await app.exited;
      if (signal !== "SIGKILL") throw new Error(`app ${time} ended before it was killed: ${stderr}`);
      const after = app.histories();
      await backup(directory, join(folder, "dead"));

      for (const [name, histories] of [
        ["live", expectedIn(before, after)],
        ["dead", after],
      ] as const) {
        const { peers } = await restore(join(folder, name), join(folder, `of-${name}`), {
          peers: 1 + Math.floor(random() * MAX_PEERS),
        });
        const supervisor = await Supervisor.start({ directory: join(folder, `of-${name}`), peers });
        await audit(supervisor, histories).finally(() => supervisor.stop());
        acknowledged += histories.reduce((sum, history) => sum + history.acknowledged.length, 0);
      }
      bytes += live.bytes;
    } finally {
      await rm(folder, { recursive: true, force: true, maxRetries: 20, retryDelay: 100 });
    }
  }
  return { backups: 2 * times, "acknowledged, and there": acknowledged, "bytes of those made under load": bytes };
}

/**
 * What a backup may contain that began after `before`: these acknowledged commands for certain, and later ones perhaps.
 */
function expectedIn(before: readonly History[], after: readonly History[]): History[] {
  return after.map(({ key, acknowledged, unknown }) => ({
    key,
    acknowledged: before.find((history) => history.key === key)?.acknowledged ?? [],
    refused: [],
    unknown: [...acknowledged, ...unknown],
  }));
}

await runAsScript(import.meta, 20, backups);
