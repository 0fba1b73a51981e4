import { parse } from "node:querystring";
import Fastify from "fastify";
import { expect, test } from "vitest";
import { openInMemory } from "../../../../src/tools/testing/memory/open-in-memory.ts";

class Requests {
  static readonly reads = ["all"] as const;
  kept: unknown[] = [];
  keep(...parts: unknown[]): number {
    return this.kept.push(...parts);
  }
  all(): unknown[] {
    return this.kept;
  }
}

test("the parts of a Fastify request are arguments, and can be stored", async () => {
  await using app = await openInMemory({ Requests });
  const server = Fastify();
  server.post("/orders/:id", ({ query, params, headers, body }) =>
    app.Requests.get("a", { idempotencyKey: "1" }).keep(query, params, headers, body),
  );
  const post = (query: string) => server.inject({ method: "POST", url: `/orders/7?${query}`, payload: { n: 1 } });
  const answers = [await post("tag=a&tag=b&constructor=c&$=d"), await post("$=d&constructor=c&tag=a&tag=b")];
  await server.close();
  expect(answers.map(({ body }) => body)).toEqual(["4", "4"]);
  expect(JSON.parse(JSON.stringify(await app.Requests.get("a").all()))).toEqual([
    { tag: ["a", "b"], constructor: "c", $: "d" },
    { id: "7" },
    expect.objectContaining({ "content-type": "application/json" }),
    { n: 1 },
  ]);
});

test("an object that inherits nothing arrives as a dictionary, and one that inherits data is refused", async () => {
  await using app = await openInMemory({ Requests });
  const { keep, all } = app.Requests.get("a");
  await keep(parse("__proto__=1"), Object.assign(Object.create(Object.create(null)), parse("__proto__=1")));
  for (const kept of (await all()) as object[]) {
    expect([Object.getPrototypeOf(kept), Object.entries(kept)]).toEqual([null, [["__proto__", "1"]]]);
  }
  await expect(keep(Object.create(parse("limit=20")))).rejects.toThrow("an object that inherits from another object");
});
