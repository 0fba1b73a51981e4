import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { expect, onTestFinished, test } from "vitest";
import type { LabEvent } from "../../../src/testing/grader/events.ts";
import { pageOf } from "../../../src/testing/grader/page.ts";
import { Browser, CHROMIUM } from "../../page/browser.ts";
import { append } from "./fixtures/recorded-calls.ts";

const MARKUP = "</script><!-- <img src=x> $& $'";

test.skipIf(CHROMIUM === undefined)(
  "the page of a long run shows the failure, the logs, and text as text",
  async () => {
    const events: LabEvent[] = [{ at: 0, kind: "log", peer: 1, text: `first ${MARKUP}` }];
    for (let at = 10; at < 100_000; at += 10) events.push(...append(at, 1));
    events.push(...append(100_000, 1, { terms: [1, 2], term: 2 }), ...append(100_010, 2, { loses: "request" }));
    events.push({ at: 100_020, kind: "apply", peer: 1, index: 1, command: MARKUP });
    const failure = { rule: "§5.3: a rule", message: `Peer 1 said ${MARKUP}`, peer: 1 };
    const folder = await mkdtemp(join(tmpdir(), "flotilla-diagram-"));
    onTestFinished(() => rm(folder, { recursive: true }));
    const file = join(folder, "run.html");
    await writeFile(file, await pageOf({ title: MARKUP, peers: 3, events, failure, command: "flotilla lab" }));

    await using browser = await Browser.start();
    const tab = await browser.open(pathToFileURL(file).href);
    const texts = (selector: string) =>
      tab.evaluate<string[]>(`[...document.querySelectorAll("${selector}")].map((one) => one.textContent)`);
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
