import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { EventEmitter, on, once } from "node:events";
import { mkdir, mkdtemp, readFile, writeFile } from "node:fs/promises";
import { type AddressInfo, createServer, type Socket } from "node:net";
import { join } from "node:path";
import { createInterface } from "node:readline";

// The programs that people start an app with, and what an app must be able to do under each. launchers.slow.test.ts
// runs those that need no further package, and nodes.ts runs all of them.

type Source = "app" | "module";

interface Launcher {
  readonly name: string;
  /** The arguments of Node.js, in a folder of the project. */
  readonly args: readonly string[];
  /** The files whose edit restarts the app. Without any, the launcher is ended and run again. */
  readonly watches?: readonly Source[];
  /** A package that the launcher needs and this repository lacks. */
  readonly needs?: string;
  /** A kind of app that CI leaves out. It runs both under `--watch`, where Node.js posts on the channel of each thread. */
  readonly onlyInSoak?: keyof typeof APPS;
}

const TSX = "../node_modules/tsx/dist/cli.mjs";
const PM2 = ["../node_modules/pm2/bin/pm2-runtime", "start", "--no-autorestart"];

export const LAUNCHERS: readonly Launcher[] = [
  { name: "node", args: ["src/app.js"], onlyInSoak: "classes by URL" },
  { name: "--watch", args: ["--watch", "src/app.js"], watches: ["app"] },
  {
    name: "--watch-path",
    args: ["--watch-path=src", "src/app.js"],
    watches: ["app", "module"],
    onlyInSoak: "a machine of its own",
  },
  { name: "--test", args: ["--test", "src/app.js"], onlyInSoak: "classes by URL" },
  {
    name: "a configuration file",
    args: ["--experimental-config-file=node.json", "src/app.js"],
    onlyInSoak: "a machine of its own",
  },
  { name: "tsx", args: [TSX, "src/app.ts"], onlyInSoak: "a machine of its own" },
  { name: "tsx watch", args: [TSX, "watch", "src/app.ts"], watches: ["app"], onlyInSoak: "classes by URL" },
  { name: "node:cluster", args: ["primary.js", "src/app.js"], onlyInSoak: "classes by URL" },
  {
    name: "nodemon",
    args: ["../node_modules/nodemon/bin/nodemon.js", "--no-update-notifier", "src/app.js"],
    watches: ["app", "module"],
    needs: "nodemon@3.1.15",
  },
  { name: "pm2", args: [...PM2, "src/app.js"], needs: "pm2@7.0.4" },
  { name: "pm2 in cluster mode", args: [...PM2, "--instances", "1", "src/app.js"], needs: "pm2@7.0.4" },
];

/** The code of each kind of app. `start` defines `handle`, `cluster` and `add`, which counts the runs. */
const APPS = {
  "a machine of its own": {
    module: `export default class {
      runs = 0;
      apply() { this.runs++; }
      query() { return { runs: this.runs, module: "unedited" }; }
      snapshot() { return Buffer.from(String(this.runs)); }
      restore(chunks) { this.runs = Number(Buffer.concat([...chunks]).toString()); }
    }`,
    start: `
      const handle = await flotilla.Supervisor.start({ ...options, machine: url });
      const cluster = handle;
      const add = () => handle.session().propose(1).then(() => handle.query("runs"));`,
  },
  "classes by URL": {
    module: `class Counter {
      runs = 0;
      add() { return { runs: ++this.runs, module: "unedited" }; }
    }
    export default { Counter };`,
    start: `
      const handle = await flotilla.open(url, options);
      const { cluster } = handle;
      const add = () => handle.Counter.get("a").add();`,
  },
} as const;

export const APP_KINDS = Object.keys(APPS) as (keyof typeof APPS)[];

/**
 * The app reports on a connection, since launchers capture or decorate its output. It stops when the test ends that
 * connection, so it cannot outlive the test.
 */
const programOf = (start: string, extension: string) => `
  import { connect } from "node:net";
  import * as flotilla from "flotilla";

  const socket = connect({ host: "127.0.0.1", port: Number(process.env.REPORT_PORT), allowHalfOpen: true });
  const ended = new Promise((resolve) => socket.on("end", resolve).on("error", resolve).resume());
  const report = (value) => socket.write(JSON.stringify(value) + "\\n");
  const describe = ({ outcome, error }) => outcome + ": " + error.message;
  try {
    const url = new URL("./module.${extension}", import.meta.url);
    const options = { peers: 2, directory: "data", attach: true, scrub: { compare: true } };
    ${start}
    const result = { ...(await add()), app: "unedited" };
    if (cluster.supervisor === undefined) report({ ...result, isAttached: true });
    else {
      const { skipped = [] } = await cluster.supervisor.backup(result.runs + ".backup");
      const { findings } = await cluster.supervisor.scrub();
      report({ ...result, skipped, unsound: findings.filter((finding) => finding.outcome !== "sound").map(describe) });
    }
    await ended;
    await handle.stop();
  } catch (error) {
    report({ error: error.stack });
    await ended;
  }
  process.exit();
`;

