import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { expect, onTestFinished, test } from "vitest";
import type { LabEvent } from "../../../../src/tools/lab/grader/events.ts";
import { type DrawnRun, pageOf } from "../../../../src/tools/lab/grader/page.ts";
import { Browser, CHROMIUM } from "../../page/browser.ts";
import { append } from "./fixtures/recorded-calls.ts";

const MARKUP = "</script><!-- <img src=x> $& $'";

async function open(browser: Browser, run: Omit<DrawnRun, "peers" | "command">) {
  const folder = await mkdtemp(join(tmpdir(), "flotilla-diagram-"));
  onTestFinished(() => rm(folder, { recursive: true }));
  const file = join(folder, "run.html");
  await writeFile(file, await pageOf({ ...run, peers: 3, command: "flotilla lab" }));
  const tab = await browser.open(pathToFileURL(file).href);
  const texts = (selector: string) =>
    tab.evaluate<string[]>(`[...document.querySelectorAll("${selector}")].map((one) => one.textContent)`);
  return { tab, texts };
}

test.skipIf(CHROMIUM === undefined)(
  "the page shows roles, rejections, whole labels and the first conflict",
  async () => {
    const terms = Array.from({ length: 60 }, (_, at) => at + 1);
    const events: LabEvent[] = [
      { at: 0, kind: "state", peer: 1, term: 59, isLeader: false, role: "candidate" },
      ...append(10, 2, { term: 60, terms }),
      ...append(20, 1, { term: 61, terms: terms.fill(61, 30) }),
      ...append(30, 2, { term: 61, success: false }),
      { at: 40, kind: "note", peer: 1, text: "crashes" },
    ];
    const failure = { message: "Peer 2 did something wrong. ".repeat(10), peer: 2 };
    await using browser = await Browser.start();
    const { tab, texts } = await open(browser, { title: "a run", events, failure });
    const boxes = (selector: string) =>
      tab.evaluate<{ left: number; right: number }[]>(
        `[...document.querySelectorAll("${selector}")].map((one) => one.getBoundingClientRect().toJSON())`,
      );

    expect(await texts(".row.rejection")).toEqual(["0.031to 0: rejected t61", "0.031from 2: rejected t61"]);
    expect(await texts(".arrow.rejection")).toHaveLength(1);
    expect(await texts(".row.failure")).toEqual([`0.040FAILED: ${failure.message}`]);
    const [picture, ...labels] = await boxes("#drawing, #drawing text");
    expect(Math.max(...labels.map(({ right }) => right))).toBeLessThan(Number(picture?.right));
    const [frame, conflict] = await boxes("#log-scroller, .differs");
    expect(conflict?.left).toBeGreaterThan(Number(frame?.left));
    expect(conflict?.right).toBeLessThan(Number(frame?.right));
    expect(await texts(".peer")).toEqual(["peer 0leaderterm 61", "peer 1downterm 59", "peer 2followerterm 61"]);
    for (const key of ["ArrowUp", "ArrowUp"]) await tab.press(key);
    expect(await texts(".peer")).toContain("peer 1candidateterm 59");
    expect(tab.problems).toEqual([]);
  },
);

test.skipIf(CHROMIUM === undefined)(
  "the page of a long run shows the failure, the logs, and text as text",
  async () => {
    const events: LabEvent[] = [{ at: 0, kind: "log", peer: 1, text: `first ${MARKUP}` }];
    for (let at = 10; at < 100_000; at += 10) events.push(...append(at, 1));
    events.push(...append(100_000, 1, { terms: [1, 2], term: 2 }), ...append(100_010, 2, { loses: "request" }));
    events.push({ at: 100_020, kind: "apply", peer: 1, index: 1, command: MARKUP });
    const failure = { rule: "§5.3: a rule", message: `Peer 1 said ${MARKUP}`, peer: 1 };
    await using browser = await Browser.start();
    const { tab, texts } = await open(browser, { title: MARKUP, events, failure });
    expect(await texts("#title, #problem")).toEqual([MARKUP, `§5.3: a rule\nPeer 1 said ${MARKUP}`]);
    expect(await texts(".row.failure")).toEqual([`100.020FAILED: Peer 1 said ${MARKUP}`]);
    expect(await texts(".row.lost")).toEqual([expect.stringContaining("LOST to 2")]);
    expect((await texts(".arrow")).length).toBeGreaterThan(5);
    expect((await texts(".row")).length).toBeLessThan(100);
    expect(await texts("#logs tr")).toEqual(["index12", "peer 012", "peer 112", "peer 2"]);
    expect(await texts("#logs .applied")).toEqual(["1"]);

    await tab.click("#search");
    for (const key of [..."first", "Enter"]) await tab.press(key);
    expect((await texts(".row"))[0]).toBe(`0.000> first ${MARKUP}`);
    expect(await texts("#logs td")).toEqual([]);
    await tab.press("ArrowDown");
    expect(await texts("#detail")).toEqual([expect.stringContaining("leaderCommit: 0")]);
    await tab.click("#end");
    expect(await texts(".row.failure")).toHaveLength(1);
    expect(await texts("img")).toEqual([]);
    expect(tab.problems).toEqual([]);
  },
);
