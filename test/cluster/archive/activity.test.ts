import { expect, test } from "vitest";
import { type ArchiveOptions, open } from "../../../src/index.ts";
import { encode } from "../../../src/machine/codec/codec.ts";
import { ADD_ACTIVITY, expendableIn } from "../../../src/machine/expendable.ts";
import { packOpenSession, packSessionCommand } from "../../../src/machine/sessions.ts";
import { EntryKind, EntryReader, packEntries, parseBatch } from "../../../src/raft/entry.ts";
import { PATIENT, raftError } from "../../actors/fixtures/cluster.ts";
import { compiled } from "../../built/compiled.ts";
import { filesIn, newPlace, ON_REQUEST, problemLog } from "./fixtures/clusters.ts";
import type Classes from "./fixtures/counter.ts";

const FIGURES = [ADD_ACTIVITY, "writer", 1, Date.now(), []];

test("only figures, and session entries without a command, are expendable, and only in the object store", () => {
  const isExpendable = (kind: EntryKind, data: Uint8Array) => {
    const entries = new EntryReader(parseBatch(packEntries(kind, [data])), 0);
    return entries.next() && expendableIn("objects")?.(entries);
  };
  const header = { session: 5, sequence: 1, acknowledged: 1, owner: 7 };
  const inSession = (command: unknown) =>
    isExpendable(EntryKind.sessionCommand, packSessionCommand(header, encode(command, "command", 100)));
  expect(inSession(FIGURES)).toBe(true);
  expect(isExpendable(EntryKind.sessionCommand, packOpenSession(7, 1_000))).toBe(true);
  const others = [[], [ADD_ACTIVITY - 1, []], [ADD_ACTIVITY + 1], [[ADD_ACTIVITY]], ADD_ACTIVITY, "\x15"];
  expect(others.filter(inSession)).toEqual([]);
  for (const kind of [EntryKind.noop, EntryKind.configuration, EntryKind.command])
    expect(isExpendable(kind, packOpenSession(7, 1_000))).toBe(false);
  expect((["own", "map", "durable-map", "etcd"] as const).filter(expendableIn)).toEqual([]);
});

test("nothing waits for figures to be archived, and they make no read-only owner write", async () => {
  const { directory, url, unplug } = newPlace();
  const { logger, problems } = problemLog();
  const archive: ArchiveOptions = { url, wait: "all", ...ON_REQUEST };
  const start = (readOnly: boolean) =>
    open<typeof Classes>(compiled("test/cluster/archive/fixtures/counter.ts"), {
      directory,
      archive,
      attach: true,
      readOnly,
      logger,
    });
  const addFigures = (app: Awaited<ReturnType<typeof start>>) => app.cluster.session().propose(FIGURES, PATIENT);
  let plugIn: () => void;
  {
    await using app = await start(false);
    await app.Counter.get("a", PATIENT).add();
    await app.archived(PATIENT);
    plugIn = unplug();
    await addFigures(app);
    expect(await app.Counter.get("a").read()).toBe(1);
    expect(await app.health()).toMatchObject({ status: expect.not.stringMatching("failing"), archiveLagMs: 0 });
  }
  expect(problems.join()).not.toContain("the last commands");
  plugIn();

  const before = filesIn(url);
  await using owner = await start(true);
  await using guest = await start(false);
  await addFigures(guest);
  await guest.archived(PATIENT);
  for (const app of [owner, guest]) expect(await app.Counter.get("a", PATIENT).read()).toBe(1);
  expect(filesIn(url)).toEqual(before);

  await guest.Counter.get("a", PATIENT).add();
  plugIn = unplug();
  const write = guest.Counter.get("a", PATIENT).add();
  await expect.poll(async () => (await owner.health({ timeoutMs: 200 })).archiveLagMs).toBeGreaterThan(0);
  await addFigures(guest);
  await expect
    .poll(async () => (await raftError(owner.Counter.get("a", { timeoutMs: 200 }).read())).message)
    .toMatch(/^not archived/);
  plugIn();
  await write;
});
