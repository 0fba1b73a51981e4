import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { request } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { fileURLToPath, pathToFileURL } from "node:url";
import { promisify } from "node:util";
import * as fc from "fast-check";
import { describe, expect, onTestFinished, test } from "vitest";
import Inventory, { type Command } from "../examples/inventory-machine.ts";
import { compiled } from "./built/compiled.ts";
import { withoutStallWarning } from "./fixtures/stall-warning.ts";

const ROOT = fileURLToPath(new URL("..", import.meta.url));

function pathOf(example: string): string {
  return compiled(`examples/${example}`);
}

async function temporaryFolder(): Promise<string> {
  const folder = await mkdtemp(join(tmpdir(), "flotilla-examples-test-"));
  onTestFinished(() => rm(folder, { recursive: true, force: true }));
  return folder;
}

/** Starts an example that runs until it is ended. Resolves with the first line that has a URL. */
async function serve(
  example: string,
  args: readonly string[] = [],
  nodeFlags: readonly string[] = [],
  env: NodeJS.ProcessEnv = {},
) {
  const child = spawn(process.execPath, [...nodeFlags, pathOf(example), ...args], {
    cwd: await temporaryFolder(),
    env: { ...process.env, PORT: "0", OPS_PASSWORD: "secret", ...env },
    stdio: ["ignore", "pipe", "inherit"],
  });
  onTestFinished(() => void child.kill("SIGKILL"));
  const exited = new Promise<unknown>((resolve) => child.once("exit", (code, signal) => resolve(signal ?? code)));
  const line = await new Promise<string>((resolve) =>
    createInterface(child.stdout).on("line", (text) => text.includes("http://") && resolve(text)),
  );
  return { child, exited, line };
}

