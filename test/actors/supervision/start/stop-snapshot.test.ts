import { describe, expect, test } from "vitest";
import { Intake } from "../../../../src/actors/shared/intake.ts";
import { stopStallMs } from "../../../../src/actors/supervision/start/stop-snapshot.ts";
import { type StopFacts, takesStopSnapshot } from "../../../../src/cluster/deploy/stop-rules.ts";
import { pack } from "../../../../src/machine/codec/codec.ts";
import { hasCommand } from "../../../../src/machine/release/versions.ts";
import { packOpenSession } from "../../../../src/machine/sessions.ts";
import { EntryKind, packEntries } from "../../../../src/raft/entry.ts";

const USUAL = { snapshotEvery: 10, isTemporary: false, isDemanded: false, hasOwnCommands: true, wasEmpty: false };

test.each<[Partial<StopFacts>, boolean]>([
  [{}, true],
  [{ snapshotEvery: 0 }, false],
  [{ isTemporary: true }, false],
  [{ hasOwnCommands: false }, false],
  [{ isDemanded: true, snapshotEvery: 0 }, true],
  [{ isDemanded: true, hasOwnCommands: false }, true],
  [{ isDemanded: true, hasOwnCommands: false, wasEmpty: true }, false],
])("with %o, whether a stop takes a snapshot is %s", (facts, takes) => {
  expect(takesStopSnapshot({ ...USUAL, ...facts })).toBe(takes);
});

test("a stop outwaits a call that the watchdog allows, and has a limit without a watchdog", () => {
  expect(stopStallMs({ stuckMs: 60_000, electionMs: [150, 300] })).toBeGreaterThan(60_000);
  expect(stopStallMs({ stuckMs: 0, electionMs: [150, 300] })).toBe(30_000);
});

describe("the intake", () => {
  const command = packEntries(EntryKind.command, [pack(1)]);

  test("knows of a command that it has admitted, and refuses all later ones", () => {
    const intake = new Intake();
    expect([intake.admit(() => hasCommand(command)), intake.isClosed]).toEqual([true, false]);
    expect(new Intake(intake.buffer).close()).toBe(true);
    expect([intake.admit(() => hasCommand(command)), intake.isClosed]).toEqual([false, true]);
  });

  test("counts neither the opening of a session nor a refused command", () => {
    const intake = new Intake();
    expect(intake.admit(() => hasCommand(packEntries(EntryKind.sessionCommand, [packOpenSession(7, 60_000)])))).toBe(
      true,
    );
    expect([intake.close(), intake.admit(() => hasCommand(command)), intake.close()]).toEqual([false, false, false]);
  });
});
