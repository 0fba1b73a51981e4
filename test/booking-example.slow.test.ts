import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtemp, rm } from "node:fs/promises";
import { get } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { expect, onTestFinished, test, vi } from "vitest";
import { providerAt, startProvider } from "../examples/booking-provider.ts";
import { compiled } from "./built/compiled.ts";
import { withoutStallWarning } from "./fixtures/stall-warning.ts";

const PATIENCE = { timeout: 60_000 };
/** The lines of the warning about an attempt that the provider has failed. */
const FAILED_ATTEMPT = /the provider has answered 500$|^ {4}at |--trace-warnings/;

/**
 * Starts the service in a process group of its own, as a shell does, and waits for its three workers. The provider has no
 * random faults, so the card decides each outcome.
 */
async function start(holdMs: number) {
  const cwd = await mkdtemp(join(tmpdir(), "flotilla-booking-test-"));
  const args = [compiled("examples/booking.ts"), "0", String(holdMs), "0"];
  const child = spawn(process.execPath, args, { cwd, detached: true });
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
    /** The amounts that the provider has charged and refunded for an order. */
    transfers: (order: string) =>
      lines.filter((line) => line.endsWith(` for order ${order}`)).map((line) => Number(line.split(" ")[1])),
    /** Sends a GET or, with a body, a POST. Each has a new connection, so the workers take turns. */
    async call(path: string, body?: object, key?: string) {
      const headers = {
        connection: "close",
        "content-type": "application/json",
        ...(key && { "idempotency-key": key }),
      };
      const response = await fetch(url(path), { headers, ...(body && { method: "POST", body: JSON.stringify(body) }) });
      return [response.status, await response.json()] as [status: number, body: { order: string }];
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
      expect(await closed).toEqual([0, null]);
      const others = errors.filter((line) => !FAILED_ATTEMPT.test(line));
      expect(withoutStallWarning(others.map((line) => `${line}\n`).join(""))).toBe("");
    },
  };
}

const refused = (status: number, message: string) => [
  status,
  expect.objectContaining({ message: expect.stringContaining(message) }),
];

test("the booking example sells a seat and charges once, also if all workers are killed and the request is repeated", async () => {
  const { call, watch, lines, transfers, killWorkers, pressCtrlC } = await start(600_000);
  const ada = { seat: "A7", customer: "ada", card: "flaky" };
  const bob = { ...ada, customer: "bob" };
  expect(await call("/shows/hamlet/hold", ada)).toEqual([200, { price: 40, until: expect.any(String) }]);
  expect(await call("/shows/hamlet/hold", bob)).toEqual(refused(409, "A7 is taken"));
  expect(await call("/shows/hamlet/buy", bob)).toEqual(refused(409, "bob does not hold A7"));
  expect(await call("/shows/hamlet/buy", { ...ada, card: "" })).toEqual(refused(400, "card"));
  expect(await call("/shows/hamlet/buy", ada, "k".repeat(300))).toEqual(refused(400, "idempotencyKey"));
  const [, { order }] = await call("/shows/hamlet/buy", ada, "first");
  expect(await call("/shows/hamlet/buy", bob, "first")).toEqual(refused(422, "other arguments"));
  expect(await call("/shows/hamlet/buy", ada, "second")).toEqual(refused(409, "ada does not hold A7"));
  // The card is charged, and that answer is lost.
  await vi.waitFor(() => expect(transfers(order)).toEqual([40]), PATIENCE);

  await killWorkers();
  expect(await call("/shows/hamlet/buy", ada, "first")).toEqual([200, { order }]);
  const mail = expect.stringMatching(/^mail \S{8,} to ada: your ticket for hamlet, A7$/);
  await vi.waitFor(() => expect(lines).toContainEqual(mail), PATIENCE);
  expect(await call(`/orders/${order}`)).toEqual([200, { status: "confirmed" }]);
  expect(await call("/orders/other")).toEqual(refused(404, "no order other"));
  expect(await call("/customers/ada/orders")).toMatchObject([200, { items: [{ id: order, fields: { seat: "A7" } }] }]);
  expect(await call("/customers/ada/orders?after=x")).toEqual(refused(400, "after"));
  const live = await watch("/shows/hamlet/live");
  await vi.waitFor(() => expect(live).toEqual([{ A7: "sold" }]), PATIENCE);
  await pressCtrlC();
  expect(transfers(order)).toEqual([40]);
}, 180_000);

test("the booking example frees the seat of a failed payment, and refunds a charge that was never answered", async () => {
  const { call, watch, transfers, pressCtrlC } = await start(600_000);
  const live = await watch("/shows/hamlet/live");
  const buy = async (card: string, status: string) => {
    await call("/shows/hamlet/hold", { seat: "A7", customer: "ada" });
    const [, { order }] = await call("/shows/hamlet/buy", { seat: "A7", customer: "ada", card });
    await vi.waitFor(async () => expect(await call(`/orders/${order}`)).toEqual([200, { status }]), PATIENCE);
    return order;
  };
  const orders = [await buy("declined", "declined"), await buy("silent", "voided"), await buy("visa", "confirmed")];
  const changes = ["free", "free", "sold"].flatMap((end) => [{ A7: "held" }, { A7: "paying" }, { A7: end }]);
  await vi.waitFor(() => expect(live).toEqual([{}, ...changes]), PATIENCE);
  await pressCtrlC();
  expect(orders.map(transfers)).toEqual([[], [40, -40], [40]]);
}, 180_000);

test("the mock provider refuses a charge that arrives after its key was voided", async () => {
  const onTransfer = vi.fn();
  const { url, stop } = await startProvider({ onTransfer, failureRate: 0, latencyMs: 0 });
  onTestFinished(stop);
  const { signal } = new AbortController();
  await providerAt(url).void("key", signal);
  expect(await providerAt(url).charge("key", { order: "1", amount: 40, card: "visa" }, signal)).toBe("voided");
  expect(onTransfer).not.toHaveBeenCalled();
});

test("the booking example frees a seat whose hold has expired", async () => {
  const { call, watch, pressCtrlC } = await start(50);
  const live = await watch("/shows/hamlet/live");
  await call("/shows/hamlet/hold", { seat: "A7", customer: "ada" });
  await vi.waitFor(() => expect(live).toEqual([{}, { A7: "held" }, { A7: "free" }]), PATIENCE);
  const late = await call("/shows/hamlet/buy", { seat: "A7", customer: "ada", card: "visa" });
  expect(late).toEqual(refused(409, "does not hold"));
  await pressCtrlC();
}, 180_000);
