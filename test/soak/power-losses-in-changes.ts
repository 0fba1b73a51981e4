import { existsSync, mkdirSync, mkdtempSync, readdirSync, realpathSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { type Random, seededRandom } from "../../src/base/random.ts";
import { IDENTITY_FILE } from "../../src/cluster/directory/identity-file.ts";
import { membersOf } from "../../src/raft/configurations.ts";
import type { Told } from "./apps/told.ts";
import { RecordedDisk } from "./power/disk.ts";
import type { DiskEvent } from "./power/recording.ts";
import { expectCluster, FATES, NAMES, playBack, record } from "./power/replay.ts";
import { type Figures, runAsScript, type SoakOptions } from "./script.ts";

/** How many power losses are tried with the recording of one app, at most. */
const LOSSES_PER_APP = 20;
const APP = { name: "app", clients: 2, pauseMs: 10, snapshotEvery: 50, replacements: 2 } as const;
/** A loss within a write of `cluster.json` is at most this many events from its renaming. */
const NEARBY = 4;

/**
 * Like `powerLosses`, while an app adds, promotes and removes peers; every other app has `directories`. After each loss
 * the cluster must start with all members and all acknowledged commands and changes, and clear away the other peers.
 */
export async function powerLossesInChanges({ times, seed, dist }: SoakOptions): Promise<Figures> {
  const folder = realpathSync(mkdtempSync(join(tmpdir(), "flotilla-power-")));
  const random = seededRandom(seed);
  const figures = { "power losses": 0, "with directories": 0, "in a write of cluster.json": 0 };
  for (let app = 0; figures["power losses"] < times; app++) {
    const names = app % 2 === 0 ? ["cluster"] : ["a", "b", "c"];
    const root = join(folder, `app${app}`);
    const paths = names.map((name) => join(root, name));
    for (const path of paths) mkdirSync(path, { recursive: true });
    const disk = new RecordedDisk(root);
    const recording = { root, folder, log: join(folder, "log"), fails: 0, seed };
    const events = await record({ ...APP, dist, directory: root, ...placeOf(paths) }, recording);
    if (!events.some((event) => event.kind === "said" && event.text === "exiting\n")) {
      throw new Error(`app ${app} has not finished its changes`);
    }
    const count = Math.min(LOSSES_PER_APP, Math.ceil(times / 2), times - figures["power losses"]);
    const moments = drawMoments(events, count, random);
    for (const { at, told } of playBack(disk, events, new Set(moments.keys()))) {
      const loss = { content: pick(FATES, random), names: pick(NAMES, random) };
      const left = join(folder, "loss");
      disk.lose(left, loss, random);
      const found = names.map((name) => join(left, name));
      await expectWhole(found, told, dist).catch((cause: unknown) => {
        throw new Error(`the power fails: ${JSON.stringify({ app, at, ...loss })}; see ${left}`, { cause });
      });
      rmSync(left, { recursive: true });
      figures["power losses"]++;
      if (names.length > 1) figures["with directories"]++;
      if (moments.get(at)) figures["in a write of cluster.json"]++;
    }
    const missed = disk.differences();
    if (missed.length > 0) throw new Error(`not all was recorded that was done to ${missed.join(", ")}`);
    rmSync(root, { recursive: true });
  }
  rmSync(folder, { recursive: true });
  return figures;
}

function placeOf(paths: readonly string[]): { directory: string } | { directories: readonly string[] } {
  return paths.length > 1 ? { directories: paths } : { directory: paths[0] as string };
}

/** Draws moments after the first acknowledgement. Every other one is aimed at a write of `cluster.json`, and marked. */
function drawMoments(events: readonly DiskEvent[], count: number, random: Random): Map<number, boolean> {
  const all = [...events.keys()].slice(events.findIndex(({ kind }) => kind === "said"));
  const isWrite = (event: DiskEvent) => event.kind === "rename" && basename(event.to) === IDENTITY_FILE;
  const aimed = all.filter((at) => events.slice(at - NEARBY, at + NEARBY).some(isWrite));
  const moments = new Map<number, boolean>();
  while (moments.size < count) {
    const isAimed = moments.size % 2 === 0;
    const at = pick(isAimed ? aimed : all, random);
    if (!moments.has(at)) moments.set(at, isAimed);
  }
  return moments;
}

async function expectWhole(paths: readonly string[], told: Told, dist: boolean): Promise<void> {
  const configuration = await expectCluster(placeOf(paths), told.histories(), dist);
  const { voters = [], learners = [], removed = [] } = told.configuration ?? {};
  // The change that was in progress may have taken a peer one step further.
  const votersOrLater = [...configuration.voters, ...configuration.removed];
  const undone = [
    ...learners.filter((id) => !votersOrLater.includes(id) && !configuration.learners.includes(id)),
    ...voters.filter((id) => !votersOrLater.includes(id)),
    ...removed.filter((id) => !configuration.removed.includes(id)),
  ];
  if (undone.length > 0) throw new Error(`a change of ${undone} is lost in ${JSON.stringify(configuration)}`);
  const stores = paths.flatMap((path) => readdirSync(path).filter((name) => existsSync(join(path, name, "data.mdb"))));
  // The folder of a removed peer may be kept under another name.
  const surplus = stores.filter((name) => !membersOf(configuration).includes(name) && !name.endsWith("@removed"));
  if (surplus.length > 0) throw new Error(`the stores of ${surplus} are left over`);
}

function pick<T>(all: readonly T[], random: Random): T {
  return all[Math.floor(random() * all.length)] as T;
}

await runAsScript(import.meta, 200, powerLossesInChanges);
