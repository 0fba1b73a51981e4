import { describe, expect, it } from "vitest";
import { pack } from "../../../../src/machine/codec/codec.ts";
import { RECEIPT_PREFIX } from "../../../../src/services/object/store/keys.ts";
import {
  ABSENT,
  BEGIN,
  BEGIN_PASS,
  COMMIT,
  CONSUME,
  type Commit,
  type Consume,
  type Consumer,
  END_PASS,
  EVENT,
  type EventPage,
  FINISH,
  type Layouts,
  RECEIPT,
  RELEASE,
  STAGE,
} from "../../../../src/services/object/store/protocol.ts";
import { IndexStore, write } from "./index-store.ts";

// Commands that arrive twice, late, or without those before them, as they do after a timeout or a restore.

describe("a commit in parts", () => {
  /** The commands for a commit of three parts. */
  function commandsOf(executor: string) {
    const id = `${executor}.1`;
    const bytes = pack([COMMIT, executor, id, 0, ABSENT, 0, [write("a", { by: executor })]] satisfies Commit).slice();
    const parts = [bytes.subarray(0, 10), bytes.subarray(10, 20), bytes.subarray(20)];
    return {
      stage: (store: IndexStore, ...numbers: number[]) => {
        for (const part of numbers) store.apply([STAGE, executor, id, part, parts[part] as Uint8Array]);
      },
      finish: (store: IndexStore) => store.apply([FINISH, executor, id, parts.length]),
    };
  }
  const [one, other] = [commandsOf("one"), commandsOf("other")];

  it.each([[[]], [[0, 1]], [[0, 2]], [[1, 2]]])("is refused if only the parts %j have arrived", (parts) => {
    const store = new IndexStore();
    one.stage(store, ...parts);
    expect([one.finish(store), store.version]).toEqual([false, ABSENT]);
  });

  it("ignores a part that arrives again", () => {
    const store = new IndexStore();
    one.stage(store, 0, 1, 2, 1);
    expect([one.finish(store), store.version]).toEqual([true, "one.1"]);
  });

  it("keeps its parts while another executor stages and releases its own", () => {
    const store = new IndexStore();
    one.stage(store, 0, 1);
    other.stage(store, 0, 1, 2);
    store.apply([RELEASE, "other", false]);
    one.stage(store, 2);
    expect([other.finish(store), one.finish(store), store.version]).toEqual([false, true, "one.1"]);
  });

  it("cannot be finished after a sole owner has started", () => {
    const store = new IndexStore();
    one.stage(store, 0, 1, 2);
    store.apply([RELEASE, "other", true]);
    expect([one.finish(store), store.version]).toEqual([false, ABSENT]);
  });
});

it("events keep their positions if a second executor begins the same history", () => {
  const store = new IndexStore();
  const emit = () => store.commit([[EVENT, "Item/a", "1"]]);
  const page = () => store.ask<EventPage>({ ask: "events", after: 0 });
  emit();
  store.apply([BEGIN, "one", "one.1", 1e12, "restore"]);
  emit();
  const before = page();
  store.apply([BEGIN, "other", "other.1", 2e12, "restore"]);
  store.apply([BEGIN, "other", "other.2", 2e12, ""]);
  expect(page()).toEqual(before);
});

it("a pass of migrateAll that a restore has undone does not count as completed", () => {
  const store = new IndexStore();
  const layouts = () => JSON.parse(store.ask<string>({ ask: "layouts", class: "Item" })) as Layouts;
  const migrated = { object: "Item/a", version: 2, declared: ["n"] };
  store.commit([write("a", { n: 1 })]);
  const before = layouts();
  store.apply([END_PASS, 1, migrated]);
  expect(layouts()).toEqual(before);
  store.apply([END_PASS, store.apply([BEGIN_PASS, store.newId(), "Item"]) as number, migrated]);
  expect(layouts()).toMatchObject({ completed: 1, listed: [[1, migrated]] });
});

it("a receipt in the form of older logs outlives the one that it replaces", () => {
  const store = new IndexStore();
  const commit = (now: number, effects: Commit[6]) =>
    store.apply([COMMIT, "e", store.newId(), 0, store.version, now, effects]);
  const put = (now: number, key: string, expires: number) => commit(now, [[RECEIPT, key, [expires, "", "null"]]]);
  const expiries = () => Array.from(store.state.entries({}), ([key, value]) => (value === "key" ? key : [])).flat();
  put(0, "key", 100);
  put(0, "key", 300);
  expect(expiries()).toHaveLength(1);
  put(200, "other", 900);
  expect(store.state.get(`${RECEIPT_PREFIX}key`)).toEqual([300, "", "null"]);
  put(400, "other", 900);
  expect(store.state.get(`${RECEIPT_PREFIX}key`)).toBeUndefined();
});

it("removing a consumer leaves the others", () => {
  const store = new IndexStore();
  const change = (action: Consume[1], name: string) =>
    store.apply([CONSUME, action, "e", { name, position: 0, holder: "", beat: 0 }]);
  change("register", "mail");
  change("register", "audit");
  change("remove", "mail");
  expect(store.ask<Consumer[]>({ ask: "consumers" })).toMatchObject([{ name: "audit" }]);
});
