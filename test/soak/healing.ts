import { closeSync, mkdtempSync, openSync, rmSync, writeFileSync, writeSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { RaftError } from "../../src/base/errors/errors.ts";
import { hashSeed, seededRandom } from "../../src/base/random.ts";
import * as testing from "../../src/tools/testing/index.ts";
import { ChaosClients, type Perform } from "./chaos-clients.ts";
import { Disks } from "./healing/disks.ts";
import { Episodes } from "./healing/episodes.ts";
import { RemoteApp } from "./healing/remote-app.ts";
import { type App, SharedApps } from "./healing/shared-apps.ts";
import { auditKey, type History, sleep } from "./load.ts";
import { type Figures, runForMinutes, type TimedSoakOptions } from "./script.ts";

/** Each round has keys of its own and ends with a check, so that the checked histories stay small. */
const ROUND_MS = 60_000;
const MAX_PAUSE_MS = 400;
/** The events that no fault of this run explains. */
const FORBIDDEN = /^(scrub (diverged|disputed)|given-up (?!ERR_STORAGE_(LOST|CORRUPT))|wedged)/;

/**
 * Damages and kills a cluster with `directories` and `repair`, which runs in another process, while clients
 * record their calls. It must return to full health after each episode, the history must be linearizable, and nothing
 * acknowledged may be lost. With `attach`, three processes share it, and the owner is killed. After a failure the
 * directories and the log stay in the temporary folder. test/operator covers operations that overlap each other.
 */
export async function healing({ minutes, seed, dist, durable, attach = false }: TimedSoakOptions): Promise<Figures> {
  const root = mkdtempSync(join(tmpdir(), "flotilla-healing-"));
  const log = openSync(join(root, "log"), "a");
  const counts = new Map<string, number>();
  const count = (name: string) => void counts.set(name, (counts.get(name) ?? 0) + 1);
  const note = (name: string, detail = "") => {
    count(name);
    writeSync(log, `${new Date().toISOString()} * ${name} ${detail}\n`);
  };
  const disks = new Disks(root);
  // Each process has the directories in another order.
  const apps = disks.paths.slice(0, attach ? undefined : 1).map((_, at) => {
    const directories = [...disks.paths.slice(at), ...disks.paths.slice(0, at)];
    return new RemoteApp({ directories, seed, dist, durable, attach }, log, count);
  });
  const app: App = attach ? new SharedApps(apps) : (apps[0] as RemoteApp);
  const episodes = new Episodes(app, disks, seededRandom(hashSeed(seed, "episodes")), note);
  const connect = (name: string, isPlain: boolean) => remotely(app, name, isPlain);
  const clients = new ChaosClients(seededRandom(hashSeed(seed, "clients")), connect, MAX_PAUSE_MS);
  const ledger: History = { key: "ledger", acknowledged: [], refused: [], unknown: [] };
  const bookkeeper = connect(ledger.key, true);
  app.start();
  try {
    await episodes.recover();
    const end = performance.now() + minutes * 60_000;
    for (let round = 1; performance.now() < end; round++) {
      const history = new testing.History<testing.KeyValueInput, unknown>();
      const load = clients.run(history, `${round}/`);
      const roundEnd = Math.min(end, performance.now() + ROUND_MS);
      const disturb = async () => {
        for (; performance.now() < roundEnd; note("episodes")) await episodes.next();
        await episodes.recover();
      };
      await appendDuring(disturb(), ledger, bookkeeper);
      await load.stop();
      await clients.readAll(history, `${round}/`);
      await expectLinearizable(history.operations, join(root, "history.jsonl"));
      auditKey("the leader", ledger, String(await bookkeeper({ op: "get", key: ledger.key }, 60_000, {})));
      const forbidden = [...counts.keys()].filter((name) => FORBIDDEN.test(name));
      if (forbidden.length > 0) throw new Error(`unexpected events: ${forbidden}`);
      for (const { outcome } of history) count(`calls, ${outcome}`);
      const { voters, threads, files, rssMb } = await app.call("status");
      note("rounds", `${voters.length} voters, ${threads} threads, ${files} files, ${rssMb} MB`);
    }
    await app.stop();
  } catch (cause) {
    await Promise.all(apps.map((one) => one.kill()));
    throw new Error(`seed ${seed}: see ${root}`, { cause });
  }
  closeSync(log);
  rmSync(root, { recursive: true });
  const appends = ledger.acknowledged.length;
  return { seed, minutes, ...Object.fromEntries([...counts].sort()), "appends acknowledged, and there": appends };
}

function remotely(app: App, name: string, isPlain: boolean): Perform {
  return (...call) =>
    app.call("perform", name, isPlain, ...call).catch((error: unknown) => {
      // Some reads go to a given peer, which may be removed meanwhile.
      const isRemoved = isPlain && error instanceof RaftError && error.code === "ERR_UNKNOWN_PEER";
      throw isRemoved ? new RaftError("ERR_PEER_DOWN", error.message, { outcome: error.outcome }) : error;
    });
}

/** Appends numbers to one key until `work` is over. Nothing overwrites them, so a loss shows at any later time. */
async function appendDuring(work: Promise<void>, ledger: History, perform: Perform): Promise<void> {
  const { key, acknowledged, refused, unknown } = ledger;
  const over = work.then(() => true);
  while (!(await Promise.race([over, sleep(50)]))) {
    const number = acknowledged.length + refused.length + unknown.length + 1;
    await perform({ op: "append", key, value: `${number} ` }, 3_000, {}).then(
      () => acknowledged.push(number),
      (error: RaftError) => (error.outcome === "not-applied" ? refused : unknown).push(number),
    );
  }
}

/** @param file where a history that fails is kept. */
async function expectLinearizable(operations: readonly testing.KeyValueOperation[], file: string): Promise<void> {
  const result = await testing.checkLinearizable(operations, testing.keyValueModel, { timeoutMs: 300_000 });
  if (result.verdict === "ok") return;
  writeFileSync(file, testing.formatHistory(operations));
  const violations = result.verdict === "illegal" ? result.violations : [];
  const why = violations.map((violation) => testing.explain(violation, testing.keyValueModel));
  throw new Error([`the history is ${result.verdict}`, ...why].join("\n"));
}

await runForMinutes(import.meta, 20, healing);
