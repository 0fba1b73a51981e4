import { spawn } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { type HistoryEntry, open, restore, type Supervisor } from "../../../../src/index.ts";
import { startEtcd } from "../../../../src/services/etcd/index.ts";
import type { HistoryStatus } from "../../../../src/services/object/store/history/format.ts";
import { HISTORY_STATUS } from "../../../../src/services/object/store/protocol.ts";
import { PATIENT, temporaryFolder } from "../../../actors/fixtures/cluster.ts";
import { published } from "../../../built/compiled.ts";
import { all, take } from "./entries.ts";
import { Account, type App, type Classes } from "./fixtures/accounts.ts";

const MODULE = new URL("./fixtures/accounts.ts", import.meta.url);

const add = (app: Pick<App, "Account">, id: string, by?: string) => app.Account.get(id, { ...PATIENT, by }).add(1);
const kindsOf = (entries: readonly HistoryEntry[]) => entries.map(({ id, kind }) => `${id} ${kind}`);
const changesIn = (app: Pick<App, "Account">, after?: number) => all(app.Account.changes({ ...PATIENT, after }));

async function statusOf(supervisor: Supervisor): Promise<HistoryStatus> {
  return (await supervisor.session().read<HistoryStatus>(HISTORY_STATUS, PATIENT)).answer;
}

/** Lets two writers change one object at once, and checks that a follower gets an entry for each call, in order. */
async function checkConflicts(one: App, other: App, follower: AsyncIterator<HistoryEntry>): Promise<void> {
  const callers: string[] = [];
  const write = async (app: App, by: string) => {
    for (let call = 0; call < 10; call++) callers[(await add(app, "ada", by)) - 1] = by;
  };
  const [entries] = await Promise.all([take(follower, 20), write(one, "one"), write(other, "other")]);
  expect(entries).toMatchObject(callers.map((by, before) => ({ by, changes: [{ after: before + 1 }] })));
}

test("the replicas stay equal, and a backup and an archive have the entries", async () => {
  const folder = temporaryFolder();
  const [archive, backup] = [join(folder, "archive"), join(folder, "backup")];
  await using app = await open<Classes>(MODULE, { directory: join(folder, "data"), archive });
  for (const id of ["ada", "bob", "bob"]) await add(app, id, "cy");
  await app.Visit.get("ada", PATIENT).note();
  await app.Account.erase("ada", { ...PATIENT, by: "dan" });
  const entries = await changesIn(app);
  expect(kindsOf(entries)).toEqual(["bob created", "bob changed", "ada erased"]);
  expect(entries.map(({ by }) => by)).toEqual(["cy", "cy", "dan"]);
  await expect.poll(() => statusOf(app.supervisor)).toMatchObject({ finished: 1, nextExpiry: null });
  expect(await all(app.Visit.changes(PATIENT))).toEqual([]);
  const { findings } = await app.supervisor.scrub();
  expect(findings.map(({ outcome }) => outcome)).toEqual(Array(6).fill("sound"));

  await app.supervisor.backup(backup);
  await app.archived(PATIENT);
  for (const source of [backup, archive]) await restore(source, `${source}-copy`, { peers: 1 });
  const kept = entries.at(-1)?.position;
  await add(app, "abandoned");
  const [abandoned] = (await changesIn(app, kept)) as [HistoryEntry];
  await app.stop();
  for (const source of [backup, archive]) {
    await using copy = await open({ Account }, { directory: `${source}-copy`, peers: 1 });
    expect(await changesIn(copy)).toEqual(entries);
    await add(copy, "new");
    const added = await changesIn(copy, kept);
    expect(kindsOf(added)).toEqual(["new created"]);
    expect(added[0]?.position).toBeGreaterThan(abandoned.position);
    await expect(changesIn(copy, abandoned.position)).rejects.toMatchObject({ code: "ERR_UNKNOWN_POSITION" });
  }
});

test("with attach, a follower gets the entries of both writers, also across a change of the owner", async () => {
  const options = { directory: temporaryFolder(), peers: 1, attach: true } as const;
  await using owner = await open<Classes>(MODULE, options);
  await using other = await open<Classes>(MODULE, options);
  const follower = other.Account.changes({ follow: true });
  await checkConflicts(owner, other, follower);
  const later = take(follower, 2);
  await owner.Account.erase("ada", PATIENT);
  await owner.stop();
  await add(other, "bob");
  expect(kindsOf(await later)).toEqual(["ada erased", "bob created"]);
  expect(kindsOf(await changesIn(other))).toEqual(["ada erased", "bob created"]);
});

test("so it does on etcd", async () => {
  await using server = await startEtcd({ peers: 1 });
  const etcd = { hosts: server.hosts, prefix: "app/" };
  await using one = await open<Classes>(MODULE, { name: "one", etcd });
  await using other = await open<Classes>(MODULE, { name: "other", etcd });
  const follower = other.Account.changes({ follow: true });
  await checkConflicts(one, other, follower);
  await one.Account.erase("ada", PATIENT);
  expect(kindsOf(await take(follower, 1))).toEqual(["ada erased"]);
  expect(kindsOf(await changesIn(other))).toEqual(["ada erased"]);
});

test("after a hot reload, the old handle follows and erases, and the stored setting holds", async () => {
  const options = { directory: temporaryFolder(), peers: 1 };
  await using old = await open({ Account }, options);
  await add(old, "ada");
  const follower = old.Account.changes({ follow: true });
  expect(kindsOf(await take(follower, 1))).toEqual(["ada created"]);
  const next = take(follower, 1);
  class Undeclared extends Account {}
  Object.defineProperty(Undeclared, "history", { value: undefined });
  await using app = await open({ Account: Undeclared }, options);
  await add(old, "ada", "bob");
  expect(await next).toMatchObject([{ kind: "changed", by: "bob" }]);
  expect(await old.Account.erase("ada", { ...PATIENT, by: "cy" })).toBe(true);
  expect(await take(follower, 1)).toMatchObject([{ kind: "erased", by: "cy" }]);
  await expect.poll(() => statusOf(app.supervisor)).toMatchObject({ finished: 1 });
});

test("an erasure that a kill has interrupted hides everything, and the next start finishes it", async () => {
  const directory = temporaryFolder();
  const program = published("test/services/object/history/fixtures/dying-eraser.ts");
  const child = spawn(process.execPath, [program, directory], { stdio: "inherit" });
  onTestFinished(() => void child.kill("SIGKILL"));
  expect(await once(child, "exit")).toEqual([null, "SIGKILL"]);
  {
    await using reader = await open({ Account }, { directory, peers: 1, readOnly: true });
    expect(await statusOf(reader.supervisor)).toMatchObject({ erasures: 1, finished: 0 });
    expect(kindsOf(await changesIn(reader))).toEqual(["bob created", "ada erased"]);
  }
  await using app = await open({ Account }, { directory, peers: 1 });
  await expect.poll(() => statusOf(app.supervisor)).toMatchObject({ finished: 1 });
  await add(app, "cy");
  expect(await take(app.events({ after: 0 }), 2)).toMatchObject([{ id: "bob" }, { id: "cy" }]);
  expect(kindsOf(await changesIn(app))).toEqual(["bob created", "ada erased", "cy created"]);
});
