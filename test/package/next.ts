import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { rename, rm } from "node:fs/promises";
import { type AddressInfo, createServer } from "node:net";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { text } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { check, fileOf, NPM_INSTALL, pack, run, temporaryFolder, writeProject } from "./recipes.ts";

/*
 * Checks the recipe in examples/next.md; see recipes.ts. With `next start` and from the standalone output, a production
 * build must open the app once and without a request, serve a page, a route and the dashboard, and stop cleanly.
 *
 *     node test/package/next.ts [--tarball <file>] [--manager npm,pnpm] [--webpack]
 */
const PACKAGES = ["next", "react", "react-dom"];
const CLIENTS = 4;
const ROUNDS = 10;
const STUCK_MS = 60_000;

const FILES = {
  ...fileOf("pnpm-workspace.yaml"),
  "manual.js": fileOf("next.config.js")["next.config.js"] ?? "",
  "next.config.js": `import manual from "./manual.js";
    export default { ...manual, output: process.env.OUTPUT };`,
  ...fileOf("instrumentation.js"),
  ...fileOf("lib/flotilla.js"),
  ...fileOf("app/api/deposit/route.js"),
  ...fileOf("app/ops/[[...path]]/route.js"),
  "lib/boot.js": `${fileOf("lib/boot.js")["lib/boot.js"]}
    await app.consume("log", ({ event }) => console.log("consumed", event));
    app.closed().then((error) => console.log("closed", error));
    console.log("opened");
  `,
  "lib/classes.js": `
    import { emit, objectOf, schedule } from "flotilla";

    export class Money {
      constructor(cents) { this.cents = cents; }
    }
    export class Account {
      static classes = { Money };
      cents = 0;
      deposit(money) {
        if (!(money instanceof Money)) throw new TypeError("not money");
        this.cents += money.cents;
        emit(this.cents);
        return new Money(this.cents);
      }
      pay(money) { return objectOf(Account, "ada").deposit(money); }
      remind() { schedule(this, "ring", { in: 0 }); }
      ring() {
        if (process.env.RELEASE === "next") console.log("rang");
        else schedule(this, "ring", { in: 100 });
      }
    }
  `,
  "lib/users.js": `export const userOf = ({ headers }) => headers.has("cookie") ? { name: "op", canWrite: true } : undefined;`,
  "app/layout.js": `export default ({ children }) => <html><body>{children}</body></html>;`,
  "app/page.js": `
    import { flotilla } from "../lib/flotilla.js";
    export default async function Page() {
      const { app, Money } = await flotilla();
      const total = await app.Account.get("page").pay(new Money(1));
      return <p>{total instanceof Money && "cents:" + total.cents}</p>;
    }
  `,
  "app/api/late/route.js": `
    import { flotilla } from "../../../lib/flotilla.js";
    export async function POST() {
      const { app } = await flotilla();
      await new Promise((resolve) => {
        process.once("SIGTERM", () => setTimeout(resolve, 500));
        console.log("waiting");
      });
      await app.Account.get("ada").remind();
      return new Response("done", { headers: { Connection: "close" } });
    }
  `,
};

const { values: args } = parseArgs({
  options: {
    tarball: { type: "string" },
    manager: { type: "string", default: "npm,pnpm" },
    webpack: { type: "boolean" },
  },
});
await using temporary = await temporaryFolder();
const tarball = args.tarball ?? (await pack(temporary.path));
const NEXT = "node_modules/next/dist/bin/next";
const using = (cwd: string, env = {}) => ({
  cwd,
  env: { ...process.env, NEXT_TELEMETRY_DISABLED: "1", DATA_DIRECTORY: join(cwd, "data"), ...env },
});

for (const manager of args.manager.split(",")) {
  const cwd = await writeProject(join(temporary.path, manager), FILES);
  if (manager === "npm") await run("npm", [...NPM_INSTALL, tarball, ...PACKAGES], { cwd });
  else await run("npx", ["--yes", "pnpm@latest", "add", tarball, ...PACKAGES], { cwd });
  const build = [NEXT, "build", ...(args.webpack ? ["--webpack"] : [])];
  await run(process.execPath, build, using(cwd, { OUTPUT: "standalone" }));
  await check(`${manager}, next build`, async () => assert(!existsSync(join(cwd, "data")), "it has opened the app"));
  await check(`${manager}, next start`, () => checkServer(cwd, NEXT, "start", "--hostname", "127.0.0.1"));
  // Without the project's node_modules, as in an image.
  const image = join(temporary.path, `${manager}-image`);
  await rename(join(cwd, ".next/standalone"), image);
  await rm(cwd, { recursive: true });
  await check(`${manager}, standalone`, () => checkServer(image, "server.js"));
}

