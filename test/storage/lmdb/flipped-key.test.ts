import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { open } from "../../../src/index.ts";
import { dataFile } from "../../../src/storage/lmdb/lmdb-file.ts";
import { flipBit, liveFields } from "../fixtures/live-bits.ts";
import { temporaryFolder } from "../fixtures/stores.ts";

class Account {
  balance = 0;

  add(amount: number): number {
    this.balance += amount;
    return this.balance;
  }
}

test("a peer with a flipped bit in a key stops instead of missing it, and is replaced", async () => {
  const folder = temporaryFolder();
  onTestFinished(() => folder.remove());
  const options = { directory: folder.path, electionMs: [1_000, 2_000] as const };
  const ids = ["account-a", "account-m", "account-x"];
  const first = await open({ Account }, options);
  try {
    for (const id of ids) await first.Account.get(id, { timeoutMs: 60_000 }).add(100);
  } finally {
    await first.stop();
  }
  // "account-m" becomes "account-l". The keys stay in order, so only the record's checksum shows the damage.
  const file = dataFile(join(folder.path, "p1"));
  const keys = liveFields(file).get("machine leaf key") ?? [];
  const damaged = keys.filter(({ near }) => near.endsWith("account-m\0"));
  expect(damaged).toHaveLength(1);
  for (const { at, length } of damaged) flipBit(file, at + length - 2, 0);

  const lines: string[] = [];
  const log = (line: string) => void lines.push(line);
  const logger = { debug() {}, info() {}, warn: log, error: log };
  const second = await open({ Account }, { ...options, verify: "ends", logger });
  try {
    const hasStopped = () => lines.some((line) => line.includes("p1") && line.includes("ERR_STORAGE_CORRUPT"));
    // If p1 wins the first election, it can meet the damage before `open` has resolved.
    await vi.waitFor(async () => hasStopped() || (await second.supervisor.transferLeadership("p1")), 60_000);
    for (const id of ids) expect(await second.Account.get(id, { timeoutMs: 60_000 }).add(1)).toBe(101);
    await expect.poll(hasStopped).toBe(true);
  } finally {
    await second.stop();
  }

  const app = await open({ Account }, { ...options, repair: true });
  try {
    await vi.waitFor(() => expect(app.supervisor.configuration.voters).toEqual(["p2", "p3", "p1-r1"]), 60_000);
    await vi.waitFor(() => app.supervisor.transferLeadership("p1-r1"), 60_000);
    for (const id of ids) expect(await app.Account.get(id, { timeoutMs: 60_000 }).add(1)).toBe(102);
  } finally {
    await app.stop();
  }
});
