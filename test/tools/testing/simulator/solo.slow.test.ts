import { describe, expect, it, vi } from "vitest";
import { simulateSeeds } from "../../../../src/cli/simulate/command.ts";
import { drawFailure, type SimulateOptions, simulate } from "../../../../src/tools/testing/index.ts";
import { drawSteps, soloRunsOf } from "../../../../src/tools/testing/simulator/solo/steps.ts";
import { reportOf } from "../fixtures/report-of.ts";

const HERE = { seeds: [1, 3], forMs: 10_000, threads: 0 } as const;

/** Holds that are opened and released by their ids. `release` has more code, and the workload more members. */
const holds = ({ release = "", members = "" }) =>
  `data:text/javascript,${encodeURIComponent(`export default class {
    version = 1; appliesSince = 1; last = 0; open = []; held = 0;
    apply({ op, id }) {
      if (op === "open") return this.held++, this.open.push(++this.last), this.last;
      ${release};
      if (!this.open.includes(id)) throw new RangeError("no such hold");
      this.open = this.open.filter((other) => other !== id);
      return --this.held;
    }
    query() { return this.held; }
    snapshot() { return Buffer.from(JSON.stringify(this)); }
    restore(chunks) { Object.assign(this, JSON.parse(Buffer.concat([...chunks]).toString())); }
  }
  export const simulation = {
    command(random, count, earlier) {
      const opened = earlier.filter(({ command }) => command.op === "open").slice(-3);
      return opened.length === 0 || random() < 0.5 ? { op: "open" } : { op: "release", id: opened[Math.floor(random() * opened.length)].result };
    },
    query: () => "held",
    ${members}
  };`)}`;

const INVARIANT = "invariant: (machine) => (machine.query() === machine.open.length ? undefined : 'miscounted')";
/** Releasing a hold twice spoils the count, and the next release repairs it. */
const TWICE = holds({
  release: "this.held = this.open.length; if (!this.open.includes(id)) return --this.held",
  members: INVARIANT,
});

it("shrinks a failure to the commands that it needs, which are drawn again with the ids of the shorter run", async () => {
  const options = { ...HERE, machine: TWICE };
  const { failures, seeds } = await reportOf(options);
  const [failure = expect.unreachable()] = failures;
  expect(seeds).toBe(1);
  expect(failure).toMatchObject({
    result: { violation: { check: "invariant", message: expect.stringContaining("miscounted") } },
    faults: [],
    replay: "--seeds 1..1 --for 10000ms --solo",
    steps: [
      { kind: "command", input: { op: "open" }, output: 1 },
      { input: { op: "release", id: 1 }, output: 0 },
      { input: { op: "release", id: 1 }, output: -1 },
    ],
  });
  expect(failure.trace[2]).toMatch(/at 20\d\d-[\d-]+T[\d:.]+Z {2}command \{ op: 'release', id: 1 \} → -1$/);

  const again = { ...options, seeds: [failure.seed, failure.seed] } as const;
  expect((await reportOf({ ...again, reduction: failure.reduction })).failures).toEqual([failure]);
  expect((await reportOf({ ...again, solo: true })).failures).toEqual([failure]);
  expect(await drawFailure(failure, options)).toMatch(/op: 'release'.*"type":"broken"/s);
});

it("a cluster checks the invariant too, and its replay plays no solo run", async () => {
  const options = { ...HERE, machine: holds({ members: "invariant: (machine) => machine.last < 5" }), shrink: false };
  const [failure = expect.unreachable()] = (await reportOf({ ...options, solo: false })).failures;
  expect(failure.result.violation).toMatchObject({ check: "invariant", message: expect.stringContaining("is false") });
  expect(failure.replay).toContain("--no-solo");
  expect(failure.commands?.at(-1)).toMatch(new RegExp(`^ *${failure.result.violation?.entry}  at .* command .* → `));
  const again = await reportOf({ ...options, seeds: [failure.seed, failure.seed], reduction: failure.reduction });
  expect(again).toMatchObject({ soloCalls: 0, failures: [{ result: failure.result }] });
});

it("leaves the counts and the results of passing clusters as they are", async () => {
  const run = async (solo?: boolean) => {
    const hashes: string[] = [];
    const onResult: SimulateOptions["onResult"] = ({ hash }) => hashes.push(hash);
    const {
      soloCalls,
      longestSoloRun: _,
      ...report
    } = await reportOf({ ...HERE, forMs: 500, peers: 2, machine: holds({}), solo, onResult });
    return { soloCalls, rest: { report, hashes } };
  };
  const [both, clusters, alone] = [await run(), await run(false), await run(true)];
  expect(both.rest).toEqual(clusters.rest);
  expect([both.soloCalls > 0, clusters.soloCalls, alone.soloCalls]).toEqual([true, 0, both.soloCalls]);
  expect(alone.rest).toMatchObject({ report: { seeds: 3, deaths: {} }, hashes: { length: 3 } });
});