/** A port that is free now. The standalone server takes 0 for its default. */
async function freePort(): Promise<number> {
  await using server = createServer().listen(0, "127.0.0.1");
  await once(server, "listening");
  return (server.address() as AddressInfo).port;
}

type Server = Awaited<ReturnType<typeof start>>;

async function start(cwd: string, program: readonly string[], env = {}) {
  const port = await freePort();
  const child = spawn(process.execPath, program, {
    ...using(cwd, { HOSTNAME: "127.0.0.1", PORT: String(port), ...env }),
    stdio: ["ignore", "pipe", "pipe"],
  });
  const lines: string[] = [];
  createInterface(child.stdout).on("line", (line) => lines.push(line));
  child.stderr.pipe(process.stderr);
  let hasEnded = false;
  const ended = once(child, "close").then(() => (hasEnded = true));
  const origin = `http://127.0.0.1:${port}`;
  return {
    child,
    lines,
    origin,
    prints: (part: string) => until(() => lines.some((line) => line.includes(part)), `the output "${part}"`),
    exitCode: () => until(() => hasEnded, "the exit").then(() => child.exitCode),
    send: (path: string, init?: RequestInit) =>
      fetch(origin + path, { ...init, signal: AbortSignal.timeout(STUCK_MS) }),
    async [Symbol.asyncDispose]() {
      child.kill("SIGKILL");
      await ended;
    },
  };
}

async function checkServer(cwd: string, ...program: string[]): Promise<void> {
  await using first = await start(cwd, program);
  // Next.js prints this before the app is open, so the first requests have to wait.
  await first.prints("Ready");
  await checkCalls(first);
  await checkDashboard(first);
  // This request calls the app after the signal, and leaves a timer for the next release.
  const late = first.send("/api/late", { method: "POST" }).then((response) => response.text());
  const [answer] = await Promise.all([late, first.prints("waiting").then(() => checkStop(first, "SIGTERM", 143))]);
  assert.equal(answer, "done");

  await using next = await start(cwd, program, { RELEASE: "next" });
  await next.prints("rang");
  await next.prints("opened");
  await checkStop(next, "SIGINT", 130);

  await using broken = await start(cwd, program, { DATA_DIRECTORY: join(cwd, "package.json") });
  const complaint = text(broken.child.stderr.unpipe());
  assert.equal(await broken.exitCode(), 1);
  assert.match(await complaint, /ERR_STORAGE_FAILED/);
}

async function checkCalls({ send, lines }: Server): Promise<void> {
  const totals: number[] = [];
  const pay = async (path: string, method: string) => {
    const response = await send(path, { method });
    const total = /cents"?:(\d+)/.exec(await response.text())?.[1];
    assert(response.ok && total !== undefined, `${method} ${path} has no total, and the status ${response.status}`);
    totals.push(Number(total));
  };
  const client = async () => {
    for (let round = 0; round < ROUNDS; round++) await pay("/api/deposit", "POST").then(() => pay("/", "GET"));
  };
  await Promise.all(Array.from({ length: CLIENTS }, client));
  const expected = totals.map((_, at) => at + 1);
  assert.deepEqual(
    totals.toSorted((one, other) => one - other),
    expected,
  );
  const consumed = () => lines.filter((line) => line.startsWith("consumed")).map((line) => Number(line.split(" ")[1]));
  await until(() => consumed().includes(totals.length), "the consumer");
  assert.deepEqual(consumed(), expected);
}

async function checkDashboard({ send, origin }: Server): Promise<void> {
  assert.equal((await send("/ops")).status, 401);
  const headers = { cookie: "session=1", origin };
  assert.match(await (await send("/ops/object?class=Account&id=ada", { headers })).text(), /cents/);
  const paused = await send("/ops/pause?queue=mail&once=1", { method: "POST", headers });
  assert.match(await paused.text(), /Paused/);
}

async function checkStop(server: Server, signal: NodeJS.Signals, code: number): Promise<void> {
  server.child.kill(signal);
  assert.equal(await server.exitCode(), code);
  assert.deepEqual(
    server.lines.filter((line) => /^(opened|closed)/.test(line)),
    ["opened", "closed undefined"],
  );
}

async function until(isDone: () => boolean, what: string): Promise<void> {
  for (const since = performance.now(); !isDone(); await sleep(50)) {
    assert(performance.now() - since < STUCK_MS, `waited ${STUCK_MS} ms for ${what}`);
  }
}
