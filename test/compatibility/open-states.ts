import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished } from "vitest";
import {
  type ReplicatedObject,
  type ReplicateOnHostsOptions,
  type ReplicateOptions,
  replicate,
} from "../../src/index.ts";
import { ARGUMENT, KEYS_OF_BYTES, LEDGER, LEDGER_EVENTS, LEDGER_STATE, type Ledger } from "./states.ts";
import { unpackFile } from "./versions.ts";

/** How a ledger was written: how often `draw` was called at least, and whether it has typed arrays. */
const KINDS = {
  snapshot: { draws: 0, hasBytes: true },
  stopped: { draws: 0, hasBytes: false },
  log: { draws: 2, hasBytes: true },
  killed: { draws: 3, hasBytes: true },
};

/** Matches the position of an event that follows a restore. */
export const BEYOND_GAP = { asymmetricMatch: (position: number) => position > 2 ** 36 };

export type LedgerKind = keyof typeof KINDS;

/** Unpacks an archive in `data` into a directory that is removed after the test. */
export function unpackAside(file: string): string {
  const directory = mkdtempSync(join(tmpdir(), "flotilla-promises-test-"));
  onTestFinished(() => rmSync(directory, { recursive: true, force: true }));
  unpackFile(new URL(`data/${file}`, import.meta.url), directory);
  return directory;
}

/** Checks the whole content of a stored ledger and its events, writes to it, and checks it again after a restart. */
export async function checkLedger(
  options: ReplicateOptions<typeof Ledger> | ReplicateOnHostsOptions<typeof Ledger>,
  kind: LedgerKind,
  source: URL | typeof Ledger = LEDGER,
  isRestored = false,
): Promise<void> {
  const open = () => replicate<typeof Ledger>(source, { argument: ARGUMENT, ...options });
  const added = { event: LEDGER_STATE.last, position: isRestored ? BEYOND_GAP : LEDGER_EVENTS.length + 1 };
  {
    await using ledger = await open();
    await expectLedger(ledger, kind, LEDGER_EVENTS);
    await ledger.object.enter("new", 1);
    await ledger.object.announce(added.event);
  }
  await using ledger = await open();
  expect(await ledger.object.strike("new")).toBe(true);
  await expectLedger(ledger, kind, [...LEDGER_EVENTS, added]);
}

/** Checks the content of an open ledger. */
export async function expectLedger(
  ledger: ReplicatedObject<typeof Ledger>,
  kind: LedgerKind,
  events: readonly object[] = LEDGER_EVENTS,
): Promise<void> {
  const { draws, hasBytes } = KINDS[kind];
  const expected = new Map(
    [...LEDGER_STATE.entries].filter(([key]) => hasBytes || !KEYS_OF_BYTES.includes(key as number)),
  );
  const { drawn, told, ...state } = await ledger.object.all();
  expect(state).toStrictEqual({ ...LEDGER_STATE, entries: expected });
  const { entries, marks } = state as typeof LEDGER_STATE;
  expect([...entries.keys(), ...marks]).toEqual([...expected.keys(), ...LEDGER_STATE.marks]);
  expect(drawn, "what the replay has drawn").toEqual(told);
  expect(drawn.length).toBeGreaterThanOrEqual(draws);
  let after = 0;
  for (const expected of events) {
    const { value } = await ledger.events({ after }).next();
    expect(value).toEqual({ eventId: expect.any(String), ...expected });
    after = value?.position ?? 0;
  }
}
