import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtemp, rm } from "node:fs/promises";
import { get } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import { expect, inject, onTestFinished, test, vi } from "vitest";

const EXAMPLE = fileURLToPath(new URL("../examples/booking.ts", import.meta.url));
const PATIENCE = { timeout: 60_000 };
/** With this tsconfig, imports of "flotilla" get the compiled source, as for users of the package. */
const env = { ...process.env, TSX_TSCONFIG_PATH: fileURLToPath(new URL("tsconfig.json", inject("built"))) };

/** Starts the service in a process group of its own, as a shell does, and waits for its three workers. */
async function start(holdMs: number) {
  const cwd = await mkdtemp(join(tmpdir(), "flotilla-booking-test-"));
  const args = ["--import", import.meta.resolve("tsx"), EXAMPLE, "0", String(holdMs)];
  const child = spawn(process.execPath, args, { cwd, env, detached: true });
  const closed = once(child, "close");
  const signalAll = (signal: NodeJS.Signals) => process.kill(-(child.pid as number), signal);
  onTestFinished(async () => {
    if (child.exitCode === null) signalAll("SIGKILL");
    await closed;
    await rm(cwd, { recursive: true, force: true });
  });
  const lines: string[] = [];
  const errors: string[] = [];
  createInterface(child.stdout).on("line", (line) => lines.push(line));
  createInterface(child.stderr).on("line", (line) => errors.push(line));
  const workers = () => lines.filter((line) => line.startsWith("worker ")).map((line) => line.split(" "));
  const started = (count: number) =>
    vi.waitFor(() => expect(workers(), errors.join("\n")).toHaveLength(count), PATIENCE);
  const url = (path: string) => `${workers().at(-1)?.[3]}${path}`;
  await started(3);
  return {
    lines,
    /** Sends a GET or, with a body, a POST. Each has a new connection, so the workers take turns. */
    async call(path: string, body?: object, key?: string) {
      const headers = {
        connection: "close",
        "content-type": "application/json",
        ...(key && { "idempotency-key": key }),
      };
      const response = await fetch(url(path), { headers, ...(body && { method: "POST", body: JSON.stringify(body) }) });
      return [response.status, await response.json()];
    },
    /** The messages of a stream of server-sent events, which grow as they arrive. */
    async watch(path: string) {
      const messages: unknown[] = [];
      const [response] = await once(get(url(path)), "response");
      createInterface(response)
        .on("line", (line) => line !== "" && messages.push(JSON.parse(line.replace("data: ", ""))))
        .on("error", () => {});
      return messages;
    },
    async killWorkers() {
      for (const [, pid] of workers()) process.kill(Number(pid), "SIGKILL");
      await started(6);
    },
    async pressCtrlC() {
      signalAll("SIGINT");
      expect([await closed, errors]).toEqual([[0, null], []]);
    },
  };
}

const refused = (status: number, message: string) => [
  status,
  expect.objectContaining({ message: expect.stringContaining(message) }),
];

test("the booking example sells a seat once, also if the request is repeated after all workers were killed", async () => {
  const { call, watch, lines, killWorkers, pressCtrlC } = await start(600_000);
  const ada = { seat: "A7", customer: "ada" };
  const bob = { seat: "A7", customer: "bob" };
  const live = await watch("/shows/hamlet/live");
  expect(await call("/shows/hamlet/hold", ada)).toEqual([200, { price: 40, until: expect.any(String) }]);
  expect(await call("/shows/hamlet/hold", bob)).toEqual(refused(409, "A7 is taken"));
  expect(await call("/shows/hamlet/buy", bob)).toEqual(refused(409, "bob does not hold A7"));
  expect(await call("/shows/hamlet/buy", ada)).toEqual(refused(402, "ada has 0, and needs 40"));
  expect(await call("/accounts/ada/deposit", { amount: -1 })).toEqual(refused(400, "amount"));
  expect(await call("/accounts/ada/deposit", { amount: 1 }, "k".repeat(300))).toEqual(refused(400, "idempotencyKey"));
  expect(await call("/accounts/ada/deposit", { amount: 100 }, "first")).toEqual([200, 100]);
  expect(await call("/accounts/ada/deposit", { amount: 5 }, "first")).toEqual(refused(422, "other arguments"));
  expect(await call("/shows/hamlet/buy", ada, "second")).toEqual([200, { balance: 60 }]);
  await vi.waitFor(() => expect(live).toEqual([{}, { A7: "held" }, { A7: "sold" }]), PATIENCE);
  const mail = expect.stringMatching(/^mail \S{8,} to ada: your ticket for hamlet, A7$/);
  await vi.waitFor(() => expect(lines).toContainEqual(mail), PATIENCE);

  await killWorkers();
  expect(await call("/shows/hamlet/buy", ada, "second")).toEqual([200, { balance: 60 }]);
  expect(await call("/accounts/ada")).toEqual([200, 60]);
  expect(await call("/accounts/box-office")).toEqual([200, 40]);
  expect(await call("/accounts/ada/tickets")).toMatchObject([200, { items: [{ id: "hamlet/A7", fields: ada }] }]);
  expect(await call("/accounts/ada/tickets?after=x")).toEqual(refused(400, "after"));
  const later = await watch("/shows/hamlet/live");
  await vi.waitFor(() => expect(later).toEqual([{ A7: "sold" }]), PATIENCE);
  await pressCtrlC();
}, 180_000);

test("the booking example frees a seat whose hold has expired", async () => {
  const { call, watch, pressCtrlC } = await start(50);
  const live = await watch("/shows/hamlet/live");
  await call("/shows/hamlet/hold", { seat: "A7", customer: "ada" });
  await vi.waitFor(() => expect(live).toEqual([{}, { A7: "held" }, { A7: "free" }]), PATIENCE);
  expect(await call("/shows/hamlet/buy", { seat: "A7", customer: "ada" })).toEqual(refused(409, "does not hold"));
  await pressCtrlC();
}, 180_000);
