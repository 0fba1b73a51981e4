import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { expect, onTestFinished, test, vi } from "vitest";
import {
  durableKeyValueMap,
  open,
  type SharedCluster,
  Supervisor,
  type SupervisorOptions,
} from "../../../src/index.ts";
import { useReusedThreads } from "../../built/thread.ts";
import { applied, PATIENT, temporaryFolder } from "../fixtures/cluster.ts";
import { emptyDirectories, unmount } from "../fixtures/directories.ts";
import { DAMAGED, damageMiddle, fill, KEYS, keepLog, textOf, until } from "../fixtures/verified-stores.ts";

useReusedThreads();

/** More flags for the supervisors' threads that start from now on. */
const preloads = vi.hoisted((): string[] => []);

vi.mock("../../../src/cluster/threads/thread.ts", async (original) => {
  const threads = await original<typeof import("../../../src/cluster/threads/thread.ts")>();
  const { appFlags } = await import("../../../src/base/system/app-flags.ts");
  const startRun: typeof threads.startRun = (module, options, flags = appFlags().common) =>
    threads.startRun(module, options, module.endsWith("supervisor-thread") ? [...flags, ...preloads] : flags);
  return { ...threads, startRun };
});

/** Keeps the verification in the background from ever ending, in the clusters that this test starts from now on. */
function prolongVerification(): void {
  preloads.push("--require", fileURLToPath(new URL("../fixtures/endless-readers.cjs", import.meta.url)));
  onTestFinished(() => {
    preloads.length = 0;
  });
}

const get = (cluster: SharedCluster, key: string) => cluster.query({ op: "get", key }, PATIENT);

async function share(options: SupervisorOptions): Promise<SharedCluster> {
  const cluster = await Supervisor.start({ ...options, machine: durableKeyValueMap, attach: true });
  onTestFinished(() => cluster.stop());
  return cluster;
}

/** Attaches to an owner that has verified nothing, and takes over from it. */
async function takeOver(options: SupervisorOptions) {
  const owner = await share({ ...options, verify: false, repair: false });
  const log = keepLog();
  const next = await share({ ...options, logger: log.logger });
  await owner.stop();
  return { next, log, supervisor: await vi.waitUntil(() => next.supervisor, { timeout: 60_000 }) };
}

test.each(["one directory", "directories and an archive"])(
  "damage in the middle of a store is found after a takeover, and repaired, without scrubbing: %s",
  async (layout) => {
    const directories = emptyDirectories();
    const isOne = layout === "one directory";
    const options = isOne ? { directory: directories[0] } : { directories, archive: { url: temporaryFolder() } };
    await fill(options);
    damageMiddle(join(directories[isOne ? 0 : 1], "p2"));
    const { next, log, supervisor } = await takeOver({ ...options, repair: true, scrub: false });
    await log.wait(/^scrubbing has stopped p2: ERR_STORAGE_CORRUPT/);
    await until(() => expect(supervisor.configuration.voters.toSorted()).toEqual(["p1", "p2-r1", "p3"]));
    await log.wait(/^the store of p[13] is sound/, 2);
    await applied(supervisor.peer("p2-r1"), (await next.session().propose({ op: "get", key: "k" }, PATIENT)).index);
    const local = { consistency: "local", ...PATIENT } as const;
    expect(await supervisor.peer("p2-r1").query({ op: "get", key: DAMAGED }, local)).toBe(textOf(DAMAGED));
  },
);

test("a damaged store serves nothing wrong before it is verified", async () => {
  const directory = temporaryFolder();
  await fill({ directory });
  damageMiddle(join(directory, "p1"));
  prolongVerification();
  const { next, log, supervisor } = await takeOver({ directory, repair: false });
  await supervisor.transferLeadership("p1", PATIENT);
  expect((await supervisor.peer("p1").status()).role).toBe("leader");
  expect(await Promise.all(KEYS.map((key) => get(next, key)))).toEqual(KEYS.map(textOf));
  await until(async () => expect((await supervisor.peer("p1").status()).state).toBe("given-up"));
  expect(log.matching(/^scrubbing|is sound/)).toEqual([]);
});

test("a cold start, and a takeover with `verify` set, find the damage before the peer starts", async () => {
  const directory = temporaryFolder();
  await fill({ directory });
  damageMiddle(join(directory, "p2"));
  const cold = keepLog();
  const owner = await share({ directory, logger: cold.logger });
  await cold.wait(/p2 .* is broken/);
  await owner.stop();
  const { log } = await takeOver({ directory, verify: "full" });
  await log.wait(/p2 .* is broken/);
  for (const { matching } of [cold, log]) expect(matching(/^scrubbing/)).toEqual([]);
});

test("a disk that returns after a takeover is verified in full before its peer starts", async () => {
  const directories = emptyDirectories();
  await fill({ directories });
  damageMiddle(join(directories[1], "p2"));
  const mount = unmount(directories[1]);
  const { log } = await takeOver({ directories });
  mount();
  await log.wait(/p2 .* is broken/);
  expect(log.matching(/^scrubbing/)).toEqual([]);
});

test("a takeover that has waited for absent disks verifies their stores before the peers start", async () => {
  const directories = emptyDirectories();
  await fill({ directories });
  damageMiddle(join(directories[1], "p2"));
  const owner = await share({ directories, verify: false, repair: false });
  const log = keepLog();
  const next = await share({ directories, logger: log.logger });
  const mounts = directories.slice(1).map(unmount);
  await owner.stop();
  const query = () => next.query({ op: "get", key: DAMAGED }, { timeoutMs: 100 });
  await until(() => expect(query()).rejects.toThrow("cannot take over yet"));
  for (const mount of mounts) mount();
  await until(() => expect(log.matching(/p2 .* is broken|^scrubbing/)).not.toEqual([]));
  expect(log.matching(/^scrubbing/)).toEqual([]);
  expect(await get(next, DAMAGED)).toBe(textOf(DAMAGED));
});

test("objects are verified in the background too", async () => {
  // Classes that are given directly would share one cluster in this thread.
  const classes = new URL("../../services/object/fixtures/help-desk.ts", import.meta.url);
  const options = { directory: temporaryFolder(), attach: true, peers: 1 } as const;
  const log = keepLog();
  await using owner = await open(classes, options);
  await using _next = await open(classes, { ...options, logger: log.logger });
  await owner.stop();
  await log.wait(/^the store of p1 is sound/);
});

/** The ids of the running processes that `prolongVerification` has put in place of the readers. */
function readers(): number[] {
  const read = (file: string) => {
    try {
      return readFileSync(file, "utf8");
    } catch {
      // The thread or the process has ended.
      return "";
    }
  };
  const pids = readdirSync("/proc/self/task").flatMap((task) => read(`/proc/self/task/${task}/children`).split(" "));
  return pids.filter((pid) => pid !== "" && read(`/proc/${pid}/cmdline`).includes("endless-readers")).map(Number);
}

test.runIf(existsSync(`/proc/self/task/${process.pid}/children`))("a stop ends the verification", async () => {
  const directory = temporaryFolder();
  prolongVerification();
  const { next } = await takeOver({ directory });
  await until(() => expect(readers()).toHaveLength(1));
  await next.stop();
  await until(() => expect(readers()).toEqual([]));
  expect(readdirSync(directory).sort()).toEqual(["cluster.json", "p1", "p2", "p3"]);
});
