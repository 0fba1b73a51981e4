import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { pathToFileURL } from "node:url";
import { afterAll, afterEach, beforeAll, describe, expect, onTestFinished, test, vi } from "vitest";
import { Supervisor } from "../../../src/actors/app/supervisor.ts";
import { withLogs } from "../../../src/cli/demo/logs.ts";
import { run } from "../../../src/cli/demo/run.ts";
import type { Snapshot } from "../../../src/cli/demo/table.ts";
import { judge } from "../../../src/cli/demo/verdict.ts";
import type { SupervisorOptions } from "../../../src/cluster/options/supervisor-options.ts";
import { openPage } from "../../../src/tools/page/index.ts";
import { drawFailure } from "../../../src/tools/testing/simulator/draw-failure.ts";
import type { SimulateOptions } from "../../../src/tools/testing/simulator/simulate.ts";
import { PATIENT, strand } from "../../actors/fixtures/cluster.ts";
import { useReusedThreads } from "../../built/thread.ts";
import { reportOf } from "../testing/fixtures/report-of.ts";
import { Browser, CHROMIUM, type Tab, type TabOptions } from "./browser.ts";

useReusedThreads();

// Looks at the page as a user does, in a real browser.

/** A promise, and the function that resolves it. */
function promised<Value>(): [Promise<Value>, (value: Value) => void] {
  let settle: (value: Value) => void = () => {};
  const promise = new Promise<Value>((resolve) => {
    settle = resolve;
  });
  return [promise, settle];
}