it("does not show a differing answer as an error of the query", async () => {
  const machine = holds({}).replace(encodeURIComponent("return this.held;"), encodeURIComponent("return ++this.held;"));
  const { failures, queries } = await reportOf({ ...HERE, machine, solo: true });
  expect(failures[0]?.result.violation?.message).toContain("The cause is an earlier query");
  expect([queries.threw, failures[0]?.trace.join()]).toEqual([0, expect.not.stringContaining("Violation")]);
});

it("does not call check, and warns of that unless a cluster does", async () => {
  const machine = holds({ members: "check: () => 'only holds at the end'" });
  const warnings = [expect.stringContaining("simulation.check was never called")];
  expect(await reportOf({ ...HERE, machine, solo: true })).toMatchObject({ failures: [], warnings });
  const passing = holds({ members: "check() {}" });
  expect(await reportOf({ ...HERE, seeds: [1, 1], forMs: 500, peers: 1, machine: passing })).toMatchObject({
    failures: [],
    warnings: [],
  });
});

it("applies the model", async () => {
  const machine = holds({
    members: "model: { init: () => 0, step: (state, input, output) => (output === 3 ? undefined : state) }",
  });
  const [failure] = (await reportOf({ ...HERE, machine, solo: true })).failures;
  expect([failure?.result.violation?.check, failure?.steps?.length]).toEqual(["linearizability", 3]);
});

it.each(["invariants: () => 'no'", "invariant: 'no'", "invariant: (one, other) => 'no'"])(
  "refuses %s",
  async (members) => {
    const simulating = reportOf({ ...HERE, machine: holds({ members }), solo: true });
    await expect(simulating).rejects.toThrow(/simulation\.invariants? would never be called/);
  },
);

it.each([true, false])("warns once of a TypeError, with its command and its stack, with solo: %s", async (solo) => {
  const machine = holds({ release: "if (id % 2) undefined[id]" });
  const { failures, warnings } = await reportOf({ ...HERE, seeds: [1, 2], forMs: 1_000, peers: 2, machine, solo });
  const warning = /^the command \{ op: 'release', id: \d+ \} threw TypeError: Cannot read.*\n +at \S*apply .*$/;
  expect([failures, warnings]).toEqual([[], [expect.stringMatching(warning)]]);
});

it.each<SimulateOptions>([
  {},
  {
    machine:
      "data:text/javascript,export default class { add() {} }; export const simulation = { calls: { add: () => [] } }",
  },
  { machine: TWICE, seeds: [1, 1], reduction: { keep: [] } },
])("refuses solo where it would run nothing: %#", async (options) => {
  await expect(simulate({ ...HERE, ...options, solo: true })).rejects.toMatchObject({ code: "ERR_INVALID_OPTION" });
});

it("the seeds have runs of tens to 10,000 commands, with gaps of a millisecond to hours", () => {
  const seeds = Array.from({ length: 100 }, (_, at) => at + 1);
  expect(new Set(seeds.flatMap((seed) => soloRunsOf(seed, 60_000)))).toEqual(new Set([30, 100, 300, 1_000, 10_000]));
  expect(Math.max(...[1, 2, 3].flatMap((seed) => soloRunsOf(seed, 2_000)))).toBe(30);
  const spans = seeds.map((seed) => drawSteps(seed, 30).at(-1)?.atMs ?? 0);
  expect(Math.max(...seeds.map((seed) => drawSteps(seed, 1_000).at(-1)?.atMs ?? 0))).toBeLessThan(4 * 86_400_000);
  expect([Math.min(...spans) < 50, Math.max(...spans) > 30 * 3_600_000]).toEqual([true, true]);
});

describe("on threads", () => {
  it.each([
    ["Promise.reject(new Error('lost'))", /unhandled.*lost/],
    ["process.exit(3)", /exited with code 3 while applying/],
    ["for (;;);", /stuck for 2000 ms while applying/],
  ])("catches %s, and shows its command", async (release, message) => {
    const options = { machine: holds({ release }), stuckMs: release.startsWith("for") ? 2_000 : 0 };
    const [failure] = (await reportOf({ ...options, seeds: [1, 1], threads: 1 })).failures;
    expect(failure?.result.violation?.message).toMatch(message);
    expect(failure?.steps?.at(-1)?.input).toMatchObject({ op: "release" });
    // A run that hangs is not shrunk.
    if (options.stuckMs === 0) expect(failure?.steps).toHaveLength(2);
  });

  it("the command line gives each further failure one line, and no fault after a failure", async () => {
    const write = vi.spyOn(process.stdout, "write").mockReturnValue(true);
    try {
      const machine = "test/tools/testing/simulator/fixtures/shared-counter.js";
      expect(await simulateSeeds(["--no-solo", "--threads", "2", "--peers", "3", "--machine", machine])).toBe(1);
      const printed = write.mock.calls.join("");
      expect(printed.match(/^seed \d+.*/gm)).toEqual([
        expect.stringMatching(/^seed 1: equal results/),
        expect.stringMatching(/^seed 2 fails equal results: flotilla simulate --seeds 2\.\.2 /),
      ]);
    } finally {
      write.mockRestore();
    }
  });
});
