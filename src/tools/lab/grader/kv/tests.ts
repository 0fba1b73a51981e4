import type { KvLab } from "../../scenarios/kv-lab.ts";
import { keyValue } from "../../scenarios/kv-scenarios.ts";
import { type Scenario, scenarioOf } from "../../scenarios/scenario.ts";
import { Sandbox } from "../sandbox.ts";
import type { GradedTest } from "../tests.ts";
import type { Play, Trial } from "../trial.ts";
import { ServiceLab } from "./lab.ts";
import { runServiceSearch, type ServiceSearch } from "./search.ts";

const SEARCHES: readonly ServiceSearch[] = [
  { name: "Search4A", title: "random faults, on a model of Raft", part: "4A", peers: 3, runs: 500, hasOutages: true },
  { name: "Search4B", title: "random faults with snapshots, on a model of Raft", part: "4B", peers: 3, runs: 500 },
];

/** All tests of a service. The search of each part comes first, since its failures are the shortest. */
export const serviceTests: readonly GradedTest[] = SEARCHES.flatMap((search): GradedTest[] => [
  {
    ...search,
    kind: "search",
    mit: undefined,
    unreliable: true,
    grade: (seed, play) => runServiceSearch(search, seed, play),
  },
  ...keyValue
    .map(scenarioOf)
    .filter(({ part }) => part === search.part)
    .map((scenario) => ofScenario(scenario, search.part)),
]);

function ofScenario(scenario: Scenario<KvLab>, part: GradedTest["part"]): GradedTest {
  const { name, title, peers, unreliable, mit } = scenario;
  async function grade(seed: number, play: Play): Promise<Trial> {
    let lab: ServiceLab | undefined;
    const sandbox = new Sandbox(
      { name, title, part, peers, maxMs: Number.POSITIVE_INFINITY, run: async () => lab?.run() },
      seed,
    );
    const failure = await play(sandbox, false, (loaded) => {
      lab = new ServiceLab(sandbox, scenario, loaded);
      return lab.service.servers.beneath.Raft;
    });
    return { sandbox, failure: await lab?.service.judge(failure), totals: lab?.totals };
  }
  return { name, title, part, peers, unreliable, mit, kind: "lab", grade };
}
