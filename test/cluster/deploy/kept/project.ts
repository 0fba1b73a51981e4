import { mkdirSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import type { SupervisorOptions } from "../../../../src/index.ts";
import { allUp, startCluster, temporaryFolder } from "../../../actors/fixtures/cluster.ts";
import { kill } from "../../../machine/fixtures/releases.ts";

/** The text of each file. `null` deletes one. */
export type Files = Record<string, string | null>;

/** The body of a class that adds each deposit, less a fee, to its field `state`. */
export const shopBody = (fee: number | string, members = "") => `{
  state = { sum: 0 };
  ${members}
  apply(amount) { return (this.state.sum += amount - ${fee}); }
  query() { return this.state.sum; }
}`;

export const shop = (fee: number | string, head = "", members = "") =>
  `${head}\nexport default class Shop ${shopBody(fee, members)}`;

export const durableShop = (fee: number | string, head = "", members = "") => `${head}
export default class Shop {
  durable = true;
  ${members}
  apply(amount, _context, state) { state.put("sum", (state.get("sum") ?? 0) + amount - ${fee}); }
  query(_query, state) { return state.get("sum"); }
}`;

/** A project whose files can be edited, with a directory beside it. Verifying a store would cost each start a process. */
export function projectOf(files: Files, entry = "shop.mjs", shared: SupervisorOptions = { peers: 1, verify: false }) {
  const base = temporaryFolder();
  const [root, directory] = [join(base, "app"), join(base, "data")];
  const module = join(root, entry);
  const lines: string[] = [];
  const log = (level: string) => (text: string) => void lines.push(`${level}: ${text}`);
  const logger = { debug() {}, info: log("info"), warn: log("warn"), error: log("error") };
  const write = (more: Files) => {
    for (const [name, text] of Object.entries(more)) {
      const file = join(root, name);
      mkdirSync(dirname(file), { recursive: true });
      if (text === null) rmSync(file, { recursive: true });
      else writeFileSync(file, text);
    }
  };
  const start = (options: SupervisorOptions = {}) => {
    lines.length = 0;
    const place = options.directories ? {} : { directory };
    const defaults = { machine: module, durability: "process", restart: false, reuseThreads: false, logger } as const;
    return startCluster({ ...defaults, ...place, ...shared, ...options });
  };
  write({ "package.json": '{ "type": "module" }', ...files });
  return {
    ...{ base, root, directory, module, write, start },
    /** What the last start has logged. */
    lines,
    /** Deposits 100 twice, and is killed with both left to replay. */
    async crash(options: SupervisorOptions = {}) {
      const supervisor = await start({ snapshotEvery: 0, ...options });
      await allUp(supervisor);
      const session = supervisor.session();
      for (const amount of [100, 100]) await session.propose(amount, { timeoutMs: 60_000 });
      await kill(supervisor);
    },
    /** Deposits 100, and stops. @returns the sum. */
    async deposit(options: SupervisorOptions = {}) {
      const supervisor = await start(options);
      await supervisor.session().propose(100, { timeoutMs: 60_000 });
      const sum = await supervisor.query(null);
      await supervisor.stop();
      return sum;
    },
    codeFiles: (peer = "p1") =>
      readdirSync(join(directory, peer))
        .filter((name) => name.startsWith("code-"))
        .map((name) => join(directory, peer, name)),
  };
}