// package.slow.test.ts runs the quickstart, and some of the examples, with the package as it is published.
describe("the example", () => {
  test.each([
    ["backup.ts", /^5 peers say hello\n$/],
    [
      "help-desk.ts",
      /^refused: ann has three open tickets\nurgent: 1\nabout printers: 1, 3\nada works on: 1\nada's minutes: 45\n3 mails took 4 requests\n$/,
    ],
    ["take-back.ts", /^\{ cents: 250, sold: 1 \}\n\{ cents: 300, sold: 0 \}\nfalse\n$/],
    [
      "history/bad-deploy.ts",
      /^importer setPrice\nnut: cents was changed later\npin: the object was deleted later\n.* cents: 250, .*'Lyon' => 7 .*\n$/,
    ],
    ["history/report.ts", /^\[ \[ 'Lyon', 1300 \], \[ 'Oslo', 500 \] \]\n$/],
    ["tasks.ts", /^paid with receipt for 4000\n$/],
    ["first-app/app.ts", /^5\n$/],
    ["crash-and-partition.ts", / pass 1\n.* fail 0\n/],
    ["test-a-deploy.ts", / pass 1\n.* fail 0\n/],
    ["figure-8.ts", /^\(a\) .*\n\(b\) .*\n\(c\) .*3 of 5 peers.*committed: false\n\(d\) .*k = old\n$/],
    ["lost-reply.ts", /^unknown\n1\n$/],
    ["many-objects.ts", /^ada has 70 left\n$/],
    ["raft-by-hand.ts", /^(?=.*a applies)(?=.*b applies)(?=.*c applies)([abc] applies hello\n){3}$/s],
    ["raft-on-disk.ts", /^d reads 30 lines, and the voters are a,b,c,d\n$/],
    ["check-history.ts", /^120 calls: ok\n$/],
    ["recording.ts", /^every step of every peer was as Raft demands\n$/],
    ["simulate.ts", /^3 seeds have passed\n$/],
    [
      "key-value.ts",
      /^of two, 1 sold apples\nthe log says: sold \nstock\/pears is 5, stock\/apples is gone\nstock\/pears 5\n$/,
    ],
    ["etcd.ts", /^a new leader, and still hello\nthe lease has expired: null\n$/],
    ["hosts.ts", /^hello world\n$/],
    ["ledger.ts", /^refused: .*bob would have -10.*\nafter a crash: \{ ann: 30, bank: -50, bob: 20 \}\n$/],
    ["lab-rejoin.ts", /^applied the lost command: 0 peers\n$/],
    [
      "one-command.ts",
      /^the leader has it in its log\na majority has it on disk, and the leader has applied it\np1, p2, p3 have applied it\n$/,
    ],
    [
      "inventory.ts",
      /^6 bolts are left\nrefused, on every peer alike: .*there are 6 of bolt, not 7\nthe old leader is back\n6 bolts are left\n$/,
    ],
  ])("%s prints what it should", async (example, printed) => {
    const args = [pathOf(example)];
    const { stdout, stderr } = await promisify(execFile)(process.execPath, args, { cwd: await temporaryFolder() });
    expect(withoutStallWarning(stderr)).toBe("");
    expect(stdout).toMatch(printed);
  });

  test("crash-and-partition.ts also passes on a simulated cluster, as the README says", async () => {
    const onThreads = pathOf("crash-and-partition.ts");
    // The copy is beside the original, so that its imports resolve alike.
    const simulated = onThreads.replace("crash-and-partition", "crash-and-partition-simulated");
    const code = await readFile(onThreads, "utf8");
    expect(code).toContain("await spawnCluster(");
    await writeFile(simulated, code.replaceAll("spawnCluster", "simulateCluster"));
    onTestFinished(() => rm(simulated));
    const { stdout } = await promisify(execFile)(process.execPath, [simulated]);
    expect(stdout).toMatch(/ pass 1\n.* fail 0\n/);
  });

  test("latency-under-loss.ts prints a row for each combination, here in the guide's virtual form", async () => {
    const onThreads = pathOf("latency-under-loss.ts");
    const simulated = onThreads.replace("latency-under-loss", "latency-under-loss-simulated");
    const code = await readFile(onThreads, "utf8");
    const virtual = code.replaceAll("spawnCluster", "simulateCluster").replaceAll("({ peers", "({ seed, peers");
    await writeFile(simulated, virtual.replace("seconds: 2, warmUp: 1", "seconds: 0.2, warmUp: 0.1"));
    onTestFinished(() => rm(simulated));
    const { stdout } = await promisify(execFile)(process.execPath, [simulated]);
    const rows = Array.from(
      stdout.matchAll(/^ *flotilla +(\d) +([\d.]+) +\d/gm),
      ([, peers, drop]) => `${peers} ${drop}`,
    );
    expect(rows).toEqual(["3 0", "3 0.05", "5 0", "5 0.05"]);
    expect(stdout).toContain("These times are virtual");
  });

  test("metrics.ts serves metrics in the format of Prometheus, and ends after SIGTERM", async () => {
    const { child, exited, line: url } = await serve("metrics.ts", ["0"]);
    const scrape = async () => {
      const response = await fetch(url);
      expect(response.headers.get("content-type")).toMatch(/^text\/plain/);
      return (await response.text()).split("\n");
    };
    await scrape();
    const lines = await scrape();
    for (const line of lines.filter((line) => line !== "" && !line.startsWith("# "))) {
      expect(line).toMatch(/^[a-z_]+(\{[a-z]+="[^"]*"(,[a-z]+="[^"]*")*\})? [-+\d.e]+$/);
    }
    expect(lines).toContain('flotilla_proposals_total{outcome="ok"} 1');
    expect(lines).toContain("# TYPE flotilla_propose_duration_seconds histogram");
    expect(lines.some((line) => /^flotilla_propose_duration_seconds_bucket\{le="\+Inf"\} 0$/.test(line))).toBe(true);
    expect(lines.filter((line) => /^flotilla_peer_role\{peer="p\d",role="leader"\} 1$/.test(line))).toHaveLength(1);
    child.kill("SIGTERM");
    expect(await exited).toBe(0);
  });
});

test("the example live-page.ts serves a page, and ends after SIGINT", async () => {
  const { child, exited, line } = await serve("live-page.ts");
  expect(await (await fetch(line.replace("the cluster is at ", ""))).text()).toContain("<title>flotilla</title>");
  child.kill("SIGINT");
  expect(await exited).toBe(0);
});

test("the tutorial's tests pass", async () => {
  const args = [pathOf("tutorial/order.test.ts")];
  const { stdout, stderr } = await promisify(execFile)(process.execPath, args);
  expect(stdout).toMatch(/ pass 2\n.* fail 0\n/);
  expect(stderr).toContain("the provider is down");
});

