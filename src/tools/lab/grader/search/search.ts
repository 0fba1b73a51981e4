import { counted } from "../../../../base/quantities.ts";
import { Failure } from "../failure.ts";
import { Sandbox, type Test } from "../sandbox.ts";
import type { Play, Trial } from "../trial.ts";
import { drawSteps } from "./draw.ts";
import { shrink } from "./shrink.ts";
import { SteppedCluster } from "./stepped-cluster.ts";
import type { Step } from "./steps.ts";

/** A random search for a schedule in which a solution breaks a rule of safety. */
export interface Search extends Pick<Test, "name" | "title" | "part" | "peers"> {
  /** A count instead of a time, so that a grade does not depend on the machine. */
  readonly runs: number;
  /** The length of each run. */
  readonly steps: number;
}

/** 3A has four peers, so that half of the votes, or one vote that is counted twice, is no majority. */
export const searches: readonly Search[] = [
  { name: "Search3A", title: "random elections", part: "3A", peers: 4, runs: 20, steps: 100 },
  { name: "Search3B", title: "random replication", part: "3B", peers: 3, runs: 40, steps: 150 },
  { name: "Search3C", title: "random crashes", part: "3C", peers: 3, runs: 40, steps: 150 },
  { name: "Search3D", title: "random snapshots", part: "3D", peers: 3, runs: 80, steps: 150 },
];

interface SearchRun extends Trial {
  readonly cluster: SteppedCluster;
  readonly taken: readonly Step[];
}

type RunWith = (reusesLoad: boolean, steps?: readonly Step[]) => Promise<SearchRun>;

/**
 * Runs a search. Its runs share a load of the solution, which is twice as fast, but a failure counts only if it recurs
 * on a fresh load.
 * @returns its first failure, shrunk, or else its last run with the totals of all.
 */
export async function runSearch(search: Search, seed: number, play: Play): Promise<Trial> {
  const totals = { rpcs: 0, bytes: 0, commands: 0, elections: 0 };
  let sharesLoad = true;
  let unchecked: string | undefined;
  for (let attempt = 0; ; attempt++) {
    const runWith: RunWith = (reusesLoad, steps) =>
      runOnce(search, seed, attempt, (sandbox) => play(sandbox, reusesLoad), steps);
    let run = await runWith(sharesLoad);
    if (sharesLoad && run.failure?.isEndless === false) {
      sharesLoad = false;
      run = await runWith(sharesLoad);
    }
    if (run.failure !== undefined) return explained(await shrunk(run, runWith));
    for (const key of ["rpcs", "bytes", "commands", "elections"] as const) totals[key] += run.cluster.totals[key];
    unchecked ??= run.sandbox.unchecked;
    if (attempt < search.runs - 1) continue;

    // No schedule here obliges a solution to make progress, but without any the search has shown nothing.
    const { sandbox } = run;
    const { elections, ...shown } = totals;
    if (elections === 0) sandbox.spoil("no peer became the leader");
    else if (search.part !== "3A" && totals.commands === 0) sandbox.spoil("no peer applied a command");
    else if (unchecked !== undefined) sandbox.spoil(`a request ${unchecked}, so its replies were not checked`);
    return { sandbox, failure: undefined, totals: { ...shown, seconds: search.runs * search.steps } };
  }
}

/** @param steps by default, random ones. */
async function runOnce(
  search: Search,
  seed: number,
  attempt: number,
  play: Play,
  steps?: readonly Step[],
): Promise<SearchRun> {
  const taken: Step[] = [];
  function* take(): Generator<Step> {
    for (const step of steps ?? drawSteps(cluster, search, sandbox.random)) {
      if (taken.length === search.steps) return;
      taken.push(step);
      yield step;
    }
  }
  const test: Test = { ...search, isMonitored: true, maxMs: Number.POSITIVE_INFINITY, run: () => cluster.run(take()) };
  const sandbox = new Sandbox(test, seed, attempt);
  const cluster = new SteppedCluster(sandbox);
  return { sandbox, cluster, taken, failure: await play(sandbox) };
}

/** The shortest run that is found to break the same rule. An endless loop ends the shrinking, and is the result. */
async function shrunk(failed: SearchRun, runWith: RunWith): Promise<SearchRun> {
  let best = failed;
  await shrink(failed.taken, async (steps) => {
    if (best.failure?.isEndless) return undefined;
    const run = await runWith(true, steps);
    if (run.failure === undefined || (run.failure.rule !== failed.failure?.rule && !run.failure.isEndless))
      return undefined;
    best = run;
    return run.taken;
  });
  if (best.failure?.isEndless) return best;
  const fresh = await runWith(false, best.taken);
  return fresh.failure === undefined ? failed : fresh;
}

function explained({ sandbox, failure, taken }: SearchRun): Trial {
  const steps = counted(taken.length, "step");
  const how = `This takes ${steps}, shown as one second each. In a search, each peer's clock has its own pace.`;
  return { sandbox, failure: failure && new Failure(`${failure.message}\n${how}`, failure) };
}
