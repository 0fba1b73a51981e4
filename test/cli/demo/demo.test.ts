import { once } from "node:events";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { withLogs } from "../../../src/cli/demo/logs.ts";
import { type RunOptions, run } from "../../../src/cli/demo/run.ts";
import { STEPS } from "../../../src/cli/demo/script.ts";
import { type Evidence, judge } from "../../../src/cli/demo/verdict.ts";
import type { View } from "../../../src/cli/demo/view.ts";

/** A generous limit, since the machine may be busy and these tests do not measure time. */
const LONG_MS = 120_000;
const PEERS = ["p1", "p2", "p3", "p4", "p5"];

let directory: string;
beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), "flotilla-demo-test-"));
});
afterEach(async () => {
  await rm(directory, { recursive: true, force: true });
});

/** A view that collects all lines, and passes them to `onSay`. */
function listener(onSay: (text: string) => void = () => {}): View & { readonly said: string[]; shows: number } {
  const said: string[] = [];
  return {
    said,
    shows: 0,
    say(_seconds, text) {
      said.push(text);
      onSay(text);
    },
    announce: onSay,
    show() {
      this.shows++;
    },
    end() {},
  };
}

function options(view: View, signal = new AbortController().signal): RunOptions {
  return { directory, seconds: 1, seed: 1, clients: 3, view, signal };
}

describe("a run of the demo", { timeout: LONG_MS }, () => {
  test("injects every fault, and finds nothing wrong, but would find lost and repeated commands", async () => {
    const view = listener();
    const { evidence, figures, problems } = await run(options(view));
    expect(view.said).toEqual(expect.arrayContaining(STEPS.map(({ title }) => `--- ${title}`)));
    expect(view.shows).toBeGreaterThan(0);
    expect(problems).toEqual([]);
    expect(figures.acked).toBeGreaterThan(0);
    expect(figures.failovers.length).toBeGreaterThan(0);

    const verdict = (change: Partial<Evidence>) =>
      withLogs(directory, PEERS, (logs) => judge({ ...evidence, logs, ...change }));
    expect(await verdict({})).toEqual([]);
    const values = [...evidence.values].filter(([, value]) => value !== undefined);
    expect(await verdict({ values: new Map(values.slice(1)) })).not.toEqual([]);
    expect(await verdict({ values: new Map(values.map(([key, value]) => [key, `${value}${value}`])) })).not.toEqual([]);
  });

  test.each(["partition: ", "nothing reaches", "the leader, is paused", "the threads of all peers"])(
    "heals the cluster and has a result if the faults are ended at %j",
    async (cue) => {
      const enough = new AbortController();
      const view = listener((text) => !text.startsWith("---") && text.includes(cue) && enough.abort());
      const { evidence, problems } = await run({ ...options(view), enough: enough.signal });
      expect(view.said).not.toContain("--- calm again");
      expect([problems, await withLogs(directory, PEERS, (logs) => judge({ ...evidence, logs }))]).toEqual([[], []]);
    },
  );

  test("ends its script at the user's first action, and does not fail for the disk faults of the page", async () => {
    const enough = new AbortController();
    const [announced, isViewed] = [Promise.withResolvers<string>(), Promise.withResolvers<void>()];
    const view = listener(
      (text) => text.startsWith("The cluster is at") && announced.resolve(text.split(" ")[4] ?? ""),
    );
    const viewing = async () => {
      isViewed.resolve();
      await once(enough.signal, "abort");
    };
    const running = run({ ...options(view), seconds: 3_600, viewing, enough: enough.signal });
    const url = await announced.promise;
    const live = await fetch(`${url}live`);
    await expect.poll(() => view.said).toContain("--- calm");
    for (const [peer, fail] of Object.entries({ p1: "full", p2: "error" })) {
      await fetch(`${url}faults`, { method: "POST", body: JSON.stringify({ kind: "disk", peer, disk: { fail } }) });
      await expect.poll(() => view.said, { timeout: LONG_MS }).toContain(`${peer} is dead, since its disk fails`);
    }
    await Promise.all([isViewed.promise, live.body?.cancel()]);
    enough.abort();
    expect((await running).problems).toEqual([]);
  });

  test("leaves nothing running when it is ended early, so that the directory can be used at once", async () => {
    const interrupt = new AbortController();
    const view = listener((text) => text === "--- calm" && interrupt.abort());
    await expect(run(options(view, interrupt.signal))).rejects.toThrow("abort");
    const lengths = await withLogs(directory, PEERS, (logs) => logs.map(({ entries }) => [...entries].length));
    expect(Math.min(...lengths)).toBeGreaterThan(0);
  });
});
