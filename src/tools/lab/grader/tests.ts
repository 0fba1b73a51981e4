import { messageOf } from "../../../base/errors/thrown.ts";
import type { Totals } from "../../testing/lab-helpers.ts";
import { Lab, type RaftCluster, type RaftLab } from "../scenarios/lab.ts";
import { raftScenarios } from "../scenarios/raft.ts";
import type { Scenario } from "../scenarios/scenario.ts";
import { Failure } from "./failure.ts";
import { startLabCluster } from "./lab-cluster.ts";
import { Sandbox, type Test } from "./sandbox.ts";
import { scripts } from "./scripts/index.ts";
import { runSearch, type Search, searches } from "./search/search.ts";
import { type Play, type Trial, tryScript } from "./trial.ts";

const PARTS = ["3A", "3B", "3C", "3D"] as const;

/** The rule behind a scenario's own checks, by its name or else its part. */
const RULES: Readonly<Record<string, string>> = {
  RPCBytes3B: "The lab's budget of bytes: a follower gets most entries only once, even if its reply takes a while",
  Count3B: "§5.2, and the lab's budget of requests: about ten heartbeats a second, and few requests for a command",
  "3A": "§5.2, Figure 2: a candidate begins its election by incrementing its term",
  "3B": "§5.3: a leader appends each command at its next index, and commits it only when a majority has it",
  "3C": "§5.4, Figure 3, Leader Completeness: a committed entry stays in the log",
  "3D": "§7: a snapshot replaces the entries that it covers, also in the saved state",
};

/** A script, one of the lab's tests or a search, with what the table says about it. */
export interface GradedTest extends Omit<Test, "run">, Pick<Scenario, "mit" | "unreliable"> {
  readonly kind: "script" | "lab" | "search";
  /** Tests a solution, in as many sandboxes as it takes. The seed decides all of them. */
  grade(seed: number, play: Play): Promise<Trial>;
}

/** All tests of a solution: for each part its scripts, the lab's tests, and then its search. */
export const tests: readonly GradedTest[] = PARTS.flatMap((part) => [
  ...scripts.filter((script) => script.part === part).map(ofScript),
  ...raftScenarios.filter((scenario) => scenario.part === part).map((scenario) => ofScenario(scenario, part)),
  ...searches.filter((search) => search.part === part).map(ofSearch),
]);

function ofSearch(search: Search): GradedTest {
  const grade = (seed: number, play: Play) => runSearch(search, seed, play);
  return { ...search, kind: "search", mit: undefined, unreliable: true, grade };
}

function ofScript(script: Test): GradedTest {
  const grade = (seed: number, play: Play) => tryScript(script, seed, play);
  return { ...script, kind: "script", mit: undefined, unreliable: false, grade };
}

function ofScenario(scenario: Scenario<RaftLab>, part: Test["part"]): GradedTest {
  async function run(sandbox: Sandbox): Promise<Totals> {
    class NotingLab extends Lab<RaftCluster> {
      override step(text: string): void {
        super.step(text);
        sandbox.note(text);
      }
    }
    const lab = new NotingLab(startLabCluster(sandbox), sandbox.random, {
      sleep: (ms) => sandbox.sleep(ms),
      isStrict: true,
    });
    const { explainLate } = sandbox;
    const atStep = (error: unknown, rule: string | undefined) =>
      new Failure(`${messageOf(error)}\nThe test's step: ${lab.lastStep}.`, { rule });
    sandbox.explainLate = (late) => {
      const explained = explainLate(late);
      return atStep(explained, explained.rule);
    };
    try {
      await lab.network({ unreliable: scenario.unreliable });
      await scenario.run(lab);
      return await lab.cluster.totals();
    } catch (error) {
      throw atStep(error, error instanceof Failure ? error.rule : (RULES[scenario.name] ?? RULES[part]));
    }
  }
  async function grade(seed: number, play: Play): Promise<Trial> {
    let totals: Totals | undefined;
    const keepTotals = async () => {
      totals = await run(sandbox);
    };
    const sandbox = new Sandbox({ ...scenario, part, isMonitored: true, run: keepTotals }, seed);
    return { sandbox, failure: await play(sandbox), totals };
  }
  return { ...scenario, part, kind: "lab", grade };
}
