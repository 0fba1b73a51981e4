import { mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { expect, it, onTestFinished } from "vitest";
import { Supervisor } from "../../../src/index.ts";
import { startEtcd } from "../../../src/services/etcd/index.ts";
import { Host } from "../../../src/services/hosts/index.ts";
import { replicate } from "../../../src/services/object/replicate.ts";
import { PATIENT, raftError } from "../../actors/fixtures/cluster.ts";

const STUCK_MS = 1_000;
const POLL = { timeout: 60_000 };
const NAMES_QUERY = expect.stringMatching(/hangs in native code.*in query\(\)/);

/** `query(folder)` adds a file to the folder, and blocks in native code until the folder is removed. */
const MACHINE = `import { execFileSync } from "node:child_process";
export default class Reports {
  apply() {}
  query(folder) {
    if (folder) execFileSync("sh", ["-c", 'touch "$0/$$"; while [ -d "$0" ]; do sleep 0.1; done', folder]);
    return "answered";
  }
  snapshot() { return new Uint8Array(); }
  restore() {}
}`;
const machine = new URL(`data:text/javascript,${encodeURIComponent(MACHINE)}`);

function temporary() {
  const path = mkdtempSync(join(tmpdir(), "flotilla-hang-"));
  const remove = () => rmSync(path, { recursive: true, force: true });
  onTestFinished(remove);
  return { path, remove };
}

function recorder() {
  const lines: string[] = [];
  const note = (line: string) => void lines.push(line);
  return { lines, logger: { debug() {}, info() {}, warn: note, error: note } };
}

it("reports a peer whose query hangs in native code, spares the others, and restarts it when the call returns", async () => {
  const { lines, logger } = recorder();
  const supervisor = await Supervisor.start({ machine, stuckMs: STUCK_MS, logger });
  onTestFinished(() => supervisor.stop());
  const block = temporary();
  await supervisor.session().propose("ready", PATIENT);
  const error = await raftError(supervisor.query(block.path, PATIENT));
  expect(error).toMatchObject({ code: "ERR_WEDGED", message: NAMES_QUERY });
  expect(lines).toContainEqual(NAMES_QUERY);
  expect(readdirSync(block.path)).toHaveLength(1);
  expect(await supervisor.query("", PATIENT)).toBe("answered");
  const { problems } = await supervisor.health();
  expect(problems).toContainEqual(expect.objectContaining({ code: "peer-down", advice: NAMES_QUERY }));

  block.remove();
  const states = () => Promise.all(supervisor.peers.map(async (peer) => (await peer.status()).state));
  await expect.poll(states, POLL).toEqual(["up", "up", "up"]);
});

it.each(["the owner", "an attached process"])("spares the other peers if that query is of %s", async (role) => {
  const { logger } = recorder();
  const options = { machine, stuckMs: STUCK_MS, directory: temporary().path, attach: true, logger } as const;
  const owner = await Supervisor.start(options);
  onTestFinished(() => owner.stop());
  const cluster = role === "the owner" ? owner : await Supervisor.start(options);
  onTestFinished(() => cluster.stop());
  const block = temporary();
  await cluster.session().propose("ready", PATIENT);
  const error = await raftError(cluster.query(block.path, PATIENT));
  expect(error).toMatchObject({ code: "ERR_PEER_DOWN", message: NAMES_QUERY });
  expect(readdirSync(block.path)).toHaveLength(1);
  expect(await cluster.query("", PATIENT)).toBe("answered");
});

it("stops while a call hangs in native code, and keeps the directory locked until it returns", async () => {
  const options = { machine, peers: 1, stuckMs: STUCK_MS, directory: temporary().path, logger: recorder().logger };
  const block = temporary();
  const supervisor = await Supervisor.start(options);
  const query = raftError(supervisor.query(block.path, PATIENT));
  await expect.poll(() => readdirSync(block.path), POLL).toHaveLength(1);
  await supervisor.stop();
  await query;
  expect(await raftError(Supervisor.start(options))).toMatchObject({ code: "ERR_DIRECTORY_IN_USE" });

  block.remove();
  await expect.poll(() => Supervisor.start(options).then((next) => next.stop().then(() => true)), POLL).toBe(true);
});

/** Starts a peer with a directory and one command, so that its stop calls `snapshot`, which runs `body`. */
async function startWithSnapshot(body: string) {
  const source = `import { execFileSync } from "node:child_process";
    export default class { version = 1; appliesSince = 1; apply() {} query() {} restore() {} snapshot() { ${body} } }`;
  const { lines, logger } = recorder();
  const machine = `data:text/javascript,${encodeURIComponent(source)}`;
  const directory = temporary().path;
  const supervisor = await Supervisor.start({ machine, directory, peers: 1, stuckMs: STUCK_MS, logger });
  await supervisor.session().propose("ready", PATIENT);
  return { supervisor, lines };
}

it("stops if the snapshot of the stop hangs in native code", async () => {
  const script = `while [ -d "${temporary().path}" ]; do sleep 0.1; done`;
  const { supervisor, lines } = await startWithSnapshot(`execFileSync("sh", ["-c", ${JSON.stringify(script)}]);`);
  await supervisor.stop();
  expect(lines).toContainEqual(expect.stringMatching(/hangs in native code.*snapshot/));
});

it("stops and says why if the snapshot of the stop loops", async () => {
  const { supervisor, lines } = await startWithSnapshot("for (;;);");
  await supervisor.stop();
  expect(lines).toContainEqual(expect.stringMatching(/without its snapshot.*in snapshot\(\)/));
});

it("reports a host whose query hangs in native code, and stops it", async () => {
  await using etcd = await startEtcd({ peers: 1 });
  const { lines, logger } = recorder();
  await using host = await Host.start({
    machine,
    stuckMs: STUCK_MS,
    logger,
    etcd: { hosts: etcd.hosts, prefix: "t/" },
  });
  expect(await raftError(host.query(temporary().path, PATIENT))).toMatchObject({ code: "ERR_WEDGED" });
  expect(lines).toContainEqual(NAMES_QUERY);
  const { problems } = await host.health({ timeoutMs: 100 });
  expect(problems).toContainEqual(expect.objectContaining({ code: "peer-down", advice: NAMES_QUERY }));
});

it("replaces the thread of an object whose method hangs in native code", async () => {
  const file = join(temporary().path, "reports.mjs");
  writeFileSync(file, MACHINE);
  type Reports = new () => { query(folder: string): string };
  const options = { peers: 1, stuckMs: STUCK_MS, logger: recorder().logger };
  await using reports = await replicate<Reports>(pathToFileURL(file), options);
  expect(await raftError(reports.object.query(temporary().path))).toMatchObject({ code: "ERR_MACHINE_STUCK" });
  expect(await reports.object.query("")).toBe("answered");
});
