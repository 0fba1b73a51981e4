import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, renameSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { hashSeed, seededRandom } from "../../src/base/random.ts";
import { inspectStore } from "../../src/storage/inspection/inspect-store.ts";
import type { LaggingOptions } from "./apps/lagging-app.ts";
import { copyTree, optionsOf } from "./apps/lagging-cluster.ts";
import { appFile } from "./apps/program.ts";
import { type Case, casesOf, type Template } from "./damage/cases.ts";
import { type Outcome, outcomeOf } from "./damage/outcome.ts";
import { type Figures, loadFlotilla, loadMap, runAsScript, type SoakOptions } from "./script.ts";

/** A case spends about half of its time waiting for timeouts. */
const CONCURRENT = 3;

/** The clusters that are damaged. The durable map's saved state stands for its snapshot. */
const KINDS = [
  { layout: "directory", durable: false },
  { layout: "directories", durable: false },
  { layout: "directory", durable: true },
] as const;

/**
 * Damages each file of a stopped and of a killed cluster in each way, on the leader, on a follower and on both, while
 * the third peer lags. Then it starts the cluster with `repair`; see {@link isAllowed} for what must follow.
 * `times` is the size of a random sample of the cases. By default all are run.
 * @param only selects cases by their description. As a script, this is the environment variable `ONLY`.
 * @throws Error with the counts and all cases that went wrong.
 */
export async function damageMatrix({ times, seed, dist }: SoakOptions, only = /(?:)/): Promise<Figures> {
  const { Supervisor } = await loadFlotilla(dist);
  const folder = mkdtempSync(join(tmpdir(), "flotilla-damage-"));
  const counts = new Map<string, number>();
  const wrong: string[] = [];
  try {
    const all: Case[] = [];
    for (const kind of KINDS) {
      for (const end of ["stopped", "killed"] as const)
        all.push(...casesOf(await prepare(folder, { ...kind, end }, dist)));
    }
    // Each case has a seed of its own, so that it can be repeated alone.
    const randomOf = (one: Case, use: string) => seededRandom(hashSeed(describe(one), use, seed));
    const waiting = all
      .filter((one) => only.test(describe(one)))
      .map((one) => ({ one, rank: randomOf(one, "rank")() }))
      .sort((a, b) => a.rank - b.rank)
      .slice(0, times);
    const figures = { "cases in the matrix": all.length, "cases run": waiting.length };
    const work = async () => {
      for (let one = waiting.shift()?.one; one !== undefined; one = waiting.shift()?.one) {
        const root = mkdtempSync(join(folder, "case-"));
        copyTree(one.template.path, root);
        one.apply(root, randomOf(one, "damage"));
        const machine = await loadMap(dist, one.template.durable);
        const options = { ...optionsOf(one.template.layout, root), machine, repair: true };
        const outcome = await outcomeOf(() => Supervisor.start(options), one.victims !== "both");
        rmSync(root, { recursive: true });
        const label = labelOf(one, outcome);
        counts.set(label, (counts.get(label) ?? 0) + 1);
        if (isAllowed(one, outcome)) continue;
        wrong.push(describe(one));
        console.error(`${describe(one)}: ${outcome.kind}: ${outcome.detail}`);
      }
    };
    await Promise.all(Array.from({ length: CONCURRENT }, work));
    const result = { ...figures, ...Object.fromEntries([...counts].sort()) };
    if (wrong.length === 0) return result;
    throw new Error(`with seed ${seed}, these went wrong:\n${wrong.join("\n")}\n${JSON.stringify(result, null, 2)}`);
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

/**
 * Damage to one peer loses nothing, and the cluster returns to three voters. After damage to two peers, or to a file
 * that all share, the data is right or the error is clear. Two kinds of damage to two peers leave no evidence: to the
 * last write before a kill, which looks torn, and copies of their whole folders from the run that was killed.
 */
function isAllowed({ victims, template, name, isFolder, damage }: Case, { kind }: Outcome): boolean {
  if (kind === "harmless" || kind === "repaired" || kind === "right") return true;
  if (kind === "refused") return victims === "both" || victims === "shared";
  if (kind === "unclear" || victims !== "both") return false;
  if (isFolder) return template.end === "killed" && damage === "older, from the same run";
  return kind === "lost the last write" && template.end === "killed" && /journal|values/.test(name);
}

function describe({ template, victims, name, damage }: Case): string {
  return `${template.layout}${template.durable ? ", durable" : ""}, ${template.end}, ${victims}: ${name}, ${damage}`;
}

/** What a case is counted as. Those that lose data are listed one by one. */
function labelOf(one: Case, { kind }: Outcome): string {
  const where = { leader: "one peer", follower: "one peer", both: "two peers", shared: "a shared file" }[one.victims];
  return kind.startsWith("lost") ? `${where}: ${kind} (${describe(one)})` : `${where}: ${kind}`;
}

/** Has another process write a cluster, which is then moved, so that no case can reach it through a recorded path. */
async function prepare(
  folder: string,
  { layout, durable, end }: Pick<Template, "layout" | "durable" | "end">,
  dist: boolean,
): Promise<Template> {
  const path = join(folder, `${layout}-${durable ? "durable" : "memory"}-${end}`);
  const older = [`${path}-first`, `${path}-second`] as const;
  const options: LaggingOptions = { layout, end, durable, root: `${path}-live`, older, dist };
  const child = spawn(process.execPath, [appFile("lagging-app"), JSON.stringify(options)], { stdio: "inherit" });
  const [code, signal] = await once(child, "exit");
  if (end === "killed" ? signal !== "SIGKILL" : code !== 0) throw new Error(`the app ended with ${signal ?? code}`);
  renameSync(options.root, path);
  if (durable) await checkSavedStates(path);
  return { layout, end, durable, path, older };
}

/** Checks that the logs of p1 and p2 no longer reach back to p3's, so that the cases depend on their saved states. */
async function checkSavedStates(directory: string): Promise<void> {
  const [lagging, ...others] = await Promise.all(
    ["p3", "p1", "p2"].map(async (peer) => (await inspectStore(join(directory, peer), { depth: "ends" })).log),
  );
  if (others.every((log) => log !== undefined && lagging !== undefined && log.firstIndex > lagging.lastIndex + 1))
    return;
  throw new Error(`p3 can catch up without a saved state: ${JSON.stringify({ lagging, others })}`);
}

await runAsScript(import.meta, Number.POSITIVE_INFINITY, (options) =>
  damageMatrix(options, new RegExp(process.env["ONLY"] ?? "")),
);
