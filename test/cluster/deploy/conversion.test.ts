import { expect, test } from "vitest";
import { checksOf } from "../../../src/cluster/deploy/checks.ts";
import type { VersionReport } from "../../../src/cluster/deploy/stored-versions.ts";
import { VersionAdmission } from "../../../src/cluster/deploy/version-admission.ts";

const DECLARED = { appliesSince: 0, inheritsVersion: false, canMigrate: false, isDurable: false };

/** A store with a state of this entry, whose log has commands of version 0 up to entry 50. */
function stored(index: number, version: number, storesState = true): VersionReport {
  return {
    machine: { ...DECLARED, version, storesState, code: `v${version}` },
    state: { index, version: 0, commandVersion: 0, commandCode: "v0" },
    runs: [
      { index: 0, mark: undefined, lastCommand: 0 },
      { index: 2, mark: { version: 0, previous: 0, code: "v0" }, lastCommand: 50 },
    ],
  };
}

/** The terms of three voters, and of a fourth that opens after the start. */
function termsOf(indexes: readonly number[], version: number, storesState = true) {
  const admission = new VersionAdmission(() => {});
  const open = (at: number) => admission.opened(`p${at}`, stored(indexes[at] ?? 0, version, storesState), true);
  for (const at of [0, 1, 2]) open(at);
  const terms = indexes.map((_, at) => {
    if (at > 2) open(at);
    admission.admit(`p${at}`, 4, checksOf(true));
    return admission.oneStateOf(`p${at}`);
  });
  return { awaited: terms.map((one) => one?.minStateIndex), accepts: terms[0]?.accepts };
}

test("a higher version replaces the other states, also that of an absent peer, and says so in its marks", () => {
  expect(termsOf([30, 40, 40, 45], 1)).toEqual({ awaited: [40, 0, 0, 46], accepts: true });
});

test("after a clean stop, only a peer that was absent gets another state", () => {
  expect(termsOf([50, 50, 50, 45], 1)).toEqual({ awaited: [0, 0, 0, 50], accepts: false });
});

test("the same code, and a machine with its own snapshots, keep their states", () => {
  const kept = { awaited: [0, 0, 0, 0], accepts: false };
  expect([termsOf([30, 40, 40, 45], 0), termsOf([30, 40, 40, 45], 1, false)]).toEqual([kept, kept]);
});
