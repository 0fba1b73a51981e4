import { once } from "node:events";
import { Worker } from "node:worker_threads";
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import {
  createStatusTable,
  type PeerFields,
  type PeerState,
  StatusTable,
} from "../../../src/actors/shared/status-table.ts";
import { firstRoster } from "../../../src/actors/transport/roster.ts";

const PEERS = ["a", "b", "c"];
const ROSTER = firstRoster(PEERS);

const FIELDS: PeerFields = {
  role: "leader",
  currentTerm: 4,
  votedFor: "b",
  leader: "b",
  commitIndex: 2 ** 40,
  lastApplied: 11,
  firstIndex: 3,
  lastIndex: 14,
  snapshotIndex: 2,
  logBytes: 12_345,
  incarnation: 6,
};

const peer = fc.constantFrom(...PEERS);
const index = fc.maxSafeNat();
const fields: fc.Arbitrary<PeerFields> = fc.record({
  role: fc.constantFrom("follower", "pre-candidate", "candidate", "leader"),
  currentTerm: index,
  votedFor: fc.option(peer, { nil: undefined }),
  leader: fc.option(peer, { nil: undefined }),
  commitIndex: index,
  lastApplied: index,
  firstIndex: index,
  lastIndex: index,
  snapshotIndex: index,
  logBytes: index,
  incarnation: index,
});

/** Two status tables that share a buffer, like those of two threads. */
function twoBoards() {
  const buffer = createStatusTable(ROSTER);
  return { buffer, writer: new StatusTable(buffer, ROSTER), reader: new StatusTable(buffer, ROSTER) };
}

describe("the status table", () => {
  test("shows a peer that has never run as down", () => {
    expect(twoBoards().reader.status("b")).toEqual({
      id: "b",
      isLearner: false,
      state: "down",
      role: "follower",
      currentTerm: 0,
      votedFor: undefined,
      leader: undefined,
      commitIndex: 0,
      lastApplied: 0,
      firstIndex: 0,
      lastIndex: 0,
      snapshotIndex: 0,
      logBytes: 0,
      incarnation: 0,
    });
  });

  test("shows the last report of each peer to all threads", async () => {
    await fc.assert(
      fc.property(fc.array(fc.tuple(peer, fields), { maxLength: 12 }), (reports) => {
        const { writer, reader } = twoBoards();
        const last = new Map<string, PeerFields>();
        for (const id of PEERS) writer.setState(id, "up");
        for (const [id, report] of reports) {
          writer.publish(id, report);
          last.set(id, report);
          for (const [known, expected] of last) {
            expect(reader.status(known)).toEqual({ id: known, isLearner: false, state: "up", ...expected });
          }
        }
      }),
    );
  });

  test.each<[PeerState, boolean]>([
    ["up", true],
    ["paused", true],
    ["down", false],
    ["wedged", false],
    ["given-up", false],
  ])("shows a peer that is %s as the leader: %s", (state, leads) => {
    const { writer, reader } = twoBoards();
    writer.publish("b", FIELDS);
    writer.setState("b", state);
    const shown = leads ? FIELDS : { ...FIELDS, role: "follower", leader: undefined };
    expect(reader.status("b")).toEqual({ id: "b", isLearner: false, state, ...shown });
  });

  test("shows the last complete report if a thread dies while it writes one", () => {
    const { writer, reader } = twoBoards();
    writer.setState("b", "up");
    const killed = {
      ...FIELDS,
      currentTerm: 99,
      commitIndex: 99,
      get lastIndex(): number {
        throw new Error("killed");
      },
    };
    for (let term = 1; term <= 4; term++) {
      const report = { ...FIELDS, currentTerm: term };
      writer.publish("b", report);
      expect(() => writer.publish("b", killed)).toThrow("killed");
      expect(reader.status("b")).toEqual({ id: "b", isLearner: false, state: "up", ...report });
    }
  });

  test("shows the reports of a new thread after the old one died while it wrote one", () => {
    const { buffer, writer, reader } = twoBoards();
    const killed = {
      ...FIELDS,
      get incarnation(): number {
        throw new Error("killed");
      },
    };
    expect(() => writer.publish("b", killed)).toThrow("killed");
    const restarted = new StatusTable(buffer, ROSTER);
    restarted.setState("b", "up");
    restarted.publish("b", { ...FIELDS, incarnation: 7 });
    expect(reader.status("b")).toEqual({ id: "b", isLearner: false, state: "up", ...FIELDS, incarnation: 7 });
  });

  test("still works when the number of reports exceeds 31 bits", () => {
    const { buffer, writer, reader } = twoBoards();
    writer.setState("a", "up");
    new Int32Array(buffer)[1] = 2 ** 31 - 2;
    for (let term = 1; term <= 5; term++) {
      writer.publish("a", { ...FIELDS, currentTerm: term });
      expect(reader.status("a").currentTerm).toBe(term);
    }
  });

  test("refuses unknown names", () => {
    expect(() => twoBoards().writer.status("x")).toThrow('"x"');
  });

  test("never shows a peer's successor under its name, to a reader whose roster is out of date", () => {
    const { writer, reader } = twoBoards();
    writer.publish("b", FIELDS);
    const slot = { id: "d", position: 1, serial: 4 };
    writer.reset(slot);
    writer.setRoster([...ROSTER.filter(({ id }) => id !== "b"), slot]);
    expect(writer.status("d")).toMatchObject({ state: "down", currentTerm: 0 });
    for (const id of ["a", "d"]) {
      writer.setState(id, "up");
      writer.publish(id, { ...FIELDS, leader: "d" });
    }
    expect(writer.status("a")).toMatchObject({ leader: "d", votedFor: undefined });
    expect(reader.status("a").leader).toBeUndefined();
    expect(reader.status("b")).toMatchObject({ state: "down", currentTerm: 0 });
  });
});

