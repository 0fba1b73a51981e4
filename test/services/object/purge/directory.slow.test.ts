import { cpSync, mkdirSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { open, type PurgeProgress, replicate } from "../../../../src/index.ts";
import { PATIENT, raftError, startCluster, temporaryFolder } from "../../../actors/fixtures/cluster.ts";
import { Customer, filesWith, KEPT, keepCalling, SECRET, storeAndForget } from "./fixtures/customers.ts";
import { foldersIn, untilBlocked } from "./fixtures/progress.ts";

class Address {
  text = "";
  move(text: string): void {
    this.text = text;
  }
}

test("concurrent purges cover learners and old folders, wait for a peer, and overlap a repair and a change", async () => {
  const directory = temporaryFolder();
  await using app = await open({ Customer }, { directory, peers: 3, repair: true });
  const { supervisor } = app;
  await supervisor.addPeer({ id: "reader", learner: true });
  await storeAndForget(app);
  await supervisor.peer("p2").stop();
  for (const name of [`p2.lost-${crypto.randomUUID()}`, ".p2.new", "p2@removed"]) {
    cpSync(join(directory, "p2"), join(directory, name), { recursive: true });
  }
  mkdirSync(join(directory, "notes@removed"));
  writeFileSync(join(directory, "notes@removed", "mine"), "");
  const { blocked, options } = untilBlocked();
  const purges = [app.purge(options), app.purge()];
  expect(await blocked).toMatchObject({ code: "ERR_PEER_DOWN" });
  expect(await raftError(app.purge({ timeoutMs: 3_000 }))).toMatchObject({
    code: "ERR_TIMEOUT",
    message: expect.stringContaining("within 3000 ms: the peer p2 is down"),
    cause: { code: "ERR_PEER_DOWN" },
  });
  expect(supervisor.configuration.removed).toEqual([]);

  const endCalls = keepCalling(app);
  rmSync(join(directory, "p2@removed"), { recursive: true });
  rmSync(join(directory, "p2", "data.mdb"));
  await raftError(supervisor.peer("p2").start());
  await Promise.all([...purges, supervisor.addPeer({ learner: true })]);
  expect(filesWith(SECRET, directory)).toEqual([]);
  await endCalls();
  const { voters, learners } = supervisor.configuration;
  expect([voters.length, learners.length]).toEqual([3, 2]);
  expect(foldersIn(directory).sort()).toEqual([...voters, ...learners, "notes@removed"].sort());
});

test("with directories, a purge waits for an absent one, and each successor stays in its predecessor's", async () => {
  const root = temporaryFolder();
  const directories = ["a", "b", "c"].map((name) => join(root, name));
  for (const directory of directories) mkdirSync(directory);
  await using app = await open({ Customer }, { directories });
  await storeAndForget(app);
  renameSync(join(root, "c"), join(root, "unmounted"));
  await expect.poll(async () => (await app.supervisor.peer("p3").status()).state).not.toBe("up");
  const { blocked, options } = untilBlocked();
  const purge = app.purge(options);
  expect(await blocked).toMatchObject({ code: "ERR_DIRECTORY_ABSENT" });

  // The directory no longer has a peer, but still has that peer's store.
  await app.supervisor.replacePeer("p3", { directory: directories[0] });
  const again = untilBlocked();
  const second = app.purge(again.options);
  expect(await again.blocked).toMatchObject({
    message: expect.stringContaining("may have the store of a former peer"),
  });
  expect(app.supervisor.configuration.removed).toEqual(["p3"]);
  renameSync(join(root, "unmounted"), join(root, "c"));
  await Promise.all([purge, second]);
  expect(filesWith(SECRET, root)).toEqual([]);
  expect(directories.map((directory) => foldersIn(directory).length)).toEqual([2, 1, 0]);
  await app.stop();
  await using reopened = await open({ Customer }, { directories });
  expect(await reopened.Customer.exists("kept")).toBe(true);
});

test("a lost disk that is out of the option needs only the replacement of its peer", async () => {
  const [a, b, lost] = [temporaryFolder(), temporaryFolder(), temporaryFolder()];
  await (await open({ Customer }, { directories: [a, b, lost] })).stop();
  rmSync(lost, { recursive: true });
  await using app = await open({ Customer }, { directories: [a, b] });
  const { blocked, options } = untilBlocked();
  const purge = app.purge(options);
  expect(await blocked).toMatchObject({ message: expect.stringContaining("If it is lost, call replacePeer") });
  await app.supervisor.replacePeer("p3", { directory: temporaryFolder() });
  await purge;
  expect(app.supervisor.configuration.removed).toHaveLength(4);
});

test("a purge ends with its signal or with stop(), continues across a hot reload, and is refused with readOnly", async () => {
  const options = { directory: temporaryFolder(), peers: 1 };
  await using first = await replicate(Address, options);
  await first.object.move(SECRET);
  await first.object.move(KEPT);
  const atReplace = (action: () => unknown) => ({
    onProgress: ({ step, obstacle }: PurgeProgress) => void (step === "replace" && !obstacle && setImmediate(action)),
  });
  const abort = new AbortController();
  const aborted = first.purge({ signal: abort.signal, ...atReplace(() => abort.abort()) });
  expect(await raftError(aborted)).toMatchObject({ code: "ERR_ABORTED" });

  let reloading: ReturnType<typeof reload> | undefined;
  const reload = () => replicate(class extends Address {}, options);
  await first.purge(atReplace(() => (reloading ??= reload())));
  expect(filesWith(SECRET, options.directory)).toEqual([]);
  await using second = await (reloading as ReturnType<typeof reload>);
  expect(second.supervisor.peers).toHaveLength(1);

  expect(await raftError(second.purge(atReplace(() => second.stop())))).toMatchObject({ code: "ERR_STOPPED" });
  await second.stop();
  expect(await raftError(first.purge())).toMatchObject({ code: "ERR_STOPPED" });
  await using reader = await replicate(Address, { ...options, readOnly: true });
  expect(await raftError(reader.purge())).toMatchObject({ code: "ERR_READ_ONLY" });
  expect(await raftError(reader.supervisor.purge())).toMatchObject({ code: "ERR_READ_ONLY" });
});

test("a supervisor purges a state machine that keeps its state in memory", async () => {
  const directory = temporaryFolder();
  const cluster = await startCluster({ directory, peers: 1 });
  await cluster.propose({ op: "put", key: "address", value: SECRET }, PATIENT);
  await cluster.peer("p1").snapshot();
  await cluster.propose({ op: "put", key: "address", value: KEPT }, PATIENT);
  await cluster.purge();
  expect(filesWith(SECRET, directory)).toEqual([]);
  expect(await cluster.query({ op: "get", key: "address" }, PATIENT)).toBe(KEPT);
});
