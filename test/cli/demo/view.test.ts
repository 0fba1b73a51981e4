import { stripVTControlCharacters } from "node:util";
import { describe, expect, test } from "vitest";
import type { Snapshot } from "../../../src/cli/demo/table.ts";
import { lineView, liveView } from "../../../src/cli/demo/view.ts";

const follower = {
  role: "follower",
  currentTerm: 7,
  votedFor: "p1",
  leader: "p1",
  commitIndex: 123,
  lastApplied: 122,
  firstIndex: 1,
  lastIndex: 124,
  snapshotIndex: 0,
  logBytes: 45_678,
  incarnation: 2,
  isLearner: false,
} as const;

const snapshot: Snapshot = {
  seconds: 1.5,
  step: "calm",
  peers: [
    { ...follower, id: "p1", state: "up", role: "leader" },
    { ...follower, id: "p2", state: "up" },
    { ...follower, id: "p3", state: "down" },
  ],
  acked: 900,
  unknown: 3,
  perSecond: 450,
  elections: 5,
};

function recorder(columns = 0, rows = 0) {
  const written: string[] = [];
  return { output: { write: (text: string) => written.push(text) > 0, columns, rows }, text: () => written.join("") };
}

describe("the view in a pipe", () => {
  test("prints a line with the time for each event", () => {
    const { output, text } = recorder();
    lineView(output).say(1.25, "p1 leads in term 2");
    expect(text()).toBe("  1.250 s  p1 leads in term 2\n");
  });

  test("prints the state of the cluster once a second, as plain text", () => {
    const { output, text } = recorder();
    const view = lineView(output);
    for (let shows = 0; shows < 20; shows++) view.show(snapshot);
    view.end();
    expect(text()).toBe("  1.500 s  900 commands, 450/s; applied: p1* 122, p2 122, p3 down\n".repeat(2));
  });
});

describe("the view on a terminal", () => {
  test("shows a row for each peer with its status", () => {
    const { output, text } = recorder(120);
    const view = liveView(output, false);
    view.say(1, "p1 leads in term 7");
    view.show(snapshot);
    const shown = stripVTControlCharacters(text());
    expect(shown).toMatch(/^p1 +up +leader +7 +123 +122 +44\.6 KiB +2$/m);
    expect(shown).toMatch(/^p3 +down +7 +123/m);
    expect(shown).toContain("900 commands, 450/s; 3 with unknown outcome; 5 elections");
    expect(shown).toContain("p1 leads in term 7");
  });

  test("overwrites the last view", () => {
    const { output, text } = recorder(120);
    const view = liveView(output, false);
    view.show(snapshot);
    const height = text().split("\n").length - 1;
    view.show(snapshot);
    expect(text()).toContain(`\x1b[${height}A\rflotilla demo`);
  });

  test("leaves an announcement where it is, and goes on below it", () => {
    const { output, text } = recorder(40);
    const view = liveView(output, false);
    view.show(snapshot);
    const address = `http://127.0.0.1/${"x".repeat(40)}`;
    view.announce(address);
    const [, below = ""] = text().split(address);
    expect(below).toBe("\n\n");
    view.show(snapshot);
    // It moves no line up, where the announcement is.
    expect(text().split(address)[1]).not.toMatch(/\[\d+A/);
  });

  /** The lines of a frame with many events, in a terminal of this size. */
  function frameIn(columns: number, rows: number): string[] {
    const { output, text } = recorder(columns, rows);
    const view = liveView(output, true);
    for (let at = 0; at < 20; at++)
      view.say(at, "every link loses 10 % of the messages, and delays the others by up to 15 ms");
    view.say(20, `/${"x".repeat(100)}`);
    view.show(snapshot);
    return stripVTControlCharacters(text()).replace("\r", "").split("\n");
  }

  test.each([40, 60, 79])("fits %i columns, and cuts no value", (columns) => {
    const lines = frameIn(columns, 100);
    expect(Math.max(...lines.map(({ length }) => length))).toBeLessThan(columns);
    const words = (text: string) => new Set(text.replaceAll(/\/?x+/g, "").split(/\s+/));
    expect(words(lines.join("\n"))).toEqual(words(frameIn(200, 100).join("\n")));
    expect(lines.join("")).toContain("x".repeat(100));
  });

  test.each([
    [40, 24],
    [60, 24],
    [80, 15],
    [80, 5],
  ])("never scrolls a terminal of %i by %i, and omits the oldest events first", (columns, rows) => {
    const lines = frameIn(columns, rows);
    expect(lines).toHaveLength(rows);
    expect(lines[0]).toContain("flotilla demo");
    if (rows > 5) expect(lines.at(-2)).toMatch(/x$/);
  });

  test("uses colours only if the terminal has them, and shows the cursor again at the end", () => {
    const [plain, painted] = [recorder(120), recorder(120)];
    const views = [liveView(plain.output, false), liveView(painted.output, true)];
    for (const view of views) {
      view.show(snapshot);
      view.end();
    }
    expect(plain.text()).not.toContain("\x1b[32m");
    expect(painted.text()).toContain("\x1b[32mp1 ");
    expect(painted.text()).toContain("\x1b[31mp3 ");
    expect(painted.text().endsWith("\x1b[?25h")).toBe(true);
  });
});