test("a reader never sees a mixture of two reports, even if another thread writes them fast", async () => {
  const { buffer, reader } = twoBoards();
  const REPORTS = 200_000;
  const source = new URL("../../../src/actors/shared/status-table.ts", import.meta.url).href;
  const boot = `
    import { workerData } from "node:worker_threads";
    const { StatusTable } = await import(${JSON.stringify(source)});
    const { buffer, peers, reports } = workerData;
    const table = new StatusTable(buffer, peers);
    table.setState("b", "up");
    for (let n = 1; n <= reports; n++) {
      table.publish("b", {
        role: "leader", currentTerm: n, votedFor: "a", leader: "a", commitIndex: n * 2 ** 20, lastApplied: n,
        firstIndex: n, lastIndex: n, snapshotIndex: n, logBytes: n, incarnation: n,
      });
    }`;
  const worker = new Worker(new URL(`data:text/javascript,${encodeURIComponent(boot)}`), {
    workerData: { buffer, peers: ROSTER, reports: REPORTS },
  });
  const exited = once(worker, "exit");
  let running = true;
  exited.then(
    () => {
      running = false;
    },
    () => {
      running = false;
    },
  );
  let seen = 0;
  while (running && seen < REPORTS) {
    for (let reading = 0; reading < 1_000; reading++) {
      const { currentTerm, commitIndex, lastApplied, firstIndex, lastIndex, snapshotIndex, logBytes, incarnation } =
        reader.status("b");
      const parts = [commitIndex / 2 ** 20, lastApplied, firstIndex, lastIndex, snapshotIndex, logBytes, incarnation];
      if (parts.some((part) => part !== currentTerm)) expect(parts).toEqual(parts.map(() => currentTerm));
      if (currentTerm < seen) expect(currentTerm).toBeGreaterThanOrEqual(seen);
      seen = currentTerm;
    }
    await new Promise((resolve) => setImmediate(resolve));
  }
  await exited;
  expect(reader.status("b").currentTerm).toBe(REPORTS);
});
