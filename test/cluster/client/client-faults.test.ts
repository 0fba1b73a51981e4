import { describe, expect, it, onTestFinished, vi } from "vitest";
import { drawNemesis } from "../../../src/tools/testing/nemesis.ts";
import { simulateCluster } from "../../../src/tools/testing/simulate-cluster.ts";
import { raftError } from "../../actors/fixtures/cluster.ts";

const APPEND = { op: "append", key: "k", value: "x" } as const;
const GET = { op: "get", key: "k" } as const;
const SHOP = { client: "shop" };

async function setUp() {
  const emitWarning = vi.spyOn(process, "emitWarning").mockImplementation(() => {});
  onTestFinished(() => emitWarning.mockRestore());
  const cluster = await simulateCluster({ seed: 1 });
  onTestFinished(() => cluster.stop());
  const leader = await cluster.checkOneLeader();
  const session = cluster.session(SHOP);
  await session.propose({ op: "put", key: "k", value: "" });
  const later = async () => {
    await cluster.clock.advance(2_000);
    return cluster.query(GET);
  };
  const plain = (options = {}) => cluster.propose(APPEND, { ...SHOP, ...options });
  const inSession = (options = {}) => session.propose(APPEND, options);
  return { cluster, leader, session, later, plain, inSession, warnings: emitWarning.mock.calls };
}

describe.each(["plain", "inSession"] as const)("a delayed command, %s", (kind) => {
  it.each(["timeout", "abort"])("arrives after its %s, with an unknown outcome", async (end) => {
    const { cluster, later, [kind]: propose } = await setUp();
    await cluster.faults.client("shop", { delayMs: [200, 200] });
    const controller = new AbortController();
    const error = raftError(propose({ timeoutMs: 100, signal: controller.signal }));
    if (end === "abort") controller.abort();
    expect(await error).toMatchObject({ code: "ERR_UNKNOWN_OUTCOME", outcome: "unknown" });
    expect(await later()).toBe("x");
  });

  it("is lost on a link that is blocked meanwhile", async () => {
    const { cluster, later, [kind]: propose } = await setUp();
    await cluster.faults.client("shop", { delayMs: [200, 200] });
    await raftError(propose({ timeoutMs: 100 }));
    await cluster.faults.client("shop", []);
    expect(await later()).toBe("");
  });
});

describe("a client's rule", () => {
  it.each([{}, { delayMs: [1, 50] }] as const)(
    "duplicates a session's command, applied once, with %j",
    async (rule) => {
      const { cluster, leader, later, inSession, warnings } = await setUp();
      await cluster.faults.client("shop", { ...rule, duplicate: 1 });
      const { lastIndex } = await leader.status();
      for (let count = 0; count < 5; count++) await inSession();
      expect(await later()).toBe("xxxxx");
      expect([(await leader.status()).lastIndex - lastIndex, warnings]).toEqual([10, []]);
    },
  );

  it("reorders commands", async () => {
    const { cluster, plain } = await setUp();
    await cluster.faults.client("shop", { reorder: 0.5 });
    const indexes = (await Promise.all(Array.from({ length: 40 }, () => plain()))).map(({ index }) => index);
    expect(indexes).not.toEqual(indexes.toSorted((one, other) => one - other));
  });

  it("does not duplicate a plain command, and warns once for each cluster", async () => {
    for (const _ of [1, 2]) {
      const { cluster, later, plain, warnings } = await setUp();
      const before = warnings.length;
      for (const client of ["shop", "bank"]) {
        await cluster.faults.client(client, { duplicate: 1 });
        await plain({ client });
      }
      expect(await later()).toBe("xx");
      expect(warnings.slice(before).map(([text]) => text)).toEqual([expect.stringContaining("plain propose")]);
    }
  });

  it("causes no warning if it was drawn", async () => {
    const { cluster, plain, warnings } = await setUp();
    const steps = drawNemesis({ seed: 1, peers: ["p1", "p2", "p3"], clients: ["shop"], forMs: 100_000 });
    const rules = steps.flatMap(({ fault }) => (fault.kind === "client" && "drop" in fault.reach ? [fault.reach] : []));
    expect(rules).not.toEqual([]);
    for (const rule of rules) {
      await cluster.faults.client("shop", rule);
      await plain().catch(() => {});
    }
    expect(warnings).toEqual([]);
  });
});
