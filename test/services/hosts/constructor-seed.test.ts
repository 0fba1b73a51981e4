import { afterEach, expect, it } from "vitest";
import { commandWord, type FormerCluster, runAt, seedCommands } from "../../../src/machine/clock/command-clock.ts";
import { constructorSeedOf, formerOfHosts, newPast, pastOf } from "../../../src/services/hosts/constructor-seed.ts";
import { type BackupHeader, INITIAL_STATE } from "../../../src/storage/backup/backup-format.ts";

const MOVED = [{ cluster: "directory", lastIndex: 5 }];
const HEADER: BackupHeader = {
  flotilla: "",
  time: "",
  cluster: "directory",
  peers: ["p1"],
  machineKinds: ["own"],
  currentTerm: 1,
  state: null,
  lastIndex: 5,
};

afterEach(() => seedCommands(""));

function draw(index: number, cluster: string, former?: readonly FormerCluster[]): number | undefined {
  seedCommands(cluster, former);
  return runAt({ index, time: 0 }, commandWord);
}

it.each([
  ["that hosts of an earlier version have created", undefined],
  ["that hosts have created", newPast()],
  ["that was restored from a backup of hosts, and moved", [...newPast(), ...MOVED]],
  ["that an earlier version has moved", MOVED],
  ["that this version has moved", pastOf(HEADER)],
])("a backup of a prefix %s keeps the seeds of the constructor, migrations and commands", (_, past) => {
  const former = [...(formerOfHosts("hosts", past, ["own"]) ?? []), { cluster: "hosts", lastIndex: 9 }];
  expect(draw(0, "restored", former)).toBe(draw(0, constructorSeedOf(past)));
  for (const index of [-3, -1, 1, 5, 6, 9]) expect(draw(index, "restored", former)).toBe(draw(index, "hosts", past));
});

const HOSTS = { cluster: "hosts", lastIndex: 5 };

it.each([
  ["keeps their seed", [HOSTS], 5, ""],
  ["has the directory's seed once that has run", [HOSTS], 6, "hosts"],
  ["has the seed of the directory that they came from", [...MOVED, HOSTS], 5, "directory"],
])("a move of a restored backup that does not record the seed of its hosts %s", (_, former, lastIndex, seed) => {
  expect(constructorSeedOf(pastOf({ ...HEADER, state: INITIAL_STATE, former, lastIndex }))).toBe(seed);
});

it.each([
  ["keeps the seed of hosts if they may have written it", 4, 5, ""],
  ["has the directory's seed once that has run", 4, 6, "hosts"],
  ["has the directory's seed in a term that hosts never have", 3, 5, "hosts"],
])("a move of a restored snapshot %s", (_, term, lastIndex, seed) => {
  const state = { ...INITIAL_STATE, index: 5, term };
  expect(constructorSeedOf(pastOf({ ...HEADER, state, former: [HOSTS], lastIndex }))).toBe(seed);
});

it("a new prefix keeps its seed if its backup is restored and moved before it has run", () => {
  const past = newPast();
  const former = [...(formerOfHosts("hosts", past, ["own"]) ?? []), HOSTS];
  expect(constructorSeedOf(pastOf({ ...HEADER, state: INITIAL_STATE, former }))).toBe(constructorSeedOf(past));
});

it("leaves the lineage of a built-in state machine as it is", () => {
  expect(pastOf({ ...HEADER, machineKinds: ["objects"] })).toEqual(MOVED);
  expect(formerOfHosts("hosts", undefined, ["map"])).toBeUndefined();
});