const PRIMARY = `
  import cluster from "node:cluster";
  cluster.setupPrimary({ exec: process.argv[2] });
  cluster.fork();
`;

/** Only catches hangs. */
const TIMEOUT_MS = 100_000;

/** Replaces text by text that is no shorter. It takes one write, so a watcher sees one change and no empty file. */
export async function edit(file: string, from: string, to: string): Promise<void> {
  const text = await readFile(file, "utf8");
  assert.ok(text.includes(from) && to.length >= from.length);
  await writeFile(file, text.replace(from, to), { flag: "r+" });
}

/**
 * Starts an app under a launcher, starts it again on the same directory, and attaches a second instance. Each owner
 * makes a backup and scrubs.
 * @param node the path of Node.js.
 * @param project a folder with flotilla and the launcher's package installed.
 */
export async function checkLauncher(
  node: string,
  project: string,
  { args, watches = [] }: Launcher,
  kind: keyof typeof APPS,
): Promise<void> {
  const folder = await mkdtemp(join(project, "launched-"));
  const extension = args.includes("src/app.ts") ? "ts" : "js";
  const pathOf = (source: Source) => join(folder, `src/${source}.${extension}`);
  await mkdir(join(folder, "src"));
  await writeFile(pathOf("app"), programOf(APPS[kind].start, extension));
  await writeFile(pathOf("module"), APPS[kind].module);
  await writeFile(join(folder, "primary.js"), PRIMARY);
  await writeFile(join(folder, "node.json"), JSON.stringify({ nodeOptions: { "enable-source-maps": true } }));

  const sources = { app: "unedited", module: "unedited" };
  let runs = 0;
  const nextOwner = () => ({ ...sources, runs: ++runs, skipped: [], unsound: [] });
  if (watches.length === 0) {
    await using first = await launch(node, args, folder);
    await first.reports(nextOwner());
  }
  await using owner = await launch(node, args, folder);
  await owner.reports(nextOwner());
  for (const source of watches) {
    sources[source] = "was edited";
    await edit(pathOf(source), "unedited", sources[source]);
    await owner.reports(nextOwner());
  }
  await using second = await launch(node, args, folder);
  await second.reports({ ...sources, runs: runs + 1, isAttached: true });
}

async function launch(node: string, args: readonly string[], cwd: string) {
  const events = new EventEmitter();
  const reports = on(events, "report");
  const sockets = new Set<Socket>();
  const server = createServer((socket) => {
    sockets.add(socket);
    createInterface(socket)
      .on("line", (line) => events.emit("report", JSON.parse(line)))
      // A watcher may kill the app at any moment.
      .on("error", () => {});
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const env = {
    ...process.env,
    REPORT_PORT: String((server.address() as AddressInfo).port),
    PM2_HOME: await mkdtemp(join(cwd, "../pm2-")),
    // These keep pm2 from asking the internet for its latest version.
    PM2_DISABLE_VERSION_CHECK: "true",
    PM2_DISCRETE_MODE: "true",
  };
  const child = spawn(node, args, { cwd, env });
  let output = "";
  for (const stream of [child.stdout, child.stderr]) stream.on("data", (chunk) => (output += chunk));
  const exited = once(child, "exit").then(() => events.emit("report", "the launcher has exited"));
  return {
    /** Asserts what the app's next run reports. */
    async reports(expected: object): Promise<void> {
      const timer = setTimeout(() => events.emit("report", "no report"), TIMEOUT_MS);
      const [report] = (await reports.next()).value ?? [];
      clearTimeout(timer);
      const message = `expected ${JSON.stringify(expected)}, got ${JSON.stringify(report)}. Output:\n${output}`;
      assert.deepEqual(report, expected, message);
    },
    async [Symbol.asyncDispose](): Promise<void> {
      // The server closes when each app has exited.
      const closed = once(server.close(), "close", { signal: AbortSignal.timeout(TIMEOUT_MS) });
      for (const socket of sockets) socket.end();
      await closed.finally(() => child.kill());
      await exited;
    },
  };
}
