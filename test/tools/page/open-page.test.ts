import { mkdtemp, rm } from "node:fs/promises";
import { request } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { expect, onTestFinished, test } from "vitest";
import { Supervisor } from "../../../src/actors/app/supervisor.ts";
import type { SupervisorOptions } from "../../../src/cluster/options/supervisor-options.ts";
import { openPage, type Page } from "../../../src/tools/page/index.ts";
import { STEADY, startCluster } from "../../actors/fixtures/cluster.ts";
import { followTestFile } from "./equivalent-test.ts";

async function startPage(
  options: SupervisorOptions = {},
): Promise<{ readonly supervisor: Supervisor; readonly page: Page }> {
  const supervisor = await startCluster({ peers: 3, ...options });
  return { supervisor, page: await openPage(supervisor) };
}

interface Answer {
  readonly status: number | undefined;
  readonly headers: Readonly<Record<string, unknown>>;
  readonly text: string;
}

/** Sends a request with exactly these headers, which `fetch` would not. */
function ask(url: string, headers: Record<string, string> = {}, method = "GET", body = ""): Promise<Answer> {
  return new Promise((resolve, reject) => {
    const sent = request(url, { method, headers, agent: false }, (response) => {
      let text = "";
      response.setEncoding("utf8").on("data", (chunk: string) => {
        text += chunk;
      });
      response.on("end", () => resolve({ status: response.statusCode, headers: response.headers, text }));
    });
    sent.on("error", reject).end(body);
  });
}

