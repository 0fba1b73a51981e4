import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, readdirSync, realpathSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Supervisor } from "../../src/actors/app/supervisor.ts";
import { findCluster, storedPeersOf } from "../../src/cluster/directory/stored-cluster.ts";
import { Draw } from "../../src/tools/testing/simulator/draw.ts";
import { CHANGES, type Change, type ChangeName, optionsFor } from "./apps/changes.ts";
import type { ChangingOptions } from "./apps/changing-app.ts";
import { copyTree, type Layout, optionsOf, PATIENT } from "./apps/lagging-cluster.ts";
import { appFile } from "./apps/program.ts";
import { catchUp } from "./kills/catch-up.ts";
import { runKilled } from "./kills/run-killed.ts";
import { type Figures, loadFlotilla, runAsScript, type SoakOptions } from "./script.ts";

/*
 * Kills an app at each file operation of `replacePeer`, `resize`, `removePeer` and a repair, while it writes. Then it
 * starts the cluster and repeats the call. That must finish with the right number of voters and no learner; each voter
 * must have every acknowledged write; and no other folder may remain.
 *
 * The peers' threads interleave differently in each run, so a point is a position in the run, not a fixed operation.
 *
 *     npm run build && [ONLY=<regexp>] node test/soak/killed-changes.ts --dist [--times <points per procedure>] [--seed <n>]
 */

/** A case spends about half of its time waiting for timeouts. */
const CONCURRENT = 3;
/** Long enough for a value file. It is in the snapshot, so a new peer is sent one. */
const OLD = { key: "old", value: "a".repeat(10_000) } as const;

/** A change, and the stopped cluster of which each case gets a copy. */
interface Procedure extends Omit<ChangingOptions, "root"> {
  readonly template: string;
}

/**
 * @param only selects procedures by their description, such as `resize up, directories`.
 * @throws Error with the counts and all cases that went wrong.
 */
export async function killedChanges({ times, seed, dist }: SoakOptions, only = /(?:)/): Promise<Figures> {
  const folder = realpathSync(mkdtempSync(join(tmpdir(), "flotilla-killed-")));
  const figures: Record<string, string> = {};
  const wrong: string[] = [];
  try {
    for (const layout of ["directory", "directories"] as const) {
      const names = (Object.keys(CHANGES) as ChangeName[]).filter((name) => only.test(`${name}, ${layout}`));
      const template = join(folder, layout);
      if (names.length > 0) await writeTemplate(layout, template, dist);
      for (const name of names) {
        const title = `${name}, ${layout}`;
        const procedure = { name, layout, template, dist };
        const points = (await runCase(procedure, undefined)).map((_, at) => at + 1);
        const waiting = new Draw(seed, title).shuffled(points).slice(0, times);
        const counts = { killed: 0, late: 0 };
        const work = async () => {
          for (let at = waiting.shift(); at !== undefined; at = waiting.shift()) {
            try {
              counts[(await runCase(procedure, at)).length < at ? "late" : "killed"]++;
            } catch (error) {
              wrong.push(`${title}: ${(error as Error).message}`);
              console.error(title, error);
            }
          }
        };
        await Promise.all(Array.from({ length: CONCURRENT }, work));
        figures[title] = `${counts.killed} of ${points.length} points killed and finished; ${counts.late} not reached`;
        if (dist) console.error(`${title}: ${figures[title]}`);
      }
    }
    if (wrong.length === 0) return figures;
    throw new Error(`with seed ${seed}, these went wrong:\n${wrong.join("\n")}\n${JSON.stringify(figures, null, 2)}`);
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

function directoriesOf(layout: Layout, root: string): readonly string[] {
  const options = optionsOf(layout, root);
  return "directories" in options ? options.directories : [root];
}

async function writeTemplate(layout: Layout, root: string, dist: boolean): Promise<void> {
  for (const path of directoriesOf(layout, root)) mkdirSync(path, { recursive: true });
  const { Supervisor } = await loadFlotilla(dist);
  const cluster = await Supervisor.start(optionsOf(layout, root));
  try {
    await cluster.session().propose({ op: "put", ...OLD }, PATIENT);
    await catchUp(cluster);
    for (const peer of cluster.peers) await peer.snapshot();
  } finally {
    await cluster.stop();
  }
}

/**
 * Kills the app before its operation `at`, or else after the change, and checks the repetition.
 * @returns the app's operations.
 */
async function runCase({ template, ...app }: Procedure, at: number | undefined): Promise<readonly string[]> {
  const change: Change = CHANGES[app.name];
  const root = mkdtempSync(`${template}-`);
  const directories = directoriesOf(app.layout, root);
  copyTree(template, root);
  for (const { id, path } of storedPeersOf(findCluster(directories))) if (id === change.gone) change.damage?.(path);
  const args = [appFile("changing-app"), JSON.stringify({ ...app, root } satisfies ChangingOptions)];
  const { isKilled, operations, stdout, stderr } = await runKilled(args, { roots: [root], at, afterOutput: true });
  try {
    assert.ok(isKilled, stderr);
    const { Supervisor } = await loadFlotilla(app.dist);
    const cluster = await Supervisor.start(optionsFor(change, app.layout, root));
    const acknowledged = stdout.split("\n").slice(1, -1);
    const voters = await repeat(change, cluster, acknowledged).finally(() => cluster.stop());
    const recorded = storedPeersOf(findCluster(directories)).map(({ id }) => id);
    assert.deepEqual(recorded.toSorted(), voters.toSorted());
    const entries = directories.flatMap((path) => readdirSync(path, { withFileTypes: true }));
    const folders = entries.filter((entry) => entry.isDirectory()).map(({ name }) => name);
    // A repeated `resize` cannot tell the folder of the peer that it had just removed from one that is to be kept.
    const aside = app.name === "resize down" ? folders.findIndex((name) => name.endsWith("@removed")) : -1;
    if (aside >= 0) folders.splice(aside, 1);
    assert.deepEqual(folders.toSorted(), voters.concat(change.kept ?? []).toSorted());
    return operations;
  } catch (cause) {
    throw new Error(`killed at operation ${operations.length}, ${operations.at(-1)}`, { cause });
  } finally {
    rmSync(root, { recursive: true });
  }
}

/** Repeats a change, and checks the members and their data. @returns the voters. */
async function repeat(change: Change, cluster: Supervisor, keys: readonly string[]): Promise<readonly string[]> {
  await change.run(cluster);
  await catchUp(cluster);
  const { voters, learners } = cluster.configuration;
  assert.deepEqual({ voters: voters.length, learners }, { voters: change.voters, learners: [] });
  assert.ok(!voters.includes(change.gone ?? ""), `${change.gone} is still a voter`);
  for (const id of voters) {
    for (const { key, value } of [OLD, ...keys.map((key) => ({ key, value: key }))]) {
      const found = await cluster.peer(id).query({ op: "get", key }, { ...PATIENT, consistency: "local" });
      assert.ok(found === value, `${id} lacks ${key}`);
    }
  }
  return voters;
}

await runAsScript(import.meta, Number.POSITIVE_INFINITY, (options) =>
  killedChanges(options, new RegExp(process.env["ONLY"] ?? "")),
);
