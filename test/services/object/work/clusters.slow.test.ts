import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Readable } from "node:stream";
import { pathToFileURL } from "node:url";
import { expect, onTestFinished, test } from "vitest";
import { backup, type Objects, open, replicate, restore } from "../../../../src/index.ts";
import { startEtcd } from "../../../../src/services/etcd/index.ts";
import { exportLines } from "../../../../src/services/object/data/export.ts";
import { importLines } from "../../../../src/services/object/data/import.ts";
import { readObjects } from "../../../../src/services/object/data/stored-objects.ts";
import { compiled } from "../../../built/compiled.ts";
import { all } from "../fixtures/classes.ts";
import { ONCE, PATIENT, Patient, QUIET, unavailable } from "./common.ts";

type App = Objects<{ Patient: typeof Patient }>;

function newFolder(): string {
  const folder = mkdtempSync(join(tmpdir(), "flotilla-work-"));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  return folder;
}

/** The operator has no worker, so its repairs must wake the server. */
async function repairOutage(server: App, operator: App): Promise<void> {
  let isDown = true;
  const sent: unknown[] = [];
  const patient = operator.Patient.get("5");
  await server.work("sms", (input) => (isDown ? unavailable() : sent.push(input)));
  await patient.send("sms", [1, 2, 3], { ...ONCE, group: "g" });
  await patient.failWith("no phone");
  await patient.plan({ in: 0, ...ONCE });
  const outage = { state: "failed", origin: { class: "Patient", id: "5" }, from: 0 } as const;
  await expect.poll(() => all(operator.listTasks(outage)), PATIENT).toHaveLength(3);
  await expect.poll(() => all(operator.listTimers(outage)), PATIENT).toHaveLength(1);
  isDown = false;
  await operator.pauseQueue("sms");
  expect(await operator.retryTasks(outage)).toBe(3);
  await patient.failWith("");
  expect(await operator.retryTimers(outage)).toBe(1);
  await expect.poll(() => patient.reminded(), PATIENT).toBe(1);
  expect(sent).toEqual([]);
  await operator.resumeQueue("sms");
  await expect.poll(() => sent, PATIENT).toEqual([1, 2, 3]);
}

test("an attached app repairs an outage", async () => {
  const options = { ...QUIET, directory: newFolder(), peers: 1, attach: true } as const;
  await using server = await open({ Patient }, options);
  // Classes that are given directly would replace those of the server, as in a hot reload.
  const module = pathToFileURL(compiled("test/services/object/work/fixtures/patient.ts"));
  await using operator = await open<{ Patient: typeof Patient }>(module, { ...options, runTimers: false });
  await repairOutage(server, operator);
});

test("another host repairs an outage", async () => {
  await using etcd = await startEtcd({ peers: 1, directory: newFolder() });
  const options = { ...QUIET, etcd: { hosts: etcd.hosts, prefix: "work/" } };
  await using server = await open({ Patient }, options);
  await using operator = await open({ Patient }, { ...options, runTimers: false });
  await repairOutage(server, operator);
});

test("a handle from before a hot reload repairs an outage", async () => {
  const options = { ...QUIET, directory: newFolder(), peers: 1 };
  await using operator = await open({ Patient }, options);
  await using server = await open({ Patient: class extends Patient {} }, options);
  await repairOutage(server, operator);
});

test("pauses, origins, failures and keys survive a restart, a backup and an export", async () => {
  const folder = newFolder();
  const path = (name: string) => join(folder, name);
  const start = (name: string) => replicate(Patient, { ...QUIET, directory: path(name), peers: 1 });
  await using first = await start("original");
  const stateOf = async (app: typeof first) => ({
    cancelled: await app.cancelTasks({ queue: "mail" }, { idempotencyKey: "form" }),
    queues: await app.queues(),
    work: [...(await all(app.listTasks())), ...(await all(app.listTimers()))],
  });
  await first.pauseQueue("mail");
  for (const queue of ["sms", "mail"]) await first.object.send(queue, [1], ONCE);
  await first.object.failWith("no phone");
  await first.object.plan({ in: 0, ...ONCE });
  await first.work("sms", unavailable);
  const failed = { origin: { class: "", id: "" }, failedAt: expect.any(Date), stack: expect.any(String) };
  const expected = { cancelled: 1, queues: [{ isPaused: true }, { failed: 1 }], work: [failed, failed] };
  await expect.poll(() => stateOf(first), PATIENT).toMatchObject(expected);
  const before = await stateOf(first);
  await first.stop();

  await backup(path("original"), path("backup"));
  await restore(path("backup"), path("restored"));
  const { signal } = new AbortController();
  const lines = await readObjects(path("original"), signal, (stored) => all(exportLines(stored)));
  const input = Readable.from(lines.map((line) => Buffer.from(`${JSON.stringify(line)}\n`)));
  await importLines(input, path("imported"), { peers: undefined, signal, onLine() {} });
  for (const name of ["original", "restored", "imported"]) {
    await using app = await start(name);
    expect(await stateOf(app)).toEqual(before);
  }
});