test("the tutorial's server answers its requests, and ends after SIGTERM", async () => {
  const { child, exited, line } = await serve("tutorial/server.ts");
  const url = line.match(/http:[^"]+/)?.[0];
  const get = async (path: string) => (await fetch(url + path)).json();
  const pay = (id: string, key: string) =>
    fetch(`${url}/orders/${id}/pay`, { method: "POST", headers: { "Idempotency-Key": key } });
  for (const [id, cents, status] of [
    ["1", 4_000, "paid"],
    ["2", 200_000, "declined"],
  ] as const) {
    const body = JSON.stringify({ customer: "ada", cents });
    await fetch(`${url}/orders/${id}`, { method: "PUT", headers: { "Content-Type": "application/json" }, body });
    for (const [key, code] of [
      ["a", 200],
      ["a", 200],
      ["b", 409],
    ] as const)
      expect((await pay(id, key)).status).toBe(code);
    await expect.poll(() => get(`/orders/${id}`), { timeout: 60_000 }).toEqual({ status, cents });
  }
  expect(await get("/customers/ada/orders")).toMatchObject({ items: [{ id: "2" }, { id: "1" }] });
  const signIn = (login: string) => fetch(`${url}/ops`, { headers: { Authorization: `Basic ${btoa(login)}` } });
  const refused = await signIn("admin:wrong");
  expect([refused.status, refused.headers.get("WWW-Authenticate")]).toEqual([401, 'Basic realm="orders"']);
  expect(await (await signIn("admin:secret")).text()).toContain("byCustomer");
  child.kill("SIGTERM");
  expect(await exited).toBe(0);
});

test("the tutorial's server answers a duplicate key with 409", async () => {
  const preload = pathToFileURL(compiled("test/fixtures/tutorial-unique-index.ts")).href;
  const { line } = await serve("tutorial/server.ts", [], ["--import", preload]);
  const place = (id: string) =>
    fetch(`${line.match(/http:[^"]+/)?.[0]}/orders/${id}`, {
      method: "PUT",
      headers: { "Content-Type": "application/json" },
      body: JSON.stringify({ customer: "ada", cents: 4_000 }),
    });
  expect((await place("1")).status).toBe(200);
  const duplicate = await place("2");
  expect(duplicate.status).toBe(409);
  expect(await duplicate.json()).toMatchObject({ code: "ERR_DUPLICATE_KEY" });
});

test("going-live.ts guards its dashboard, ends after SIGTERM, and continues from its archive", async () => {
  const folder = await temporaryFolder();
  const ARCHIVE = join(folder, "archive");
  const start = async (directory: string) => {
    const served = await serve("going-live.ts", [], [], { ARCHIVE, DATA: join(folder, directory) });
    const url = served.line.match(/http:[^"]+/)?.[0];
    const add = async () => (await fetch(`${url}/carts/ada/bolt`, { method: "POST" })).json();
    return { ...served, add, health: `${url}/ops/health.json` };
  };
  const first = await start("first");
  expect(await first.add()).toBe(1);
  const signIn = (login: string) => fetch(first.health, { headers: { Authorization: `Basic ${btoa(login)}` } });
  expect((await fetch(first.health)).status).toBe(401);
  expect((await signIn("admin:wrong")).status).toBe(401);
  // A busy machine or a small disk causes a warning.
  expect(await (await signIn("admin:secret")).json()).toMatchObject({
    status: expect.stringMatching(/^(ok|warning)$/),
  });
  first.child.kill("SIGTERM");
  expect(await first.exited).toBe(0);

  const restore = [compiled("src/cli/main.ts"), "restore", ARCHIVE, join(folder, "second"), "--take-over"];
  await promisify(execFile)(process.execPath, restore);
  const second = await start("second");
  expect(await second.add()).toBe(2);
  second.child.kill("SIGINT");
  expect(await second.exited).toBe(0);
});

test("deploying.ts serves its health and metrics, ends after SIGTERM, and continues from its archive", async () => {
  const folder = await temporaryFolder();
  const ARCHIVE = join(folder, "archive");
  const countIn = async (directory: string) => {
    const { child, exited, line } = await serve("deploying.ts", [], [], { ARCHIVE, DATA: join(folder, directory) });
    const url = line.match(/http:[^"]+/)?.[0];
    const total = await (await fetch(`${url}/count`, { method: "POST" })).json();
    expect(await (await fetch(`${url}/metrics`)).text()).toContain("flotilla_archive_lag_seconds");
    const health = await fetch(`${url}/health`);
    expect([health.status, await health.json()]).toMatchObject([200, { archiveLagMs: expect.any(Number) }]);
    child.kill("SIGTERM");
    expect(await exited).toBe(0);
    return total;
  };
  expect(await countIn("first")).toBe(1);
  const restore = [compiled("src/cli/main.ts"), "restore", ARCHIVE, join(folder, "second"), "--take-over"];
  await promisify(execFile)(process.execPath, restore);
  expect(await countIn("second")).toBe(2);
});

test("deploying.ts ends after SIGTERM while a request stays open, as one for live answers does", async () => {
  const { child, exited, line } = await serve("deploying.ts", [], [], { ARCHIVE: "./archive" });
  const headers = { "content-type": "text/plain", "content-length": 1, expect: "100-continue" };
  const open = request(`${line.match(/http:[^"]+/)?.[0]}/count`, { method: "POST", headers }).on("error", () => {});
  await once(open, "continue");
  child.kill("SIGTERM");
  expect(await exited).toBe(0);
});

test("the example opentelemetry.ts exports every metric that there is", async () => {
  const args = [pathOf("opentelemetry.ts")];
  const { stdout, stderr } = await promisify(execFile)(process.execPath, args, { cwd: await temporaryFolder() });
  expect(withoutStallWarning(stderr)).toBe("");
  const exported = [...stdout.matchAll(/ name: '(flotilla_\w+)'/g)].map(([, name]) => name);
  const files = ["src/cluster/monitoring/metrics.ts", "src/actors/app/peer-metrics.ts"];
  const source = (await Promise.all(files.map((file) => readFile(join(ROOT, file), "utf8")))).join("");
  const known = [...source.matchAll(/"(flotilla_\w+)"/g)].map(([, name]) => name);
  expect(exported.sort()).toEqual(known.sort());
  const block = (name: string) => stdout.split(/^\{$/m).find((part) => part.includes(`'${name}'`));
  expect(block("flotilla_proposals_total")).toMatch(
    /attributes: \{ outcome: 'ok' \},\s+startTime.*\s+endTime.*\s+value: 1\n/,
  );
  expect(block("flotilla_propose_duration_seconds")).toMatch(/attributes: \{ outcome: 'ok' \}[\s\S]* count: 1\n/);
});

const AT = { index: 1, term: 1, time: 0 };
const commands = fc.array(
  fc.record({
    op: fc.constantFrom("receive" as const, "ship" as const),
    item: fc.constantFrom("bolt", "écrou", "ナット"),
    count: fc.integer({ min: 1, max: 100 }),
  }),
);

function applyAll(machine: Inventory, list: readonly Command[]): void {
  for (const command of list) {
    try {
      machine.apply(command, AT);
    } catch {
      // The machine refuses the command, which it must do on every peer alike.
    }
  }
}

/** Splits the bytes of a snapshot into chunks of `size` bytes, as a peer does. */
function recut(chunks: Iterable<Uint8Array>, size: number): Uint8Array[] {
  const bytes = Buffer.concat([...chunks]);
  return Array.from({ length: Math.ceil(bytes.byteLength / size) }, (_, at) =>
    bytes.subarray(at * size, (at + 1) * size),
  );
}

test("the auction streams a lot until its deadline, and stops while a browser is connected", async () => {
  const { child, exited, line } = await serve("auction.ts");
  const lot = `${line.slice(line.indexOf("http://"))}/vase`;
  // Node.js cancels an unlocked body when it collects the response, so the iterator locks it at once.
  const chunks = (await fetch(lot)).body?.values({ preventCancel: true });
  expect((await fetch(`${lot}?bidder=ada&cents=5`, { method: "POST" })).status).toBe(400);
  expect((await fetch(`${lot}?forMs=100`, { method: "POST" })).status).toBe(204);
  let events = "";
  for await (const chunk of chunks ?? []) {
    events += Buffer.from(chunk).toString();
    if (events.includes('"isClosed":true')) break;
  }
  expect(events).toMatch(/^data: null\n\n.*"isClosed":true/s);
  child.kill("SIGTERM");
  expect(await exited).toBe(0);
});

describe("the state machine of the guide", () => {
  test("can be restored from a snapshot that was read while further commands were applied", async () => {
    await fc.assert(
      fc.property(commands, commands, fc.integer({ min: 1, max: 50 }), (before, after, size) => {
        const machine = new Inventory();
        applyAll(machine, before);
        const view = machine.snapshot();
        applyAll(machine, after);
        const restored = new Inventory();
        restored.restore(recut(view, size));

        const expected = new Inventory();
        applyAll(expected, before);
        for (const item of ["bolt", "écrou", "ナット"]) expect(restored.query({ item })).toBe(expected.query({ item }));
      }),
    );
  });

  test("keeps its state when a snapshot cannot be read", () => {
    const machine = new Inventory();
    machine.apply({ op: "receive", item: "bolt", count: 3 }, AT);
    expect(() => machine.restore([Buffer.from('{"item":"bolt"}\nno JSON\n')])).toThrow();
    expect(machine.query({ item: "bolt" })).toBe(3);
  });
});
