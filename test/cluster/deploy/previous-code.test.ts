import { expect, test } from "vitest";
import { previousCodeOf } from "../../../src/cluster/deploy/admit.ts";
import { checksOf } from "../../../src/cluster/deploy/checks.ts";
import { fileOfCode } from "../../../src/cluster/deploy/kept/kept-release.ts";
import type { StoredVersions } from "../../../src/cluster/deploy/version-check.ts";
import type { Declaration } from "../../../src/machine/release/versions.ts";

const NEW = { version: 1, appliesSince: 1, inheritsVersion: false, isDurable: false, canMigrate: false, code: "new" };

const run = (index: number, code: string, lastCommand: number, more = {}) => ({
  index,
  mark: { version: 1, previous: 1, code, ...more },
  lastCommand,
});
const stateOf = (index: number, commandCode: string) => ({ index, version: 1, commandVersion: 1, commandCode });
const store = (name: string, fields: Partial<StoredVersions>) => ({
  ...{ name, state: undefined, runs: [], catchesUp: true, lastTerm: 1 },
  ...fields,
});
const KILLED = store("p1", { runs: [run(1, "old", 5)] });

function decide(stores: StoredVersions[], machine: Partial<Declaration> = {}, checkReplay = true) {
  const previous = previousCodeOf({ machine: { ...NEW, ...machine }, checks: checksOf(checkReplay) }, stores);
  return previous && `${previous.code} from ${previous.stores.map(({ name }) => name)}`;
}

test("other code with commands to replay runs first, under an equal or a higher version", () => {
  expect(decide([KILLED])).toBe("old from p1");
  expect(decide([KILLED], { version: 2, appliesSince: 1 })).toBe("old from p1");
  expect(decide([KILLED], { version: 2, appliesSince: 2 })).toBe("old from p1");
});

test("nothing runs for the same code, after a clean stop, before a lower version, or without the check", () => {
  expect(decide([KILLED], { code: "old" })).toBeUndefined();
  expect(decide([{ ...KILLED, state: stateOf(5, "old") }])).toBeUndefined();
  expect(decide([KILLED], { version: 0, appliesSince: 0 })).toBeUndefined();
  expect(decide([KILLED], {}, false)).toBeUndefined();
  expect(decide([store("p1", { runs: [run(1, "old", 5), run(6, "new", 0, { accepts: true })] })])).toBeUndefined();
});

test("a release that the run would not help is refused before it", () => {
  expect(() => decide([KILLED], { version: 2, appliesSince: 2, isDurable: true })).toThrow(/add a migrate method/);
});

test("only the peers of the last run can show that a package has changed", () => {
  const kept = new Map([[fileOfCode(NEW), { release: { why: "" }, changed: [] }]]);
  const [absent, present] = [
    store("p1", { runs: [run(1, "new", 5)] }),
    store("p2", { runs: [run(1, "new", 5), run(6, "new", 9)], lastTerm: 2 }),
  ];
  expect(decide([absent, { ...present, kept }])).toBe("new from p2");
  expect(decide([{ ...absent, kept }, present])).toBeUndefined();
});

test("the uncommitted commands of a peer that was absent do not choose the code", () => {
  const absent = store("p1", { runs: [run(1, "older", 50)] });
  const present = store("p2", {
    runs: [run(1, "older", 5), run(6, "old", 9)],
    state: stateOf(5, "older"),
    lastTerm: 2,
  });
  expect(decide([absent, present])).toBe("old from p2");
});

test("code does not run on a state that a later release has written", () => {
  expect(decide([KILLED, store("p2", { state: stateOf(9, "later"), lastTerm: 2 })])).toBeUndefined();
  expect(decide([KILLED, store("p2", { state: stateOf(9, "old"), lastTerm: 2 })])).toBe("old from p2");
});