describe.skipIf(CHROMIUM === undefined)("the page in a browser", () => {
  let browser: Browser;
  beforeAll(async () => {
    browser = await Browser.start();
  });
  afterEach(() => browser.closeTabs());
  afterAll(() => browser[Symbol.asyncDispose]());

  async function look(options: SupervisorOptions, how: TabOptions = {}): Promise<{ supervisor: Supervisor; tab: Tab }> {
    const supervisor = await Supervisor.start(options);
    onTestFinished(() => supervisor.stop());
    const { url } = await openPage(supervisor);
    const tab = await browser.open(url, how);
    await tab.until(`document.querySelectorAll(".peer").length === ${supervisor.peers.length}`);
    return { supervisor, tab };
  }

  test("shows that a peer is killed, and that it comes back", async () => {
    const { supervisor, tab } = await look({ peers: 3, restart: false });
    const leader = await supervisor.leader();
    await tab.until(`document.querySelector('[data-peer="${leader.id}"]').classList.contains("leader")`);
    await tab.click(`[aria-label="Kill ${leader.id}"]`);
    await tab.until(`document.querySelector('[data-peer="${leader.id}"]').classList.contains("down")`);
    await tab.until(`document.querySelector("#moments").textContent.includes("is killed")`);
    await tab.until(`document.querySelector("#code pre").textContent.includes("await leader.crash();")`);
    await leader.start();
    await tab.until(`!document.querySelector('[data-peer="${leader.id}"]').classList.contains("down")`);
    expect(tab.problems).toEqual([]);
  });

  test("partitions the peers on the two sides of a line that is drawn with the mouse", async () => {
    const { supervisor, tab } = await look({ peers: 5 });
    // p1 is at the top of the ring, p3 and p4 are at its bottom.
    const [top, right] = [await tab.placeOf('[data-peer="p1"]'), await tab.placeOf('[data-peer="p2"]')];
    const height = (top.y + right.y) / 2 + 8;
    await tab.drag([
      { x: top.x - 250, y: height },
      { x: top.x, y: height },
      { x: top.x + 250, y: height },
    ]);
    await tab.until(`document.querySelectorAll(".link.blocked").length === 8`);
    const cut = supervisor.links().filter(({ fault }) => fault === "blocked");
    expect(cut.every(({ from, to }) => (from === "p1") !== (to === "p1"))).toBe(true);
    await tab.click("#heal");
    await tab.until(`document.querySelectorAll(".link.blocked").length === 0`);
    expect(tab.problems).toEqual([]);
  });

  test("pauses the timeline, and steps through it with the rule for each step", async () => {
    const { supervisor, tab } = await look({ peers: 3 });
    await supervisor.propose({ op: "put", key: "k", value: 1 });
    // The command takes 18 steps, which may come in several frames.
    await tab.until(`document.querySelectorAll("#moments li").length > 12`);
    await tab.press(" ");
    await tab.until(`document.querySelector("#status").textContent.startsWith("Paused")`);
    const why = () => tab.evaluate<string>(`document.querySelector("#why").textContent`);
    const seen = new Set<string>();
    for (let step = 0; step < 10; step++) {
      seen.add(await why());
      await tab.press("ArrowLeft");
    }
    expect(seen.size).toBeGreaterThan(5);
    expect([...seen].join()).toMatch(/§5\.[34]/);
    const before = await why();
    await tab.press("ArrowRight");
    await tab.press("ArrowLeft");
    expect(await why()).toBe(before);
    await tab.press(" ");
    await tab.until(`!document.querySelector("#status").textContent.startsWith("Paused")`);
    expect(tab.problems).toEqual([]);
  });

  test("shows the entries that an isolated leader cannot commit, and how they are replaced", async () => {
    const { supervisor, tab } = await look({ peers: 3, electionMs: [1_000, 2_000] });
    await supervisor.session().propose({ op: "put", key: "k", value: 1 }, PATIENT);
    await tab.until(`document.querySelectorAll(".timer:not(.off)").length === 2`);
    const { leader } = await strand(supervisor, { op: "put", key: "k", value: 2 });
    const { currentTerm: term } = await leader.status();
    const last = (state: string) => `[...document.querySelectorAll('[data-log="${leader.id}"] .is-${state}')].at(-1)`;
    await tab.until(`${last("uncommitted")}?.textContent === "${term}"`);
    await tab.until(`document.querySelector('#grid .leader:not([data-log="${leader.id}"])')`);
    await supervisor.faults.heal();
    await tab.until(`!${last("uncommitted")} && Number(${last("committed")}.textContent) > ${term}`);
    expect(tab.problems).toEqual([]);
  });

  test("shows the rule of all links on the sliders of a new tab, and follows it", async () => {
    const { supervisor, tab } = await look({ peers: 3 });
    const values = `[...document.querySelectorAll("#network input")].map(({ value }) => value).join()`;
    await supervisor.faults.all({ drop: 0.1, delayMs: [0, 20] });
    const other = await browser.open(await tab.evaluate<string>("location.href"));
    await other.until(`${values} === "0.1,20,0,0"`);
    await supervisor.faults.heal();
    await other.until(`${values} === "0,0,0,0"`);
  });

  test("holds messages, and shows the votes of a candidate that waits for them", async () => {
    const { supervisor, tab } = await look({ peers: 3 });
    const { id } = await supervisor.leader();
    await tab.until(`document.querySelectorAll("#grid .nextIndex").length === 2`);
    await tab.until(`document.querySelectorAll("#grid .noop.matchIndex").length === 2`);
    await tab.click("#hold");
    await tab.until(`document.querySelector('[data-peer="${id}"] .tally').textContent.includes("1 of 3")`);
    await tab.until(`document.querySelector("#held pre")?.textContent.includes("term: ")`);
    await tab.click('#held [name="drop"]');
    await tab.until(`document.querySelector("#code pre").textContent.includes("message.drop()")`);
    await tab.click("#release");
    await tab.until(`!document.querySelector("#held li") && document.querySelector(".peer.leader")`);
    expect(tab.problems).toEqual([]);
  });

  test("shows the faults of disks and the equivalent test in a new tab, and ends these faults when it is locked", async () => {
    const supervisor = await Supervisor.start({ peers: 3 });
    onTestFinished(() => supervisor.stop());
    const page = await openPage(supervisor);
    const tab = await browser.open(page.url);
    await tab.until(`document.querySelector(".peer.leader")`);
    await tab.choose('[aria-label="Disk of p2"]', "failing");
    const other = await browser.open(page.url);
    await other.until(`document.querySelector('[aria-label="Disk of p2"]')?.value.includes("error")`);
    await other.until(`document.querySelector("#code pre").textContent.includes('{ fail: "error" }')`);
    await supervisor.peer("p2").stop();
    await expect(supervisor.peer("p2").start()).rejects.toMatchObject({ code: "ERR_STORAGE_FAILED" });
    await page.lock();
    await supervisor.peer("p2").start();
    expect(tab.problems).toEqual([]);
  });

  test("shows the outcome of each command beside its button, and the test from its first line", async () => {
    const supervisor = await Supervisor.start({ peers: 1 });
    onTestFinished(() => supervisor.stop());
    let timeoutMs = 60_000;
    const sendCommand = () => supervisor.propose({ op: "put", key: "k", value: "v ".repeat(500) }, { timeoutMs });
    const tab = await browser.open((await openPage(supervisor, { sendCommand })).url);
    await tab.until(`document.querySelector(".peer.leader")`);
    await tab.click("#send");
    await tab.until(`document.querySelector("#sent .done") && !document.querySelector("#code").hidden`);
    const box = `document.querySelector("#lines")`;
    expect(await tab.evaluate(`[${box}.scrollHeight > ${box}.clientHeight, ${box}.scrollTop]`)).toEqual([true, 0]);
    await supervisor.peer("p1").stop();
    timeoutMs = 1;
    await tab.click("#send");
    await tab.until(`document.querySelector("#sent .failed") && !document.querySelector("#sent .done")`);
    expect(tab.problems).toEqual([]);
  });

  test("never shows a rate with an exponent", async () => {
    const { supervisor, tab } = await look({ peers: 3 });
    const title = `document.querySelector('[data-from="p1"][data-to="p2"] title').textContent`;
    await supervisor.faults.all({ blocked: true });
    await tab.until(`/, [1-9][\\d.]* lost/.test(${title})`);
    await supervisor.peer("p1").stop();
    await tab.until(`/, (0|\\S+e-\\d+) lost/.test(${title})`);
    expect(await tab.evaluate(title)).toContain(", 0 lost");
  });

  test("shows the slow demo, in which a single command can be followed", async () => {
    const directory = await mkdtemp(join(tmpdir(), "flotilla-page-test-"));
    onTestFinished(() => rm(directory, { recursive: true }));
    const [address, announce] = promised<string>();
    const [left, leave] = promised<void>();
    let lastIndex = 0;
    const show = ({ peers }: Snapshot) => {
      lastIndex = peers.find(({ role }) => role === "leader")?.lastIndex ?? lastIndex;
    };
    const view = { say() {}, announce, show, end() {} };
    const { signal } = new AbortController();
    const running = run({
      directory,
      seconds: 2,
      seed: 1,
      clients: 3,
      view,
      viewing: () => left,
      isSlow: true,
      signal,
    });
    const tab = await browser.open((await address).match(/http:\S+/)?.[0] ?? "");
    await tab.until(`document.querySelectorAll("[data-log]").length === 5`);
    const before = await vi.waitUntil(() => lastIndex, 60_000);
    const flying = tab.until(`document.querySelector(".flights").textContent.includes("AppendEntries")`);
    await tab.click("#send");
    await flying;
    // That may have been the leader's first entry, on its way to a peer that started late.
    await vi.waitUntil(() => lastIndex > before, 60_000);
    leave();
    const { problems, figures, evidence } = await running;
    expect([problems, figures.acked, [...evidence.values.values()]]).toEqual([[], 1, ["0 "]]);
  });

  test("changes the demo's members, shows a repair, and the final check holds", async () => {
    const directory = await mkdtemp(join(tmpdir(), "flotilla-page-test-"));
    onTestFinished(() => rm(directory, { recursive: true }));
    const [address, announce] = promised<string>();
    const [left, leave] = promised<void>();
    const [isOver, endScript] = promised<void>();
    const view = { say() {}, announce, show() {}, end() {} };
    const viewing = () => {
      endScript();
      return left;
    };
    const { signal } = new AbortController();
    const running = run({ directory, seconds: 1, seed: 1, clients: 1, view, viewing, isTemporary: true, signal });
    const tab = await browser.open((await address).match(/http:\S+/)?.[0] ?? "");
    await isOver;
    const card = (id: string, kind = "") => `document.querySelector('[data-peer="${id}"]${kind}')`;
    await tab.until(`document.querySelector("#status").textContent.includes("5 of 5")`);
    await tab.click("#add-learner");
    await tab.until(card("p6", ".learner.up"));
    await tab.click('[aria-label="Promote p6"]');
    await tab.until(`document.querySelector('[aria-label="Lead p6"]')`);
    await tab.click('[aria-label="Lead p6"]');
    await tab.until(card("p6", ".leader"));
    await tab.click('[aria-label="Remove p1"]');
    await tab.until(`!${card("p1")}`);
    await tab.click('[aria-label="Destroy disk p2"]');
    await tab.until(`document.querySelector("#status").textContent.includes("p2 is being replaced") || !${card("p2")}`);
    leave();

    const { problems, evidence } = await running;
    const ids = evidence.peers.map(({ id }) => id);
    expect(ids).toEqual(["p3", "p4", "p5", "p6", "p2-r1"]);
    expect([...problems, ...(await withLogs(directory, ids, (logs) => judge({ ...evidence, logs })))]).toEqual([]);
  });

  test("shows keys and values as text, whatever is in them", async () => {
    const { supervisor, tab } = await look({ peers: 3 });
    const key = `<img src=x onerror="document.title='broken'">`;
    await supervisor.propose({ op: "put", key, value: "</script><script>document.title='broken'</script>" });
    await tab.until(`document.querySelector("#moments code")?.textContent.includes("<img src=x onerror=")`);
    expect(await tab.evaluate(`document.images.length`)).toBe(0);
    expect(await tab.evaluate(`document.title`)).toBe("flotilla");
  });

  test("shows the demo, which waits for its viewer, and keeps running while a browser is connected", async () => {
    const directory = await mkdtemp(join(tmpdir(), "flotilla-page-test-"));
    onTestFinished(() => rm(directory, { recursive: true }));
    const [address, announce] = promised<string>();
    const [left, leave] = promised<void>();
    const [isOver, endScript] = promised<void>();
    const said: string[] = [];
    const say = (_: number, text: string) => {
      said.push(text);
      if (text.startsWith("--- now break it")) endScript();
    };
    const view = { say, announce, show() {}, end() {} };
    const { signal } = new AbortController();
    const running = run({ directory, seconds: 2, seed: 1, clients: 3, view, viewing: () => left, signal });
    const url = (await address).match(/http:\S+/)?.[0] ?? "";
    expect(said).not.toContain("--- calm");

    const tab = await browser.open(url);
    /** Clicks when the page has heard that the peer is up. Before that, the button does nothing. */
    const click = async (label: string) => {
      await tab.until(`document.querySelector('[aria-label="${label}"]')?.disabled === false`);
      await tab.click(`[aria-label="${label}"]`);
    };
    let isSeen = false;
    const seen = tab.until(`document.querySelector("#moments").textContent.includes("is killed")`).then(() => {
      isSeen = true;
    });
    await isOver;
    // The page lists the latest moments. A slow browser may have missed all kills of the demo.
    while (!isSeen) {
      await click("Kill p4");
      await Promise.race([seen, sleep(2_000)]);
    }
    // The viewer may leave a peer paused. The demo must still exit cleanly.
    await click("Pause p5");
    await tab.until(`document.querySelector('[data-peer="p5"]').classList.contains("paused")`);
    leave();
    const { problems, figures } = await running;
    expect(problems).toEqual([]);
    expect(figures.acked).toBeGreaterThan(0);
    await tab.until(`document.querySelector("#status").textContent.includes("has stopped")`);
  });

  test("draws a log that is all in a snapshot, and separates an entry from its command in text", async () => {
    const { supervisor, tab } = await look({ peers: 1, trace: true });
    await supervisor.propose({ op: "put", key: "k", value: 1 });
    await tab.until(`/applies entry \\d+: \\{ op: 'put'/.test(document.querySelector("#moments").textContent)`);
    await supervisor.peer("p1").snapshot();
    await tab.until(`/snapshot at \\d/.test(document.querySelector(".peer").textContent)`);
    const widthOf = (part: string) => tab.evaluate(`document.querySelector(".peer .${part}").width.baseVal.value`);
    expect(await widthOf("snapshot")).toBe(await widthOf("trough"));
  });

  /** Opens the page of the first failure of a simulation. */
  async function lookAtFailure(options: SimulateOptions) {
    const [failure] = (await reportOf(options)).failures;
    if (failure === undefined) throw new Error("the flaw was not found");
    const folder = await mkdtemp(join(tmpdir(), "flotilla-page-test-"));
    onTestFinished(() => rm(folder, { recursive: true }));
    const file = join(folder, "failure.html");
    await writeFile(file, await drawFailure(failure, options));
    const tab = await browser.open(pathToFileURL(file).href);
    const textOf = (id: string) => tab.evaluate<string>(`document.getElementById("${id}").textContent`);
    return { failure, tab, textOf };
  }

  /** Simulates clusters of a counter, whose workload has these members too. */
  function counterWith(members: string): SimulateOptions {
    const source = `export default class { state = 0; apply({ tag }) { return ++this.state; } }
      export const simulation = { command: () => ({ tag: "<img src=x>" }), ${members} };`;
    const machine = `data:text/javascript,${encodeURIComponent(source)}`;
    return { machine, seeds: [1, 1], forMs: 2_000, threads: 0, solo: false, shrink: false };
  }

  test("opens a cluster's failure at the failing command, and shows heartbeats on request", async () => {
    const { failure, tab, textOf } = await lookAtFailure(counterWith("invariant: ({ state }) => state !== 5"));
    expect(await textOf("violation")).toContain(failure.result.violation?.message);
    expect(await textOf("command")).toBe(`flotilla simulate ${failure.replay}`);
    const applies = `applies entry ${failure.result.violation?.entry}: { tag: '<img src=x>' } → 5`;
    expect(await textOf("why")).toContain(applies);
    expect(await textOf("moments")).not.toContain("heartbeat");
    await tab.click("#heartbeats");
    expect(await textOf("moments")).toContain("heartbeat");
    expect(await textOf("why")).toContain(applies);
    await tab.press("ArrowLeft");
    expect(await textOf("why")).not.toContain(applies);
    expect([await tab.evaluate("document.images.length"), tab.problems]).toEqual([0, []]);
  });

  test("breaks a long word of a failure, so that the page keeps its width", async () => {
    const { tab } = await lookAtFailure(counterWith("invariant: () => 'x'.repeat(300)"));
    await tab.press("ArrowRight");
    expect(await tab.evaluate("document.documentElement.scrollWidth <= innerWidth")).toBe(true);
  });

  test("opens at the end a failure that names no command, after the commands of each peer", async () => {
    const { tab, textOf } = await lookAtFailure(counterWith("check: () => 'wrong'"));
    expect(await textOf("why")).toContain("This must never happen");
    expect(await textOf("moments")).toMatch(/p\d+applies entry \d+: \{ tag: .* → \d/);
    await tab.press("ArrowLeft");
    expect(await textOf("why")).not.toContain("This must never happen");
    expect(tab.problems).toEqual([]);
  });
});