test("answers on this machine only, to same-origin requests that have the token", async () => {
  const { page } = await startPage({ peers: 1 });
  const { origin, host, pathname } = new URL(page.url);
  expect(origin).toMatch(/^http:\/\/127\.0\.0\.1:\d+$/);
  expect(pathname.length).toBeGreaterThan(20);

  const found = await ask(page.url);
  expect(found.status).toBe(200);
  expect(found.headers["content-security-policy"]).toMatch(/default-src 'none'; script-src 'sha256-/);
  expect(found.text).not.toMatch(/(src|href)="(?!data:)/);

  const statusOf = async (...given: Parameters<typeof ask>) => (await ask(...given)).status;
  expect(await statusOf(page.url, { Host: `localhost:${new URL(page.url).port}` })).toBe(200);
  expect(await statusOf(`${page.url}elsewhere`)).toBe(404);
  expect(await statusOf(`${origin}/`)).toBe(403);
  expect(await statusOf(`${origin}/${"x".repeat(22)}/`)).toBe(403);
  expect(await statusOf(page.url, { Host: "example.com" })).toBe(403);
  expect(await statusOf(page.url, { Host: "127.0.0.1.example.com" })).toBe(403);
  expect(await statusOf(`${page.url}faults`, { Origin: "http://example.com" }, "POST", '{"kind":"heal"}')).toBe(403);
  expect(await statusOf(`${page.url}faults`, { Origin: "null" }, "POST", '{"kind":"heal"}')).toBe(403);
  expect(await statusOf(`${page.url}faults`, { Origin: `http://${host}` }, "POST", '{"kind":"heal"}')).toBe(200);
});

test("injects the faults that it is sent, and refuses others", async () => {
  const { page, supervisor } = await startPage();
  const send = (fault: unknown) => ask(`${page.url}faults`, {}, "POST", JSON.stringify(fault));
  expect((await send({ kind: "pause", peer: "p2" })).status).toBe(200);
  expect((await supervisor.peer("p2").status()).state).toBe("paused");
  await send({ kind: "resume", peer: "p2" });

  await send({ kind: "link", from: "p1", to: "p2", blocked: true });
  const cut = () => supervisor.links().filter(({ fault }) => fault === "blocked");
  expect(cut().map(({ from, to }) => [from, to])).toEqual([["p1", "p2"]]);
  await send({ kind: "partition", groups: [["p1"], ["p2", "p3"]] });
  expect(cut()).toHaveLength(4);
  await send({ kind: "heal" });
  expect(cut()).toEqual([]);
  await send({ kind: "all", rule: { drop: 0.1, delayMs: [0, 5] } });
  expect(supervisor.links().map(({ fault }) => fault)).toEqual(Array(6).fill("disturbed"));

  for (const fault of [
    { kind: "pause", peer: "p9" },
    { kind: "explode" },
    { kind: "all", rule: { drop: 2 } },
    "x",
    null,
  ]) {
    const refused = await send(fault);
    expect(refused.status).toBe(400);
    expect(JSON.parse(refused.text).error).toMatch(/p9|no such fault|probability/);
  }
  expect((await ask(`${page.url}faults`, {}, "POST", "{")).status).toBe(400);
  expect((await ask(`${page.url}faults`, {}, "POST", `"${"x".repeat(100_000)}"`)).status).toBe(400);
});

test("sends frames with what the cluster does, while a browser is connected", async () => {
  const { page, supervisor } = await startPage();
  const stream = await fetch(`${page.url}live`);
  await page.opened;
  await supervisor.propose({ op: "put", key: "<b>greeting", value: 1 });
  let text = "";
  for await (const chunk of stream.body as unknown as AsyncIterable<Uint8Array>) {
    text += Buffer.from(chunk).toString();
    if (text.includes("<b>greeting") && text.includes('"kind":"commit"')) break;
  }
  expect(text).toMatch(/^event: recent\ndata: \[/);
});

test("gets debug states of the logs and timers, but only while a browser is connected", async () => {
  const { page, supervisor } = await startPage();
  const { index, term } = await supervisor.propose({ op: "put", key: "k", value: 1 });
  expect(supervisor.debugStates.size).toBe(0);
  const left = new AbortController();
  await fetch(`${page.url}live`, { signal: left.signal });
  const hasEntry = () => [...supervisor.debugStates.values()].filter(({ lastIndex }) => lastIndex >= index).length;
  await expect.poll(hasEntry, { timeout: 20_000 }).toBe(3);
  for (const { terms } of supervisor.debugStates.values()) {
    expect(terms[0]).toEqual({ firstIndex: 1, term: 0 });
    expect(terms.findLast(({ firstIndex }) => firstIndex <= index)?.term).toBe(term);
  }
  const timers = () => [...supervisor.debugStates.values()].flatMap(({ timer }) => timer ?? []);
  await expect.poll(() => timers().length, { timeout: 20_000 }).toBe(2);
  expect(timers().every(({ leftMs, maxMs }) => leftMs >= 0 && leftMs <= maxMs)).toBe(true);

  left.abort();
  const countNew = async () => {
    supervisor.debugStates.clear();
    await sleep(300);
    return supervisor.debugStates.size;
  };
  await expect.poll(countNew, { timeout: 20_000 }).toBe(0);
});

test("keeps the delay of slow motion when the network is healed, and sends commands only if it has one", async () => {
  const { page, supervisor } = await startPage();
  expect((await send(page, { kind: "command" })).text).toContain("the option sendCommand");
  await expect(openPage(supervisor, { delayMs: -1 })).rejects.toMatchObject({ code: "ERR_INVALID_OPTION" });

  const sendCommand = () => supervisor.propose({ op: "put", key: "k", value: 1 });
  const slow = await openPage(supervisor, { delayMs: 5, sendCommand });
  await send(slow, { kind: "partition", groups: [["p1"], ["p2", "p3"]] });
  await send(slow, { kind: "heal" });
  expect(supervisor.links().map(({ fault }) => fault)).toEqual(Array(6).fill("disturbed"));
  await supervisor.query({ op: "get", key: "k" });
  expect((await send(slow, { kind: "command" })).status).toBe(200);
  expect(await supervisor.query({ op: "get", key: "k" })).toBe(1);
});

test("says in the equivalent test that a click has proposed no command", async () => {
  const supervisor = await startCluster({ peers: 1 });
  const page = await openPage(supervisor, { sendCommand: async () => {} });
  await send(page, { kind: "command" });
  const testFileWith = await followTestFile(page);
  expect(await testFileWith("// Left out: sendCommand")).not.toContain("propose(");
});

test("reports a command that fails, also if sendCommand catches its error", async () => {
  const supervisor = await startCluster({ peers: 1 });
  await supervisor.peer("p1").stop();
  const failed = Promise.withResolvers<Error>();
  const sendCommand = () => supervisor.propose({ op: "get", key: "k" }, { timeoutMs: 1 }).catch(failed.resolve);
  const { text } = await send(await openPage(supervisor, { sendCommand }), { kind: "command" });
  expect(JSON.parse(text)).toEqual({ error: (await failed.promise).message });
});

function send(page: Page, fault: unknown): Promise<Answer> {
  return ask(`${page.url}faults`, {}, "POST", JSON.stringify(fault));
}

test("says why a link stays cut", async () => {
  const { page, supervisor } = await startPage();
  const restore = () => send(page, { kind: "link", from: "p1", to: "p2", blocked: false });
  await supervisor.faults.partition(["p1"]);
  expect((await restore()).text).toContain("stays cut by a partition");
  // The link's own rule is gone all the same.
  await (await followTestFile(page))("faults.link(");
  await supervisor.faults.partition();
  await supervisor.faults.link("p1", "p2", { blocked: true });
  expect((await restore()).status).toBe(200);
  await supervisor.faults.all({ blocked: true });
  expect((await restore()).text).toContain("stays cut by the rule of all links");
});

test.each(["close", "lock"] as const)("holds messages, and leaves no hold behind after %s()", async (end) => {
  const { page, supervisor } = await startPage();
  const act = async (action: object) => JSON.parse((await send(page, { kind: "hold", ...action })).text);
  const held = () => supervisor.links().filter(({ fault }) => fault === "disturbed").length;
  const { id } = await supervisor.leader();
  expect((await act({ action: "start", match: { to: "p9" } })).error).toContain("p9");
  expect(await act({ action: "start", match: { from: id } })).toEqual({});
  expect(held()).toBe(2);
  await expect.poll(() => act({ action: "deliver", hold: 2, message: 2 }), { timeout: 20_000 }).toEqual({});
  for (const [action, error] of [
    [{ action: "deliver", hold: 2, message: 2 }, "is not in hold 2"],
    [{ action: "deliver", hold: 1, message: 1 }, "is not in hold 1"],
    [{ action: "start", match: {} }, "end that first"],
    [{ action: "start" }, "no such fault"],
  ] as const) {
    expect((await act(action)).error).toContain(error);
  }
  expect(await act({ action: "drop", hold: 2, message: 1 })).toEqual({});
  await supervisor.faults.heal();
  expect((await act({ action: "discard" })).error).toContain("has ended");
  await act({ action: "start", match: {} });
  expect(held()).toBe(6);
  await page[end]();
  expect(held()).toBe(0);
});

test("changes the members, and transfers the leadership", async () => {
  const { page, supervisor } = await startPage(STEADY);
  await send(page, { kind: "add", learner: true });
  expect((await send(page, { kind: "transfer", peer: "p4" })).text).toContain("p4 is a learner");
  await send(page, { kind: "promote", peer: "p4" });
  await send(page, { kind: "transfer", peer: "p4" });
  expect((await supervisor.leader()).id).toBe("p4");
  await send(page, { kind: "remove", peer: "p1" });
  expect(supervisor.configuration).toEqual({ voters: ["p2", "p3", "p4"], learners: [], removed: ["p1"] });
  await page.lock();
  expect((await send(page, { kind: "remove", peer: "p2" })).status).toBe(400);
});

test("destroys a disk, but never one that the majority needs", async () => {
  const { page, supervisor } = await startPage({ repair: false });
  await Promise.all(supervisor.peers.map((peer) => peer.start()));
  await supervisor.propose({ op: "put", key: "k", value: 1 });
  const destroy = (peer: string) => send(page, { kind: "destroy", peer });
  for (const peer of ["..", "p9"]) expect((await destroy(peer)).text).toContain("no peer is named");
  const both = await Promise.all([destroy("p1"), destroy("p2")]);
  expect(both.map(({ status }) => status).sort()).toEqual([200, 400]);
  const [lost = ""] = page.destroyed;
  await expect(supervisor.peer(lost).start()).rejects.toMatchObject({ code: "ERR_STORAGE_LOST" });
  expect((await destroy("p3")).text).toContain("needs 2 other voters that are up, and has 1");
  expect(await supervisor.query({ op: "get", key: "k" })).toBe(1);
});

test("destroys the disks of a cluster with a directory only with the option destroyDisks", async () => {
  const directory = await mkdtemp(join(tmpdir(), "flotilla-page-test-"));
  onTestFinished(() => rm(directory, { recursive: true }));
  const supervisor = await Supervisor.start({ peers: 3, directory, repair: false });
  onTestFinished(() => supervisor.stop());
  await Promise.all(supervisor.peers.map((peer) => peer.start()));
  const fault = { kind: "destroy", peer: "p1" };
  expect((await send(await openPage(supervisor), fault)).text).toContain("destroyDisks: true");
  expect((await supervisor.peer("p1").status()).state).toBe("up");
  expect((await send(await openPage(supervisor, { destroyDisks: true }), fault)).status).toBe(200);
  await expect(supervisor.peer("p1").start()).rejects.toMatchObject({ code: "ERR_STORAGE_LOST" });
});

test("ends with close(), and when the supervisor stops", async () => {
  const { page, supervisor } = await startPage({ peers: 1 });
  const other = await openPage(supervisor);
  const streams = [await fetch(`${page.url}live`), await fetch(`${other.url}live`)];
  await page.close();
  await expect(ask(page.url)).rejects.toThrow("ECONNREFUSED");
  expect((await ask(other.url)).status).toBe(200);
  await supervisor.stop();
  await other.close();
  await expect(ask(other.url)).rejects.toThrow("ECONNREFUSED");
  await Promise.allSettled(streams.map((stream) => stream.text()));
  const late = await openPage(supervisor);
  await late.close();
});

test("rejects a port that is invalid or in use", async () => {
  const { page, supervisor } = await startPage({ peers: 1 });
  for (const port of [-1, 1.5, 65_536, Number.NaN]) {
    await expect(openPage(supervisor, { port })).rejects.toMatchObject({ code: "ERR_INVALID_OPTION" });
  }
  await expect(openPage(supervisor, { port: Number(new URL(page.url).port) })).rejects.toThrow("EADDRINUSE");
});
