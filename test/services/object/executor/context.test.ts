import { AsyncLocalStorage } from "node:async_hooks";
import { expect, test, vi } from "vitest";
import { emit, enqueue, objectOf, RetryLater, schedule } from "../../../../src/index.ts";
import { openInMemory } from "../../../../src/tools/testing/memory/open-in-memory.ts";
import { MemoryCluster } from "../memory-cluster.ts";

const user = new AsyncLocalStorage<string | number>();

class Page {
  editors: unknown[] = [];
  edit(other?: string): unknown[] {
    this.editors.push(user.getStore());
    return other === undefined ? [user.getStore()] : [user.getStore(), ...objectOf(Page, other).edit()];
  }
  editLater(): void {
    schedule(this, "pollute", { in: 1 });
    schedule(this, "edit", { in: 1 });
  }
  publish(): void {
    for (const at of [1, 2, 3]) {
      emit(at);
      enqueue("mail", at);
    }
  }
  pollute(): void {
    user.enterWith("a timer");
  }
  read(): unknown[] {
    return this.editors;
  }
}

test("each call of a batch runs in its caller's context, also after loads and conflicts", async () => {
  const cluster = new MemoryCluster();
  const apps = await user.run("opener", () => Promise.all([cluster.openMany({ Page }), cluster.openMany({ Page })]));
  const users = Array.from({ length: 20 }, (_, at) => at);
  const edit = (at: number) => apps[at % 2]?.Page.get(`${at % 3}`).edit(`inner ${at % 5}`);
  expect(await Promise.all(users.map((at) => user.run(at, edit, at)))).toEqual(users.map((at) => [at, at]));
  expect(await edit(0)).toEqual([undefined, undefined]);
  await cluster.store.stop();
});

test("a timer runs in no context, whoever has opened the objects, set it or woken the executor", async () => {
  await using app = await user.run(1, () => openInMemory({ Page }));
  await user.run("setter", () => app.Page.get("a").editLater());
  await user.run("waker", () => app.clock.advance(1));
  expect(await app.Page.get("a").read()).toEqual([undefined]);
});

test.each([1, 10])("each attempt of a task has an empty context, with concurrency %i", async (concurrency) => {
  await using app = await openInMemory({ Page });
  const seen: unknown[] = [];
  const handler = () => {
    seen.push(user.getStore());
    user.enterWith("a task");
    if (seen.length <= 3) throw new RetryLater(10);
  };
  await user.run("starter", () => app.work("mail", handler, { concurrency }));
  await user.run("caller", () => app.Page.get("a").publish());
  await app.clock.advance(10);
  expect(seen).toEqual(Array(6).fill(undefined));
});

test("each attempt of a consumer has a copy of the context that has started it", async () => {
  await using app = await openInMemory({ Page }, { logger: { debug() {}, info() {}, warn() {}, error() {} } });
  const seen: unknown[] = [];
  const handler = () => {
    seen.push(user.getStore());
    user.enterWith("an event");
    if (seen.length === 1) throw new Error("once");
  };
  await user.run("starter", () => app.consume("audit", handler));
  await user.run("caller", () => app.Page.get("a").publish());
  await app.clock.idle();
  expect(seen).toEqual(Array(4).fill("starter"));
});

test("a timer runs in no context if the library was loaded during a request", async () => {
  vi.resetModules();
  const { emptyContext } = await user.run(
    "loader",
    () => import("../../../../src/services/object/common/async-context.ts"),
  );
  expect(user.run("caller", () => emptyContext().runInAsyncScope(() => user.getStore()))).toBeUndefined();
});
