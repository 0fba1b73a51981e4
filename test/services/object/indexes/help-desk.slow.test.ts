import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { restore } from "../../../../src/actors/app/backups.ts";
import { showOverview } from "../../../../src/cli/objects/show.ts";
import { open } from "../../../../src/index.ts";
import { startEtcd } from "../../../../src/services/etcd/index.ts";
import { readObjects } from "../../../../src/services/object/data/stored-objects.ts";
import { temporaryFolder } from "../../../actors/fixtures/cluster.ts";
import { all } from "../fixtures/classes.ts";
import classes from "../fixtures/help-desk.ts";
import { exportOf, importOf } from "../transfer.ts";

// Queries, rates and RetryLater in each way to run objects, and in each copy of their data.

const MODULE = new URL("../fixtures/help-desk.ts", import.meta.url);
const PATIENT = { timeoutMs: 60_000 };
const RATE = { max: 2, perMs: 3_600_000 };

async function onEtcd() {
  const server = await startEtcd({ peers: 1 });
  onTestFinished(() => server.stop());
  return { etcd: { hosts: server.hosts, prefix: "desk/" } };
}

test.each([
  ["attached apps", classes, () => ({ directory: temporaryFolder(), peers: 1, attach: true })],
  ["threads of their own", MODULE, () => ({ directory: temporaryFolder(), peers: 1, attach: true })],
  ["hosts on etcd", classes, onEtcd],
])("two %s share a help desk", async (_, source, optionsOf) => {
  const options = (await optionsOf()) as object;
  await using one = await open(source as typeof classes, options);
  await using other = await open(source as typeof classes, options);
  const ticket = (at: number) => (at % 2 === 0 ? one : other).Ticket.get(`${at}`, PATIENT);

  const calls = Array.from({ length: 40 }, (_, at) => ticket(at).submit(`customer ${at % 5}`));
  const failures = (await Promise.allSettled(calls)).filter((outcome) => outcome.status === "rejected");
  expect(failures.map(({ reason }) => reason.message)).toEqual(Array(25).fill("too many"));
  expect(await Promise.all([ticket(100).countAll(), ticket(101).countAll()])).toEqual([15, 15]);

  await Promise.all([50, 51].map((at) => ticket(at).set({ tags: ["a", "b"], cents: 5n })));
  expect(await other.Ticket.sum("byTag", "cents", { where: ["acme", "b"], filter: { status: "new" } })).toBe(10n);
  const groups = ["a", "b"].map((tag) => ({ key: [tag], count: 2, sum: 10n }));
  for (const app of [one, other])
    expect(await app.Ticket.groups("byTag", { by: ["tags"], sum: "cents" })).toEqual(groups);

  await ticket(60).remindFrom(Date.now() + 500, { attempts: 1 });
  await vi.waitFor(async () => expect(await one.Ticket.sum("byNumber", "remindedAt")).toBeGreaterThan(0), 20_000);

  const times: number[] = [];
  const start = Date.now();
  await one.work("mail", () => times.push(Date.now()), { rate: { max: 2, perMs: 300 } });
  await other.work("mail", () => times.push(Date.now()));
  await Promise.all(Array.from({ length: 7 }, () => other.enqueue("mail", 0)));
  await vi.waitFor(() => expect(times).toHaveLength(7), 20_000);
  expect((times[6] as number) - start).toBeGreaterThanOrEqual(890);
});

test("indexes and rates survive a restart, a backup and an export", async () => {
  const [directory, backup] = [temporaryFolder(), join(temporaryFolder(), "backup")];
  const handler = vi.fn();
  {
    await using app = await open(classes, { directory, peers: 1 });
    await app.Ticket.get("a").set({ tags: new Set(["x", "y"]) });
    for (let at = 0; at < 5; at++) await app.enqueue("mail", at);
    const worker = await app.work("mail", handler, { rate: RATE });
    await vi.waitFor(() => expect(handler).toHaveBeenCalledTimes(2), 20_000);
    await worker.stop();
    await app.supervisor.backup(backup);
  }
  const restored = join(temporaryFolder(), "restored");
  await restore(backup, restored);
  const imported = await importOf(await exportOf(directory));
  {
    await using reader = await open(classes, { directory, peers: 1, readOnly: true });
    expect(await reader.Ticket.groups("byTag", { by: ["status"] })).toEqual([{ key: ["new"], count: 2 }]);
  }
  for (const copy of [directory, restored, imported]) {
    await using app = await open(classes, { directory: copy, peers: 1 });
    expect((await app.Ticket.get("b").search("byTag", { where: ["acme", "y"] })).items).toMatchObject([{ id: "a" }]);
    handler.mockClear();
    const worker = await app.work("mail", handler, { rate: { ...RATE, max: 3 } });
    await vi.waitFor(() => expect(handler).toHaveBeenCalled(), 20_000);
    await worker.stop();
    expect(handler).toHaveBeenCalledTimes(1);
  }
  expect(await exportOf(imported)).toContainEqual(expect.stringMatching(/^{"type":"rate","queue":"mail","max":3,/));
  const overview = await readObjects(imported, new AbortController().signal, (stored) =>
    all(showOverview(stored, false)),
  );
  expect(overview.join("")).toMatch(/queue with a rate +max +perMs\nmail +3 +3600000\n/);
});
