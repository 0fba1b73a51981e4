import { expect, test } from "vitest";
import {
  isPending,
  nextStep,
  type Situation,
  type Step,
} from "../../../../src/actors/supervision/members/replacement-steps.ts";
import { isSamePair, type Succession } from "../../../../src/cluster/directory/intents.ts";

type State = Omit<Situation, "isUp">;

function after({ records, configuration }: State, step: Step): State {
  if (step.type === "report") throw new Error("a record with a kind is ambiguous");
  if (step.type === "record") {
    const others = records.filter((other) => !isSamePair(other, step.succession));
    const nameOf = ({ peer, successor }: Succession) => peer + successor;
    return { configuration, records: [...others, step.succession].sort((a, b) => nameOf(a).localeCompare(nameOf(b))) };
  }
  const { type, peer } = step;
  const moved = (ids: readonly string[], joins: boolean) =>
    joins ? [...ids, peer].sort() : ids.filter((id) => id !== peer);
  return {
    records: records.filter(({ successor }) => type !== "remove" || successor !== peer),
    configuration: {
      voters: moved(configuration.voters, type === "promote"),
      learners: moved(configuration.learners, type === "add"),
      removed: moved(configuration.removed, type === "remove"),
    },
  };
}

/** The steps of all records, for an old peer that is up and for one that is down. */
function stepsOf(state: State): Step[] {
  return state.records.flatMap((record) =>
    [true, false].flatMap((isUp) => nextStep(record, { ...state, isUp: () => isUp }) ?? []),
  );
}

/** The replacements that can begin, by one of three new peers. A call first settles a peer's earlier one. */
function beginningsOf({ records, configuration }: State): Step[] {
  const { voters, learners, removed } = configuration;
  const used = [...voters, ...learners, ...removed, ...records.map(({ successor }) => successor)];
  const successor = ["x", "y", "z"].find((id) => !used.includes(id));
  if (successor === undefined) return [];
  return [...voters, ...learners]
    .filter((peer) => !records.some((record) => record.peer === peer))
    .map((peer) => ({
      type: "record",
      succession: { peer, successor, isVoter: voters.includes(peer), kind: "replace" },
    }));
}

test.each([
  [["a"], []],
  [["a"], ["l"]],
  [["a", "b"], ["l"]],
  [["a", "b", "c"], []],
])(
  "every interleaving of three replacements among voters %j and learners %j keeps their numbers",
  (voters, learners) => {
    const seen = new Set<string>();
    const path = new Set<string>();
    function visit(state: State): void {
      const key = JSON.stringify([state.configuration, state.records]);
      if (path.has(key)) throw new Error(`the steps never end: ${key}`);
      if (seen.has(key)) return;
      seen.add(key);
      path.add(key);
      const steps = stepsOf(state);
      if (steps.length === 0) {
        const { configuration, records } = state;
        expect([configuration.voters.length, configuration.learners.length], key).toEqual([
          voters.length,
          learners.length,
        ]);
        expect(
          records.filter((record) => isPending(record, configuration)),
          key,
        ).toEqual([]);
      }
      for (const step of [...steps, ...beginningsOf(state)]) visit(after(state, step));
      path.delete(key);
    }
    visit({ records: [], configuration: { voters, learners, removed: [] } });
    expect(seen.size).toBeGreaterThan(100);
  },
);

test("in no configuration does a cancelled record take a step, or one without a kind remove a peer", () => {
  const ids = ["old", "new", "a", "b", "c"];
  for (let roles = 0; roles < 4 ** ids.length; roles++) {
    const having = (role: number) => ids.filter((_, at) => ((roles >> (2 * at)) & 3) === role);
    const configuration = { voters: having(0), learners: having(1), removed: having(2) };
    const pair = { peer: "old", successor: "new", isVoter: true };
    expect(stepsOf({ configuration, records: [{ ...pair, kind: "purge", end: "cancelled" }] })).toEqual([]);
    const steps = [undefined, 1, 2, 3, 4].flatMap((voters) =>
      stepsOf({ configuration, records: [{ ...pair, voters }] }),
    );
    expect(steps.filter(({ type }) => type === "remove")).toEqual([]);
  }
});
