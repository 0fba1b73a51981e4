import { afterEach, expect, it } from "vitest";
import { constructorSeedOf, formerOfHosts, pastOf } from "../../src/hosts/constructor-seed.ts";
import { commandWord, type FormerCluster, runAt, seedCommands } from "../../src/machine/command-clock.ts";

const MOVED = [{ cluster: "directory", lastIndex: 5 }];

afterEach(() => seedCommands(""));

function draw(index: number, cluster: string, former?: readonly FormerCluster[]): number | undefined {
  seedCommands(cluster, former);
  return runAt({ index, time: 0 }, commandWord);
}

it.each([
  ["that hosts have created", undefined],
  ["that an earlier version has moved", MOVED],
  ["that this version has moved", pastOf(MOVED, ["own"])],
])("a backup of a prefix %s keeps the seeds of the constructor, migrations and commands", (_, past) => {
  const former = [...(formerOfHosts("hosts", past, ["own"]) ?? []), { cluster: "hosts", lastIndex: 9 }];
  expect(draw(0, "restored", former)).toBe(draw(0, constructorSeedOf(past)));
  for (const index of [-3, -1, 1, 5, 6, 9]) expect(draw(index, "restored", former)).toBe(draw(index, "hosts", past));
});

it("leaves the lineage of a built-in state machine as it is", () => {
  expect(pastOf(MOVED, ["objects"])).toEqual(MOVED);
  expect(formerOfHosts("hosts", undefined, ["map"])).toBeUndefined();
});
