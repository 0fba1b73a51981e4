import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { rename, rm } from "node:fs/promises";
import { type AddressInfo, createServer } from "node:net";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { check, fileOf, NPM_INSTALL, pack, run, temporaryFolder, writeProject } from "./recipes.ts";

/*
 * Checks the manual's recipe for Next.js; see recipes.ts. A production build must serve a page and an API route from one
 * module that calls `open`, with `next start` and from the standalone output.
 *
 *     npx tsx test/package/next.ts [--tarball <file>] [--manager npm,pnpm] [--webpack]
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
/** `next build` evaluates the module too, so it gets a directory of its own. */
const using = (cwd: string, directory: string, env = {}) => ({
  cwd,
  env: { ...process.env, NEXT_TELEMETRY_DISABLED: "1", DATA_DIRECTORY: join(cwd, directory), ...env },
});

for (const manager of args.manager.split(",")) {
  const cwd = await writeProject(join(temporary.path, manager), FILES);
  if (manager === "npm") await run("npm", [...NPM_INSTALL, tarball, ...PACKAGES], { cwd });
  else await run("npx", ["--yes", "pnpm@latest", "add", tarball, ...PACKAGES], { cwd });
  const build = [NEXT, "build", ...(args.webpack ? ["--webpack"] : [])];
  await run(process.execPath, build, using(cwd, "build-data", { OUTPUT: "standalone" }));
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

async function checkServer(cwd: string, ...program: string[]): Promise<void> {
  const server = spawn(process.execPath, program, {
    ...using(cwd, "data", { HOSTNAME: "127.0.0.1", PORT: String(await freePort()) }),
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
    // Only Turbopack gives pages and route handlers an evaluation each.
    assert(args.webpack || evaluations > 1, "the server has evaluated the module only once, so this checks nothing");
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
