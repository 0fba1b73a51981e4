import { format, inspect } from "node:util";
import { expect, test } from "vitest";
import { replicate } from "../../../../src/index.ts";
import { openInMemory } from "../../../../src/tools/testing/index.ts";

class Link {
  href = "";
  name = "";
  declare visitedAt: number;
  get length(): number {
    return this.href.length;
  }
  *visit(at: number) {
    this.visitedAt = at;
    yield at;
  }
}

async function checkHandle(handle: object): Promise<void> {
  for (const name of ["href", "name", "visitedAt", "length"]) {
    expect(() => Reflect.get(handle, name)).toThrow(`${name}: a handle has only the object's methods`);
  }
  for (const name of ["href", "length", "unknown"]) expect(() => Reflect.set(handle, name, 1)).toThrow(TypeError);
  expect(await handle).toBe(handle);
  expect(handle).toEqual(handle);
  expect(Reflect.get(handle, "asymmetricMatch")).toBeUndefined();
  expect(() => [inspect(handle), format("%o %s", handle, handle), JSON.stringify(handle), { ...handle }]).not.toThrow();
}

test("a handle refuses fields and getters, and can still be awaited, printed and probed", async () => {
  await using app = await openInMemory({ Link });
  await checkHandle(app.Link.get("a"));
});

test("a handle also knows the fields that a constructor copies from elsewhere", async () => {
  const defaults = { theme: "dark" };
  class Settings {
    constructor() {
      Object.assign(this, defaults);
    }
  }
  await using app = await openInMemory({ Settings });
  expect(() => Reflect.get(app.Settings.get("a"), "theme")).toThrow(TypeError);
});

test("the object of replicate has no fields either, and its events begin at the call of `events`", async () => {
  await using link = await replicate(Link, { peers: 1 });
  await checkHandle(link.object);
  await checkHandle(link.with({ timeoutMs: 1_000 }));
  expect(Object.keys(link.object)).toEqual(["visit"]);
  expect(() => Reflect.apply(link.timers, link, ["key"])).toThrow("timers() takes no argument, got 'key'");

  await link.object.visit(1);
  const events = link.events();
  await link.object.visit(2);
  const first = events.next();
  await link.object.visit(3);
  expect((await first).value?.event).toBe(2);
});

test.each(["failedTasks", "failedTimers", "metrics", "allMetrics", "classes", "closed", "stop"] as const)(
  "%s refuses an argument",
  async (method) => {
    await using app = await openInMemory({ Link });
    const call = async () => Reflect.apply(app[method], app, [{ queue: "mail" }]);
    await expect(call).rejects.toThrow(`${method}() takes no argument, got { queue: 'mail' }`);
    expect(await app.Link.exists("a")).toBe(false);
  },
);

test("a method without options refuses them, but accepts the index that `map` passes", async () => {
  await using app = await openInMemory({ Link });
  await app.consume("mailer", () => {});
  const timer = { class: "Link", id: "a", key: "k" };
  const calls: [owner: object, method: string, ...args: unknown[]][] = [
    [app, "cancelTask", "mail", "a"],
    [app, "retryTask", "mail", "a"],
    [app, "retryTimer", timer],
    [app, "cancelTimer", timer],
    [app, "listTasks", {}],
    [app, "listTimers", {}],
    [app, "skipEvent", "mailer", 1],
    [app, "removeConsumer", "mailer"],
    [app.Link, "dropIndex", "old"],
    [app.Link, "timers", "a"],
  ];
  for (const [owner, method, ...args] of calls) {
    const call = async (extra: unknown) => Reflect.apply(Reflect.get(owner, method), owner, [...args, extra]);
    await expect(call({ idempotencyKey: "k" })).rejects.toThrow(`${method}() takes no options`);
    await call(0);
  }
});

test.each([[["SIGTERM", 15]], [[new Event("abort")]], [[new Error("failed")]]])(
  "stop may be a listener: %o",
  async (args) => {
    const app = await openInMemory({ Link });
    await Reflect.apply(app.stop, app, args);
    expect(await app.closed()).toBeUndefined();
  },
);
