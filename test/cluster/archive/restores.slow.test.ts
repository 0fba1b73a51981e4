import { existsSync, readdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { expect, test } from "vitest";
import { open, replicate, restore, Supervisor } from "../../../src/index.ts";
import { inspectStore } from "../../../src/storage/inspection/inspect-store.ts";
import { PATIENT, raftError, startCluster } from "../../actors/fixtures/cluster.ts";
import { append, filesIn, moment, newDirectory, newPlace, ON_REQUEST, problemLog } from "./fixtures/clusters.ts";

const { logger } = problemLog();
const fixture = (name: string) => new URL(`./fixtures/${name}.ts`, import.meta.url);
const TAKEN_OVER = "has taken over the archive";

class Invoice {
  static indexes = { byStatus: ["status"] };
  status = "open";
  cents = 0;
  add(cents: number): number {
    this.cents += cents;
    return this.cents;
  }
}

/** Expects a start in an empty directory to be refused, and to leave that and the archive as they were. */
async function expectRefusal(url: string, start: (directory: string) => Promise<unknown>, text: string) {
  const [directory, before] = [newDirectory(), filesIn(url)];
  const message = await start(directory).then(String, (error: Error) => error.message);
  expect(message).toContain(text);
  expect(message).not.toContain(TAKEN_OVER);
  expect([existsSync(directory), filesIn(url)]).toEqual([false, before]);
}

test("a release that open() refuses does not take over, and the next one continues the log from one replay", async () => {
  const { directory, url } = newPlace();
  const options = { logger, archive: { url, restore: true, ...ON_REQUEST } };
  await using old = await open({ Invoice }, { ...options, directory, peers: 1 });
  await old.Invoice.get("1").add(1);
  await old.archived(PATIENT);
  class OtherIndex extends Invoice {
    static override indexes = { byStatus: ["status", "cents"] };
  }
  const refusals = {
    "the index byStatus of Invoice is stored as": (directory: string) =>
      open({ Invoice: OtherIndex }, { ...options, directory }),
    "the data is that of open()": (directory: string) => replicate(class {}, { ...options, directory }),
    "needs the name stop": (directory: string) => open(fixture("reserved-name"), { ...options, directory }),
  };
  for (const [text, start] of Object.entries(refusals)) await expectRefusal(url, start, text);
  await old.Invoice.get("1").add(2);
  await old.archived(PATIENT);

  class MoreIndexes extends Invoice {
    static override indexes = { byStatus: ["status"], byCents: ["cents"] };
  }
  const bases = readdirSync(join(url, "bases"));
  await using next = await open({ Invoice: MoreIndexes }, { ...options, directory: newDirectory() });
  expect(await next.Invoice.get("1").add(4)).toBe(7);
  await next.archived(PATIENT);
  expect(readdirSync(join(url, "bases"))).toEqual(bases);

  const copy = newDirectory();
  const { peers, lastIndex } = await restore(url, copy);
  expect(peers).toEqual(["p1", "p2", "p3"]);
  for (const peer of peers) {
    const report = await inspectStore(join(copy, peer), {});
    expect(report).toMatchObject({ problems: [], applied: { index: lastIndex }, snapshot: { index: lastIndex } });
  }
  await using opened = await open({ Invoice: MoreIndexes }, { directory: copy, logger });
  expect((await opened.Invoice.find("byCents", { where: [7] })).items).toHaveLength(1);
});

test("a release that cannot load the object of replicate() does not take over", async () => {
  class Counter {
    static version = 2;
    count = 0;
    add(): number {
      return ++this.count;
    }
  }
  const { directory, url } = newPlace();
  const options = { logger, peers: 1, archive: { url, restore: true, wait: "all", ...ON_REQUEST } } as const;
  await using old = await replicate(Counter, { ...options, directory });
  await old.object.add();
  await old.archived(PATIENT);
  class Broken extends Counter {
    static override version = 3;
    migrate(): never {
      throw new Error("a bad migration");
    }
  }
  await expectRefusal(url, (directory) => replicate(Broken, { ...options, directory }), "a bad migration");
});

test("a state machine is loaded before the takeover, and a later error says that it has taken over", async () => {
  const { directory, url } = newPlace();
  const module = fixture("versioned-machine");
  const options = { peers: 1, machine: { module, options: 2 }, archive: { url, restore: true, ...ON_REQUEST } };
  {
    await using first = await startCluster({ ...options, directory, archive: undefined });
    await first.propose(null, PATIENT);
    await first.peer("p1").snapshot();
  }
  {
    await using old = await startCluster({ ...options, directory });
    await old.archived(PATIENT);
  }
  const machines = {
    "cannot be loaded": { module: fixture("missing") },
    "cannot be constructed: no version": { module },
    "written by version 2 of the state machine, this is 1": { module, options: 1 },
  };
  for (const [text, machine] of Object.entries(machines)) {
    await expectRefusal(url, (directory) => Supervisor.start({ ...options, directory, machine }), text);
  }
  const record = join(dirname(url), "file");
  writeFileSync(record, "");
  const error = await raftError(Supervisor.start({ ...options, directory: newDirectory(), record, restart: false }));
  expect(error.message.split(`${TAKEN_OVER} ${url}`)).toHaveLength(2);
});

test("a required restore with attach leaves neither a directory nor an archive", async () => {
  const { directory, url } = newPlace();
  const start = Supervisor.start({ directory, attach: true, archive: { url, restore: "required" } });
  expect((await raftError(start)).message).toContain("first deploy");
  expect([directory, url].filter(existsSync)).toEqual([]);
});

test("a restore has the peers of its time, after changes of the members and after takeovers", async () => {
  const { directory, url } = newPlace();
  const peersAt = async (at?: Date) => (await restore(url, newDirectory(), { at })).peers;
  await using cluster = await startCluster({ directory, peers: ["a"], archive: url });
  await append(cluster, "x");
  await cluster.archived(PATIENT);
  const alone = await moment();
  await cluster.addPeer({ id: "b" });
  const grown = await moment();
  await append(cluster, "y");
  await cluster.archived(PATIENT);
  await cluster.stop();
  expect([await peersAt(alone), await peersAt(grown)]).toEqual([["a"], ["a", "b"]]);

  const successor = newDirectory();
  const { cluster: id } = await restore(url, successor, { takeOver: true });
  // As if it had been killed just before its end.
  const marker = { peers: ["a", "b"], cluster: id, directory: id, source: `${url} with a takeover` };
  writeFileSync(join(successor, ".restoring"), JSON.stringify(marker));
  expect(await restore(url, successor, { takeOver: true })).toMatchObject({ isResumed: true, peers: ["a", "b"] });
  // The app's options name the peers that it began with.
  await (await startCluster({ directory: successor, peers: ["a"], archive: url })).stop();
  expect((await raftError(startCluster({ directory: successor, peers: 5 }))).message).toContain("restore --peers");

  await restore(url, newDirectory(), { takeOver: true, peers: ["c"] });
  expect([await peersAt(grown), await peersAt()]).toEqual([["a", "b"], ["c"]]);
  await restore(url, newDirectory(), { takeOver: true, at: alone, peers: ["d"] });
  expect(await peersAt()).toEqual(["d"]);
});
