import { describe, expect, test } from "vitest";
import { FaultTable, type LinkRule } from "../../../src/actors/transport/faults.ts";
import { RaftError, type RaftErrorCode } from "../../../src/base/errors/errors.ts";

const PEERS = ["a", "b", "c", "d", "e"];

/** The open links, with a word for each direction. */
function open(faults: FaultTable): string[] {
  const links = PEERS.flatMap((from) => PEERS.filter((to) => to !== from).map((to) => [from, to] as const));
  return links.filter(([from, to]) => !faults.rule(from, to)?.blocked).map((link) => link.join(""));
}

function within(...groups: string[]): string[] {
  const links = groups.flatMap((group) => [...group].flatMap((from) => [...group].map((to) => from + to)));
  return links.filter(([from, to]) => from !== to).sort();
}

function codeOf(act: () => void): [RaftErrorCode, string] {
  try {
    act();
  } catch (error) {
    if (error instanceof RaftError) return [error.code, error.message];
    throw error;
  }
  throw new Error("nothing was thrown");
}

test("without faults no link has a rule", () => {
  const faults = new FaultTable(PEERS);
  expect(open(faults)).toEqual(within("abcde"));
  expect(faults.rule("a", "b")).toBeUndefined();
  expect(faults.clientRule("app", "a")).toBeUndefined();
});

describe("a partition", () => {
  test("blocks both directions between its groups", () => {
    const faults = new FaultTable(PEERS);
    faults.partition(["a", "b"], ["c", "d", "e"]);
    expect(open(faults)).toEqual(within("ab", "cde"));
  });

  test("keeps the peers that it does not name connected", () => {
    const faults = new FaultTable(PEERS);
    faults.partition(["a", "b"]);
    expect(open(faults)).toEqual(within("ab", "cde"));
  });

  test("replaces the last partition", () => {
    const faults = new FaultTable(PEERS);
    faults.partition(["a", "b"], ["c", "d", "e"]);
    faults.partition(["a"], ["e"]);
    expect(open(faults)).toEqual(within("bcd"));
    faults.partition();
    expect(open(faults)).toEqual(within("abcde"));
  });

  test("is bridged by a peer that is in two groups", () => {
    const faults = new FaultTable(PEERS);
    faults.partition(["a", "b", "c"], ["c", "d", "e"]);
    expect(open(faults).sort()).toEqual(within("abc", "cde"));
  });

  test("is not changed if a name is wrong", () => {
    const faults = new FaultTable(PEERS);
    faults.partition(["a"]);
    expect(() => faults.partition(["a", "b"], ["x"])).toThrow(RaftError);
    expect(open(faults)).toEqual(within("bcde"));
  });
});

describe("an isolated peer", () => {
  test("can neither send to the others nor receive from them", () => {
    const faults = new FaultTable(PEERS);
    faults.isolate("c");
    expect(open(faults)).toEqual(within("abde"));
  });

  test("is reconnected only to peers that are not isolated themselves", () => {
    const faults = new FaultTable(PEERS);
    for (const peer of ["a", "b", "c"]) faults.isolate(peer);
    faults.connect("a");
    expect(open(faults)).toEqual(within("ade"));
    faults.connect("b");
    expect(open(faults)).toEqual(within("abde"));
  });

  test("is not reconnected across a partition", () => {
    const faults = new FaultTable(PEERS);
    faults.partition(["a", "b"]);
    faults.isolate("a");
    faults.connect("a");
    expect(open(faults)).toEqual(within("ab", "cde"));
  });
});

describe("the rule of a link", () => {
  test("holds in one direction only", () => {
    const faults = new FaultTable(PEERS);
    faults.link("a", "b", { drop: 0.5 });
    expect(faults.rule("a", "b")).toEqual({ drop: 0.5 });
    expect(faults.rule("b", "a")).toBeUndefined();
  });

  test("overrides the rule for all links, field by field", () => {
    const faults = new FaultTable(PEERS);
    faults.all({ drop: 0.5, delayMs: [1, 2], duplicate: 0.1 });
    faults.link("a", "b", { drop: 0, reorder: 1 });
    expect(faults.rule("a", "b")).toEqual({ drop: 0, delayMs: [1, 2], duplicate: 0.1, reorder: 1 });
    expect(faults.rule("b", "a")).toEqual({ drop: 0.5, delayMs: [1, 2], duplicate: 0.1 });
  });

  test("cannot open a link that a partition blocks", () => {
    const faults = new FaultTable(PEERS);
    faults.link("a", "b", { blocked: false });
    faults.all({ blocked: true });
    expect(open(faults)).toEqual([]);
    faults.all({});
    faults.isolate("b");
    expect(faults.rule("a", "b")).toEqual({ blocked: true });
  });

  test("can block one direction although the rule for all links does not", () => {
    const faults = new FaultTable(PEERS);
    faults.all({ drop: 0.1, blocked: false });
    faults.link("a", "b", { blocked: true });
    expect(open(faults)).toEqual(within("abcde").filter((link) => link !== "ab"));
  });

  test("is removed by an empty rule, and undefined fields do not count", () => {
    const faults = new FaultTable(PEERS);
    faults.link("a", "b", { drop: 0.5 });
    faults.link("a", "b", {});
    expect(faults.rule("a", "b")).toBeUndefined();
    faults.all({ drop: 0.5 });
    faults.link("a", "b", { drop: undefined } as unknown as LinkRule);
    expect(faults.rule("a", "b")).toEqual({ drop: 0.5 });
  });

  test("takes a number as a fixed delay", () => {
    const faults = new FaultTable(PEERS);
    faults.all({ delayMs: 2 });
    faults.link("a", "b", { delayMs: 0 });
    faults.client("app", { delayMs: 7.5 });
    expect(faults.rule("b", "a")).toEqual({ delayMs: [2, 2] });
    expect(faults.rule("a", "b")).toEqual({ delayMs: [0, 0] });
    expect(faults.clientRule("app", "a")).toEqual({ delayMs: [7.5, 7.5] });
  });

  test("is copied, so that later changes of the object have no effect", () => {
    const faults = new FaultTable(PEERS);
    const rule = { delayMs: [1, 2] as [number, number] };
    faults.all(rule);
    rule.delayMs[0] = 9;
    expect(faults.rule("a", "b")).toEqual({ delayMs: [1, 2] });
  });
});

