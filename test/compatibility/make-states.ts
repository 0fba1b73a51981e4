import { execFileSync, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { cp, mkdir, mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { brotliCompressSync, constants } from "node:zlib";
import type * as flotilla from "../../src/index.ts";
import type * as etcd from "../../src/services/etcd/index.ts";
import type * as hosts from "../../src/services/hosts/index.ts";
import type { StoreReport } from "../../src/storage/inspection/store-report.ts";
import { entryPointOf, findInBuild, importEntryPoint } from "./checkouts.ts";
import { Lottery, lotteryIn, type Moment } from "./lottery.ts";
import { writeMill } from "./mill.ts";
import { writePurses } from "./purses.ts";
import { STAGES } from "./replacement.ts";
import { fillRoster, Member } from "./roster.ts";
import { fillShop, partsIn, SHOP_OPTIONS, shopOf } from "./shop.ts";
import { farmOf } from "./staggered.ts";
import {
  ARGUMENT,
  ETCD_COMMANDS,
  ETCD_QUERIES,
  fillLedger,
  HOSTS_COMMANDS,
  HOSTS_PREFIX,
  KEYS_OF_BYTES,
  LEDGER,
  type Ledger,
  OBJECT_PREFIXES,
} from "./states.ts";
import { removeLock, unpackFile } from "./versions.ts";

// Makes a version of flotilla write the directories that `states.slow.test.ts` reads; see README.md.
//
//   node test/compatibility/make-states.ts <checkout in which that version is built> [names of archives]

const [given, ...wanted] = process.argv.slice(2);
if (given === undefined) throw new Error("expected the path of a checkout in which flotilla is built");
const checkout = resolve(given);
const version = execFileSync("git", ["rev-parse", "--short=7", "HEAD"], { cwd: checkout, encoding: "utf8" }).trim();
const load = <Module>(entryPoint: string) => importEntryPoint<Module>(checkout, entryPoint);
const { replicate, Supervisor } = await load<typeof flotilla>(".");

await make("ledger-snapshot", async (directory) => {
  const ledger = await replicate<typeof Ledger>(LEDGER, { directory, argument: ARGUMENT });
  await fillLedger(ledger.object);
  await ledger.stop();
});

// The snapshots have the first calls, and the log has the others.
await make("ledger-log", async (directory) => {
  const options = { directory, argument: ARGUMENT, snapshotEvery: 0 };
  const { object, supervisor } = await replicate<typeof Ledger>(LEDGER, options);
  await object.tell(await object.draw());
  await Promise.all(supervisor.peers.map((peer) => peer.snapshot()));
  await fillLedger(object);
  const drawn = await Promise.all([object.draw(), object.draw()]);
  await Promise.all(drawn.map((draw) => object.tell(draw)));
  await supervisor.stop();
});

await make("ledger-stopped", (directory) => writeAndStop({ directory }));

await make("ledger-killed", (directory) => writeAndKill("ledger", { directory }));

await make("spinner-killed", (directory) => writeAndKill("spinner", { directory }));

await make("backup-of-ledger", async (folder) => {
  const directory = join(folder, "running");
  await writeAndKill("ledger", { directory }, join(folder, "backup"));
  await rm(directory, { recursive: true });
});

if (has("./etcd")) {
  const { etcdMachine } = await load<typeof etcd>("./etcd");
  await make("etcd", async (directory) => {
    const supervisor = await Supervisor.start({ directory, machine: etcdMachine });
    // The first ones alone, and the others in one entry.
    for (const command of ETCD_COMMANDS.slice(0, 6)) await supervisor.propose(command);
    await supervisor.propose(ETCD_COMMANDS.slice(6));
    // A snapshot brings what they have made into the stores. Those of 3ffd07a have them only in the log.
    await Promise.all(supervisor.peers.map((peer) => peer.snapshot()));
    const answers: unknown[] = [];
    for (const query of ETCD_QUERIES) {
      const [revision, response] = await supervisor.query<readonly [number, Uint8Array]>(query);
      answers.push([query[0], revision, Buffer.from(response).toString("base64")]);
    }
    await supervisor.stop();
    await writeFile(pathOf("etcd", "json"), `${JSON.stringify(answers)}\n`);
  });
}

if (has("./hosts")) {
  const { startEtcd } = await load<typeof etcd>("./etcd");
  const { Host } = await load<typeof hosts>("./hosts");
  await make("hosts", async (directory) => {
    const server = await startEtcd({ peers: 1, directory });
    const options = { etcd: { hosts: server.hosts, prefix: HOSTS_PREFIX } };
    const first = await Host.start(options);
    for (const command of HOSTS_COMMANDS.slice(0, 2)) await first.session().propose(command);
    // The last host writes the state. What comes then is in the log, since the next host cannot.
    await first.stop();
    const second = await Host.start(options);
    for (const command of HOSTS_COMMANDS.slice(2)) await second.propose(command);
    await server.stop();
    await second.stop();
  });

  await make("objects-on-hosts", async (directory) => {
    const server = await startEtcd({ peers: 1, directory });
    const at = (prefix: string) => ({ name: "host", etcd: { hosts: server.hosts, prefix } });
    await writeAndStop(at(OBJECT_PREFIXES.stopped));
    await writeAndKill("ledger", at(OBJECT_PREFIXES.killed));
    await writeAndKill("spinner", at(OBJECT_PREFIXES.hanging));
    // Until the leases of the killed hosts have expired.
    await delay(12_000);
    await server.stop();
  });
}

if (has("archive")) {
  const built = await load<typeof flotilla>(".");

  // The second writer continues the log of the first. The third goes back to between the second one's two numbers.
  await make("lottery", async (folder) => {
    const { url, directory, moments: file } = lotteryIn(folder);
    const moments: Moment[] = [];
    const draw = async (count: number, archive?: string) => {
      await using app = await built.open({ Lottery }, { directory, peers: 1, archive });
      for (let drawn = 0; drawn < count; drawn++) {
        const numbers = await app.Lottery.get("one").draw();
        await delay(5);
        if (archive !== undefined) moments.push({ at: new Date().toISOString(), numbers });
        await delay(5);
      }
    };
    const takeOver = async (at?: string) => {
      await rm(directory, { recursive: true });
      await built.restore(url, directory, { at, takeOver: true });
    };
    await draw(1);
    await draw(1, url);
    await takeOver();
    await draw(2, url);
    await takeOver(moments[1]?.at);
    await draw(1, url);
    await writeFile(file, JSON.stringify(moments));
  });

  await make("raffle", async (folder) => {
    const placeOf = (name: string) => ({ directory: join(folder, name), archive: join(folder, `${name}-archive`) });
    for (let run = 0; run < 2; run++) {
      await using app = await built.open({ Lottery }, placeOf("stopped"));
      await app.Lottery.get("one").draw();
    }
    await writeAndKill("raffle", placeOf("killed"));
    for (const name of ["killed", "killed-copy"]) await rm(join(folder, name, "lock"), { force: true });
  });
}

if (has("object/open.js")) {
  const built = await load<typeof flotilla>(".");
  await make("shop", async (folder) => {
    const parts = partsIn(folder);
    await Promise.all(parts.directories.map((path) => mkdir(path)));
    for (const place of [{ directory: parts.directory }, { directories: parts.directories }]) {
      await using shop = await built.open(shopOf(built), { ...place, ...SHOP_OPTIONS });
      await fillShop(shop);
      // The snapshots have one change of the members, and the log has the other.
      await shop.supervisor.replacePeer("p1");
      await Promise.all(shop.supervisor.peers.map((peer) => peer.snapshot()));
      await shop.supervisor.addPeer({ learner: true });
      if ("directory" in place) await shop.supervisor.backup(parts.backup);
    }
    const command = [join(checkout, "dist/cli/main.js"), "objects", parts.directory, "--export", parts.export];
    execFileSync(process.execPath, command);
  });

  await make("shop-killed", (directory) => writeAndKill("shop", { directory }));

  await make("shop-on-hosts", async (directory) => {
    const { startEtcd } = await load<typeof etcd>("./etcd");
    const server = await startEtcd({ peers: 1, directory });
    const at = (prefix: string) => ({ name: "host", etcd: { hosts: server.hosts, prefix } });
    const shop = await built.open(shopOf(built), { ...at(OBJECT_PREFIXES.stopped), ...SHOP_OPTIONS });
    await fillShop(shop);
    await shop.stop();
    await writeAndKill("shop", at(OBJECT_PREFIXES.killed));
    // Until the lease of the killed host has expired.
    await delay(12_000);
    await server.stop();
  });
}

if (has("object/store/layouts.js")) {
  const built = await load<typeof flotilla>(".");
  await make("mill", async (folder) => {
    const parts = partsIn(folder);
    const mill = await writeMill(built, { directory: parts.directory });
    await built.backup(parts.directory, parts.backup);
    await mill.stop();
    const command = [join(checkout, "dist/cli/main.js"), "objects", parts.directory, "--export", parts.export];
    execFileSync(process.execPath, command);
  });

  await make("mill-killed", (directory) => writeAndKill("mill", { directory }));

  await make("mill-on-hosts", async (directory) => {
    const { startEtcd } = await load<typeof etcd>("./etcd");
    const server = await startEtcd({ peers: 1, directory });
    const at = (prefix: string) => ({ name: "host", etcd: { hosts: server.hosts, prefix } });
    const mill = await writeMill(built, at(OBJECT_PREFIXES.stopped));
    await mill.stop();
    await writeAndKill("mill", at(OBJECT_PREFIXES.killed));
    // Until the lease of the killed host has expired.
    await delay(12_000);
    await server.stop();
  });
}

if (has("replacer.js")) {
  const built = await load<typeof flotilla>(".");
  await make("purses", async (folder) => {
    await (await writePurses(built, join(folder, "stopped"))).stop();
    await writeAndKill("purses", { directory: join(folder, "killed") });
    removeLock(join(folder, "killed"));
  });

  await make("replacement", async (folder) => {
    for (const [stage, { voters }] of Object.entries(STAGES)) {
      const directory = join(folder, stage);
      // The kill races with the replacement's next step, so it is repeated until the logs end at this stage.
      for (let attempts = 1; ; attempts++) {
        await writeAndKill("replacement", { directory });
        removeLock(directory);
        const [p1, , p3] = await latestVoters(directory);
        if ([p1, p3].every((found) => `${found}` === `${voters}`)) break;
        if (attempts === 10) throw new Error(`no kill has left the stage ${stage}`);
        await rm(directory, { recursive: true });
      }
    }
  });
}

// Later versions leave no stale entries, so these are made only when they are named.
if (wanted.some((name) => name.startsWith("roster"))) {
  const built = await load<typeof flotilla>(".");
  await make("roster", async (folder) => {
    const parts = partsIn(folder);
    const roster = await built.open({ Member }, { directory: parts.directory });
    await fillRoster(roster);
    await built.backup(parts.directory, parts.backup);
    await roster.stop();
    const command = [join(checkout, "dist/cli/main.js"), "objects", parts.directory, "--export", parts.export];
    execFileSync(process.execPath, command);
  });

  await make("roster-killed", (directory) => writeAndKill("roster", { directory }));

  await make("roster-on-hosts", async (directory) => {
    const { startEtcd } = await load<typeof etcd>("./etcd");
    const server = await startEtcd({ peers: 1, directory });
    const at = (prefix: string) => ({ name: "host", etcd: { hosts: server.hosts, prefix } });
    const roster = await built.open({ Member }, at(OBJECT_PREFIXES.stopped));
    await fillRoster(roster);
    await roster.stop();
    await writeAndKill("roster", at(OBJECT_PREFIXES.killed));
    // Until the lease of the killed host has expired.
    await delay(12_000);
    await server.stop();
  });
}

await make("staggered-map", (directory) => writeAndKill("map", { directory }));

if (has("./etcd")) {
  await make("staggered-etcd", (directory) => writeAndKill("etcd", { directory }));
}

if (has("object/open.js")) {
  await make("staggered-objects", (directory) => writeAndKill("objects", { directory }));
}

if (version === "efff7d5") {
  const built = await load<typeof flotilla>(".");
  await make("staggered-upgraded", async (directory) => {
    unpackFile(new URL("data/staggered-objects.a59e1bf.tar.br", import.meta.url), directory);
    const farm = await built.open(farmOf(built, 7), { directory, runTimers: false });
    await Promise.all(farm.supervisor.peers.map((peer) => peer.snapshot()));
    await farm.stop();
  });
}

/** Whether the version has an entry point, such as `./etcd`, or a module. Says so if not, since its archives are left out. */
function has(name: string): boolean {
  const found = name.startsWith(".") ? entryPointOf(checkout, name) : findInBuild(checkout, name);
  if (found === undefined) console.log(`${version} has no ${name}, so the archives that need it are left out`);
  return found !== undefined;
}

async function writeAndStop(options: object): Promise<void> {
  const ledger = await replicate<typeof Ledger>(LEDGER, { ...options, argument: ARGUMENT });
  await fillLedger(ledger.object);
  for (const key of KEYS_OF_BYTES) await ledger.object.strike(key);
  await ledger.stop();
}

/** Runs `object-writer.ts`. */
async function writeAndKill(name: string, options: object, ...more: string[]): Promise<void> {
  const writer = fileURLToPath(new URL("object-writer.ts", import.meta.url));
  const given = [...process.execArgv, writer, checkout, name, JSON.stringify(options), ...more];
  const [, signal] = await once(spawn(process.execPath, given, { stdio: "inherit" }), "exit");
  if (signal !== "SIGKILL") throw new Error(`the ${name} was not written`);
}

/** The voters in the log of each peer, committed or not. Inspects a copy, since an inspection writes files. */
async function latestVoters(directory: string): Promise<(readonly string[] | undefined)[]> {
  const copy = `${directory}-copy`;
  await cp(directory, copy, { recursive: true });
  const command = [join(checkout, "dist/cli/main.js"), "inspect", copy, "--json"];
  const { stores } = JSON.parse(spawnSync(process.execPath, command, { encoding: "utf8" }).stdout);
  await rm(copy, { recursive: true });
  return stores.map(({ configuration }: StoreReport) => configuration?.voters);
}

function pathOf(name: string, ending: string): string {
  return fileURLToPath(new URL(`data/${name}.${version}.${ending}`, import.meta.url));
}

/** Makes an archive of a directory, unless it exists: old files are never replaced, since they could not be made again. */
async function make(name: string, work: (directory: string) => Promise<void>): Promise<void> {
  const path = pathOf(name, "tar.br");
  if (existsSync(path) || (wanted.length > 0 && !wanted.includes(name))) return;
  const directory = await mkdtemp(join(tmpdir(), "flotilla-promises-"));
  try {
    await work(directory);
    // The lock of a killed process names its machine, and another machine would wait for it to expire.
    await rm(join(directory, "lock"), { force: true });
    const tar = execFileSync("tar", ["-C", directory, "-c", "--owner=0", "--group=0", "--numeric-owner", "."], {
      maxBuffer: Number.POSITIVE_INFINITY,
    });
    await writeFile(path, brotliCompressSync(tar, { params: { [constants.BROTLI_PARAM_LGWIN]: 24 } }));
  } finally {
    await rm(directory, { recursive: true, force: true });
  }
}
