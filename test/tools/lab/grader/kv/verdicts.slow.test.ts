import { describe, expect, inject, it } from "vitest";
import { runServiceSearch } from "../../../../../src/tools/lab/grader/kv/search.ts";
import { serviceTimelineOf } from "../../../../../src/tools/lab/grader/kv/timeline.ts";
import { editedKv, editedKvText } from "../fixtures/kv/edited.ts";
import {
  ACCEPT,
  after,
  COMMAND,
  before as insertBefore,
  NEXT_SERVER,
  NOTIFY,
  WAIT,
  without,
} from "../fixtures/kv/edits.ts";
import { CALLS_NO_SERVER, EMPTY_SNAPSHOTS } from "../fixtures/kv/mutants.ts";
import { KV_STYLES } from "../fixtures/kv/styles.ts";
import type { Edit } from "../fixtures/mutants.ts";
import { project } from "../project.ts";
import { grade, playOf } from "./grade.ts";

const messageOf = async (name: string, edits: readonly Edit[]) =>
  (await grade(name, editedKv(edits), inject("seed"))).failure?.message;

describe("module state", { timeout: 120_000 }, () => {
  it("is not shared by clerks, nor does a clerk's own copy pass for a service", async () => {
    expect(await messageOf("Basic4A", CALLS_NO_SERVER)).toMatch(/in no log.*\nThe clerk called no server/);
  });

  it("does not survive a crash, and the failure shows the snapshot", async () => {
    const { lab } = await project({ "kv.mts": editedKvText(EMPTY_SNAPSHOTS) });
    const { out } = await lab("--kv", "kv.mts", "SnapshotRecover4B", "--seed", String(inject("seed")));
    expect(out).toMatch(/is stale.*The snapshot covers index \d+ and has 2 bytes: \{\}\n/s);
  });
});

describe("in a long outage, a clerk", { timeout: 120_000 }, () => {
  const search = async (edits: readonly Edit[]) => {
    const short = { name: "Search4A", title: "", part: "4A", peers: 3, runs: 1, hasOutages: true } as const;
    return (await runServiceSearch(short, inject("seed"), playOf(editedKv(edits)))).failure?.message;
  };
  const quits = (condition: string, how = 'return ""'): Edit[] => [
    insertBefore("for (let tries", "const began = Date.now(); let count = 0;"),
    after(ACCEPT, `if (${condition}) ${how};`),
  ];

  it.each<[string, Edit[], RegExp]>([
    ["after 10,000 tries", quits("tries === 10_000"), /with 10000 calls made/],
    ["after half an hour", quits("Date.now() - began > 1_800_000"), /returned after 1800/],
    ["only in a get", quits('op === "get" && tries === 1_000'), /get\("c"\) returned/],
    ["only in a put", quits('op === "put" && tries === 1_000'), /put\("b", "x2;"\) returned/],
    ["after 1,000 refusals", quits("reply && ++count === 1_000"), /no server was the leader/],
    [
      "after 1,000 timeouts of a handler",
      [["() => resolve(RETRY)", "() => resolve({ late: true })"], ...quits("reply?.late && ++count === 1_000")],
      /the leader was cut off/,
    ],
    ["with an exception", quits("tries === 1_000", 'throw new Error("no leader")'), /threw Error: no leader/],
    ["and never settles", quits("tries === 1_000", "await new Promise(() => {})"), /stopped trying/],
  ])("fails if it gives up %s", async (_, edits, expected) => {
    expect(await search(edits)).toMatch(expected);
  });

  it.each(["has no timeout, and watches its term", "times out in the clerk alone, and overlaps calls"])(
    "passes in a service that %s",
    async (style) => {
      expect(KV_STYLES).toHaveProperty([style]);
      expect(await search(KV_STYLES[style] ?? [])).toBeUndefined();
    },
  );

  it("may back off without a limit", async () => {
    const backsOff = insertBefore(NEXT_SERVER, "if (tries > 1_000) await sleep(2 ** (tries - 1_000));");
    expect(await search([backsOff])).toBeUndefined();
  });
});

describe("a failure says", { timeout: 120_000 }, () => {
  it("what the leader did with a call that never ends, and asks for no timeout that is there", async () => {
    const message = await messageOf("Basic4A", [without(NOTIFY)]);
    expect(message).toMatch(/The leader, server \d, got \d+ of them/);
    expect(message).toMatch(
      /replied \{"ok":false\} after 500 ms. Meanwhile it started index \d+, and apply\(\) got \{/,
    );
    expect(message).not.toContain("needs a timeout");
  });

  it("that a handler needs a timeout if it blocks the clerk", async () => {
    const message = await messageOf("Basic4A", [[WAIT, "return new Promise(() => {});"]]);
    expect(message).toMatch(/has not returned after \d+.*\nA handler needs a timeout/);
  });

  it("that no call has reached the leader", async () => {
    expect(await messageOf("Basic4A", [insertBefore("const reply =", "await sleep(60_000);")])).toContain(
      "made no call",
    );
    const avoids = [without(NEXT_SERVER)];
    expect(await messageOf("Search4A", avoids)).toMatch(/none has reached server \d since it leads/);
  });

  it("what the servers logged at the operations that it shows", async () => {
    const edits = [...EMPTY_SNAPSHOTS, insertBefore(COMMAND, 'console.log("applying", message.index);')];
    const { sandbox, failure } = await grade("SnapshotRecover4B", editedKv(edits), inject("seed"));
    const timeline = serviceTimelineOf(sandbox.events, sandbox.peers, failure?.operations).join("\n");
    expect(timeline).toMatch(/only the operations above.*applies (\d+): .*> applying \1\n/s);
  });
});
