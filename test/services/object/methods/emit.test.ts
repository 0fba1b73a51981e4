import { expect, onTestFinished, test } from "vitest";
import { emit } from "../../../../src/index.ts";
import { perThread } from "../../../../src/services/object/common/per-thread.ts";
import { openInMemory } from "../../../../src/tools/testing/index.ts";

class Bell {
  ring(...args: unknown[]): void {
    Reflect.apply(emit, undefined, args);
  }
  ringAll(events: string[] | Set<string>): void {
    events.forEach(emit);
  }
}

test("emit outside a method throws exactly while an app is open", async () => {
  // Other test files of this process may have left apps open.
  const thread = perThread();
  const { apps, opened } = thread;
  Object.assign(thread, { apps: new Set(), opened: new Map() });
  onTestFinished(() => void Object.assign(thread, { apps, opened }));

  const ring = () => new Bell().ring("plain");
  expect(ring).not.toThrow();
  const [one, other] = [await openInMemory({ Bell }), await openInMemory({ Bell })];
  await one.stop();
  await one.closed();
  expect(ring).toThrow("emit() works only while a method");
  await other.stop();
  expect(ring).not.toThrow();
});

test("emit refuses a second argument, but may be the callback of forEach", async () => {
  await using app = await openInMemory({ Bell });
  const bell = app.Bell.get("a");
  for (const rest of [[{ seat: 1 }], [7], ["A", 7]])
    await expect(bell.ring("sold", ...rest)).rejects.toThrow("one event");
  const events = app.events();
  await bell.ringAll(["array"]);
  await bell.ringAll(new Set(["set"]));
  expect([(await events.next()).value?.event, (await events.next()).value?.event]).toEqual(["array", "set"]);
});
