import assert from "node:assert/strict";
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdir, mkdtemp, readdir, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { parseArgs, promisify } from "node:util";

/*
 * Packs the package, installs it beside Next.js, and checks that a production build serves a page and an API route from
 * one module that calls `open`. It needs a registry, so it is not part of the test suite. Exits with code 1 on failure.
 *
 *     npx tsx test/package/next.ts [--tarball <file>]
 */
const ROOT = fileURLToPath(new URL("../..", import.meta.url));
const PACKAGES = ["next@16.5.3", "react@19.3.1", "react-dom@19.3.1"];
const CLIENTS = 4;
const ROUNDS = 10;
const STUCK_MS = 60_000;

const FILES = {
  "package.json": JSON.stringify({ private: true, type: "module" }),
  "next.config.js": `export default { serverExternalPackages: ["flotilla"] };`,
  "lib/objects.js": `
    import { emit, objectOf, open } from "flotilla";

    export class Money {
      constructor(cents) { this.cents = cents; }
    }
    class Till {
      static classes = { Money };
      cents = 0;
      add(money) {
        if (!(money instanceof Money)) throw new TypeError("not money");
        this.cents += money.cents;
        emit(this.cents);
        return new Money(this.cents);
      }
    }
    class Customer {
      static classes = { Money };
      pay(money) { return objectOf(Till, "main").add(money); }
    }

    export const app = await open({ Customer, Till }, { directory: process.env.DATA_DIRECTORY, attach: true });
    await app.consume("log", ({ event }) => console.log("consumed", event));
    console.log("evaluated");
  `,
  "app/layout.js": `export default ({ children }) => <html><body>{children}</body></html>;`,
  "app/page.js": `
    import { app, Money } from "../lib/objects.js";
    export const dynamic = "force-dynamic";
    export default async function Page() {
      const total = await app.Customer.get("page").pay(new Money(1));
      return <p>{total instanceof Money && "total=" + total.cents}</p>;
    }
  `,
  "app/api/pay/route.js": `
    import { app, Money } from "../../../lib/objects.js";
    export async function POST() {
      const total = await app.Customer.get("route").pay(new Money(1));
      return new Response(total instanceof Money && "total=" + total.cents);
    }
  `,
};

const { values: args } = parseArgs({ options: { tarball: { type: "string" } } });
const run = promisify(execFile);
const project = await mkdtemp(join(tmpdir(), "flotilla-next-"));
const next = join(project, "node_modules/next/dist/bin/next");
/** `next build` evaluates the module too, so it gets a directory of its own. */
const using = (directory: string) => ({
  cwd: project,
  env: { ...process.env, NEXT_TELEMETRY_DISABLED: "1", DATA_DIRECTORY: join(project, directory) },
});
try {
  for (const [name, text] of Object.entries(FILES)) {
    await mkdir(dirname(join(project, name)), { recursive: true });
    await writeFile(join(project, name), text);
  }
  await run("npm", ["install", "--no-audit", "--no-fund", args.tarball ?? (await pack()), ...PACKAGES], {
    cwd: project,
  });
  await run(process.execPath, [next, "build"], using("build-data"));
  await checkServer();
} finally {
  await rm(project, { recursive: true, force: true });
}

async function pack(): Promise<string> {
  await run("npm", ["run", "build"], { cwd: ROOT });
  await run("npm", ["pack", "--ignore-scripts", "--pack-destination", project], { cwd: ROOT });
  return join(project, (await readdir(project)).find((name) => name.endsWith(".tgz")) ?? "");
}

async function checkServer(): Promise<void> {
  const server = spawn(process.execPath, [next, "start", "--hostname", "127.0.0.1", "--port", "0"], {
    ...using("data"),
    stdio: ["ignore", "pipe", "inherit"],
  });
  const exited = once(server, "exit");
  const lines: string[] = [];
  createInterface(server.stdout).on("line", (line) => lines.push(line));
  try {
    await until(() => lines.some((line) => line.includes("Ready")), "the server");
    const origin = /http:\/\/127\.0\.0\.1:\d+/.exec(lines.join("\n"))?.[0];
    const totals: number[] = [];
    const pay = async (path: string, method: string) => {
      const response = await fetch(`${origin}${path}`, { method, signal: AbortSignal.timeout(STUCK_MS) });
      const total = /total=(\d+)/.exec(await response.text())?.[1];
      assert(response.ok && total !== undefined, `${method} ${path} has no total, and the status ${response.status}`);
      totals.push(Number(total));
    };
    const client = async () => {
      for (let round = 0; round < ROUNDS; round++) await pay("/api/pay", "POST").then(() => pay("/", "GET"));
    };
    await Promise.all(Array.from({ length: CLIENTS }, client));
    const expected = totals.map((_, at) => at + 1);
    assert.deepEqual(
      totals.toSorted((one, other) => one - other),
      expected,
    );
    const consumed = () =>
      lines.filter((line) => line.startsWith("consumed")).map((line) => Number(line.split(" ")[1]));
    await until(() => consumed().includes(totals.length), "the consumer");
    assert.deepEqual(consumed(), expected);
    const evaluations = lines.filter((line) => line === "evaluated").length;
    assert(evaluations > 1, "the server has evaluated the module only once, so this checks nothing");
    console.log(`${evaluations} evaluations have served ${totals.length} requests, and consumed each event once`);
  } finally {
    server.kill("SIGKILL");
    await exited;
  }
}

async function until(isDone: () => boolean, what: string): Promise<void> {
  for (const since = performance.now(); !isDone(); await sleep(50)) {
    assert(performance.now() - since < STUCK_MS, `waited ${STUCK_MS} ms for ${what}`);
  }
}
