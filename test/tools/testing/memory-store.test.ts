import { expect, test } from "vitest";
import { InMemoryObjectStore } from "../../../src/tools/testing/memory/memory-store.ts";
import { openInMemory } from "../../../src/tools/testing/memory/open-in-memory.ts";

const list = (prefix: unknown) => ({ ask: "objects", prefix, after: undefined, limit: 1 });

test.each([
  ["a lone surrogate", "\ud83d", "lone surrogate"],
  ["an instance", new Map(), "an instance of Map"],
  ["more than a mebibyte", "x".repeat(1 << 20), "expected at most 1048576"],
])("a command or query with %s is refused, as by a session", async (_, value, why) => {
  const store = new InMemoryObjectStore(() => 0);
  const refusal = { code: "ERR_INVALID_COMMAND", message: expect.stringContaining(why) };
  await expect(store.read(list(value))).rejects.toMatchObject(refusal);
  await expect(store.propose({ value })).rejects.toMatchObject(refusal);
});

test("an error of the store arrives as from a peer", async () => {
  const read = new InMemoryObjectStore(() => 0).read({ ask: "holders", keys: ["k".repeat(1_201)] });
  await expect(read).rejects.toMatchObject({ code: "ERR_MACHINE_THREW", message: expect.stringContaining("1200") });
});

test.each([{ consistency: "strong" }, { timeoutMs: -1 }])("a query with %o is refused", async (options) => {
  await using app = await openInMemory({ Note: class {} });
  await expect(app.Note.list(options as never)).rejects.toMatchObject({ code: "ERR_INVALID_OPTION" });
});