describe("heal", () => {
  test("ends every partition, isolation and rule", () => {
    const faults = new FaultTable(PEERS);
    faults.partition(["a"]);
    faults.isolate("b");
    faults.link("c", "d", { blocked: true });
    faults.all({ drop: 1 });
    faults.client("app", []);
    faults.heal();
    for (const from of PEERS) for (const to of PEERS) expect(faults.rule(from, to)).toBeUndefined();
    expect(faults.clientRule("app", "a")).toBeUndefined();
  });

  test("does not change the network of the lab", () => {
    const faults = new FaultTable(PEERS);
    faults.labrpc({ unreliable: true });
    faults.heal();
    expect(faults.profile).toEqual({ unreliable: true });
    faults.labrpc(undefined);
    expect(faults.profile).toBeUndefined();
  });
});

describe("a client", () => {
  test("reaches only the given peers", () => {
    const faults = new FaultTable(PEERS);
    faults.client("app", ["a", "b"]);
    expect(PEERS.filter((peer) => !faults.clientRule("app", peer)?.blocked)).toEqual(["a", "b"]);
    expect(faults.clientRule("other", "c")).toBeUndefined();
  });

  test("can have a rule for all peers, which can be removed", () => {
    const faults = new FaultTable(PEERS);
    faults.client("app", { drop: 0.5 });
    expect(faults.clientRule("app", "e")).toEqual({ drop: 0.5 });
    faults.client("app", {});
    expect(faults.clientRule("app", "e")).toBeUndefined();
  });

  test("is not affected by faults between peers", () => {
    const faults = new FaultTable(PEERS);
    faults.all({ blocked: true });
    faults.isolate("a");
    expect(faults.clientRule("app", "a")).toBeUndefined();
  });
});

describe("an error", () => {
  test.each<[string, unknown, string]>([
    ["drop", { drop: 1.5 }, "got 1.5"],
    ["drop", { drop: Number.NaN }, "got NaN"],
    ["drop", { drop: "0.5" }, "got '0.5'"],
    ["duplicate", { duplicate: -0.1 }, "got -0.1"],
    ["reorder", { reorder: true }, "got true"],
    ["delayMs", { delayMs: -5 }, "got -5"],
    ["delayMs", { delayMs: Number.NaN }, "got NaN"],
    ["delayMs", { delayMs: "5" }, "got '5'"],
    ["delayMs", { delayMs: [5] }, "got [ 5 ]"],
    ["delayMs", { delayMs: [9, 3] }, "got [ 9, 3 ]"],
    ["delayMs", { delayMs: [-1, 3] }, "got [ -1, 3 ]"],
    ["delayMs", { delayMs: [0, Number.POSITIVE_INFINITY] }, "got [ 0, Infinity ]"],
    ["blocked", { blocked: 1 }, "got 1"],
    ["dorp", { dorp: 0.5 }, "rule.dorp: no such option: did you mean drop?"],
    ["rule", null, "got null"],
    ["rule", 0.5, "got 0.5"],
  ])("quotes a wrong %s: %o", (name, rule, quoted) => {
    const faults = new FaultTable(PEERS);
    const wrong = rule as LinkRule;
    const setters = [() => faults.all(wrong), () => faults.link("a", "b", wrong), () => faults.client("app", wrong)];
    for (const set of setters) {
      const [code, message] = codeOf(set);
      expect(code).toBe("ERR_INVALID_OPTION");
      expect(message).toContain(quoted);
      expect(message).toContain(name);
    }
    expect(faults.rule("a", "b")).toBeUndefined();
  });

  test("names an unknown peer", () => {
    const faults = new FaultTable(PEERS);
    const acts = [
      () => faults.partition(["a"], ["x"]),
      () => faults.isolate("x"),
      () => faults.connect("x"),
      () => faults.link("x", "a", {}),
      () => faults.link("a", "x", {}),
      () => faults.client("app", ["a", "x"]),
    ];
    for (const act of acts) {
      expect(codeOf(act)).toEqual(["ERR_UNKNOWN_PEER", `No peer is named 'x'; there are "a", "b", "c", "d", "e".`]);
    }
  });

  test("is thrown for a link from a peer to itself, a group that is no list, and a client without a name", () => {
    const faults = new FaultTable(PEERS);
    expect(codeOf(() => faults.link("a", "a", { drop: 1 }))[0]).toBe("ERR_INVALID_OPTION");
    expect(codeOf(() => faults.partition("abc" as unknown as string[]))[0]).toBe("ERR_INVALID_OPTION");
    expect(codeOf(() => faults.client("", []))[0]).toBe("ERR_INVALID_OPTION");
  });
});
