import { mkdir, mkdtemp, rm, symlink } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import * as flotilla from "../../../src/index.ts";
import { useReusedThreads } from "../../built/thread.ts";

useReusedThreads();

const { open, replicate } = flotilla;
const STOPPED = { code: "ERR_STOPPED" };
const PATIENCE = { timeout: 30_000 };

/** The classes of one evaluation of an app's module. */
function evaluate(label: string, { emit, objectOf } = flotilla) {
  // A minifier gives it another name in each bundle.
  const Money = class {
    cents = 0;
  };
  Object.defineProperty(Money, "name", { value: `${label}Money` });
  class Account {
    static readonly classes = { Money };
    static readonly reads = ["label"] as const;
    entries: number[] = [];
    label() {
      return label;
    }
    add(entry: number) {
      emit(entry);
      return this.entries.push(entry);
    }
    double(money: { cents: number }) {
      return Object.assign(new Money(), { cents: money instanceof Money ? 2 * money.cents : 0 });
    }
  }
  return { Account, Money, labelOf: (id: string) => objectOf(Account, id).label() };
}

async function temporary(): Promise<string> {
  const folder = await mkdtemp(join(tmpdir(), "flotilla-reload-"));
  onTestFinished(() => rm(folder, { recursive: true, force: true }));
  return folder;
}

async function inDirectory() {
  return { directory: await temporary(), peers: 1, durability: "process" } as const;
}

const openAs = (label: string, options: flotilla.OpenOptions) => open({ Account: evaluate(label).Account }, options);

test.each(["directory", "attach", "directories", "directories and attach"])(
  "with %s, an earlier handle forwards to the newest",
  async (kind) => {
    const folder = await temporary();
    await mkdir(join(folder, "data"));
    await symlink(join(folder, "data"), join(folder, "link"));
    const at = (name: string) =>
      kind.startsWith("directories")
        ? { directories: [join(folder, "data")], attach: kind.endsWith("attach") }
        : { directory: join(folder, name), peers: 1, attach: kind === "attach" };
    const first = await openAs("first", at("data"));
    const stub = first.Account.get("a");
    const [ofOne, ofAll] = [first.Account.events("a"), first.events()];
    await stub.add(0);
    for (const events of [ofOne, ofAll]) expect((await events.next()).value).toMatchObject({ event: 0 });
    const waiting = [ofOne.next(), ofAll.next()];

    let isOpen = false;
    const opening = openAs("second", at("link")).finally(() => (isOpen = true));
    const calls: Promise<number>[] = [];
    const lists: Promise<unknown>[] = [];
    for (; !isOpen; await new Promise((resolve) => setTimeout(resolve, 5))) {
      calls.push(stub.add(calls.length + 1));
      lists.push(first.Account.list());
    }
    await using second = await opening;
    expect(await Promise.all(calls)).toEqual(calls.map((_, number) => number + 2));
    expect(await Promise.all(lists)).toEqual(lists.map(() => ({ ids: ["a"] })));
    expect(await Promise.all(waiting)).toMatchObject([{ value: { event: 1 } }, { value: { event: 1 } }]);
    for (let event = 2; event <= calls.length; event++) expect((await ofOne.next()).value).toMatchObject({ event });
    expect(await stub.label()).toBe("second");
    const engine = kind.endsWith("attach") ? "cluster" : "supervisor";
    expect(Reflect.get(second, engine)).toBeDefined();
    expect(Reflect.get(first, engine)).toBe(Reflect.get(second, engine));

    const ended = ofOne.next().catch((error) => error);
    await second.stop();
    expect(await ended).toMatchObject(STOPPED);
    await expect(stub.label()).rejects.toMatchObject(STOPPED);
    await first.stop();
  },
);

test("stopping an earlier handle finishes its calls, and ends only what it has started", async () => {
  const options = await inDirectory();
  const first = await openAs("first", options);
  const seen: unknown[] = [];
  await first.consume("mail", ({ event }) => seen.push(event));
  const ended = first.Account.events("b")
    .next()
    .catch((error) => error);
  await using second = await openAs("second", options);
  await second.Account.get("a").add(1);
  await vi.waitFor(() => expect(seen).toEqual([1]), PATIENCE);
  let made = 0;
  void first.Account.get("a")
    .label()
    .then(() => made++);
  await first.stop();
  expect([made, await ended]).toMatchObject([1, STOPPED]);
  await expect(first.Account.get("a").label()).rejects.toMatchObject(STOPPED);
  await expect(first.Account.list()).rejects.toMatchObject(STOPPED);
  await second.Account.get("a").add(2);
  await second.consume("mail", ({ event }) => seen.push(`second ${event}`));
  await vi.waitFor(() => expect(seen).toEqual([1, "second 2"]), PATIENCE);
});

test("a consumer replaces that of another handle, after its running handler", async () => {
  const options = await inDirectory();
  const first = await openAs("first", options);
  const seen: string[] = [];
  await first.consume("mail", async ({ event }, { signal }) => {
    seen.push(`first ${event}`);
    await new Promise((resolve) => signal.addEventListener("abort", resolve));
    seen.push("returned");
  });
  await first.Account.get("a").add(1);
  await vi.waitFor(() => expect(seen).toEqual(["first 1"]), PATIENCE);
  await using second = await openAs("second", options);
  await second.Account.get("a").add(2);
  await second.consume("mail", ({ event }) => seen.push(`second ${event}`));
  await vi.waitFor(() => expect(seen).toEqual(["first 1", "returned", "second 2"]), PATIENCE);
  await expect(second.consume("mail", () => {})).rejects.toMatchObject({ code: "ERR_INVALID_OPTION" });
  expect(await first.removeConsumer("mail")).toBe(true);
});

test("the classes of an earlier evaluation work in objectOf, arguments and results", async () => {
  const options = await inDirectory();
  const [earlier, later, never] = [evaluate("first"), evaluate("second"), evaluate("third")];
  class Caller {
    ask(isOpened: boolean) {
      return (isOpened ? earlier : never).labelOf("a");
    }
  }
  const first = await open({ Account: earlier.Account }, options);
  await using second = await open({ Account: later.Account, Caller }, options);
  expect(await second.Caller.get("c").ask(true)).toBe("second");
  await expect(second.Caller.get("c").ask(false)).rejects.toThrow("is not among the classes");
  const money = (cents: number) => Object.assign(new earlier.Money(), { cents });
  expect(await first.Account.get("a").double(money(2))).toStrictEqual(money(4));
  expect(await second.Account.get("a").double(money(2))).toEqual({ cents: 4 });
  expect(await first.Account.get("a").double(Object.assign(new later.Money(), { cents: 2 }))).toStrictEqual(money(4));
});

test("an instance that an earlier evaluation would encode is an argument for the newest handle", async () => {
  const options = await inDirectory();
  const start = async (name: string) => {
    class Tag {
      readonly text: string;
      constructor(text: string) {
        this.text = text;
      }
    }
    Object.defineProperty(Tag, "name", { value: name });
    class Reader {
      static classes = { Tag: { class: Tag, encode: (tag: Tag) => tag.text, decode: (text: string) => new Tag(text) } };
      read(tag: object) {
        return tag instanceof Tag && tag.text;
      }
    }
    return { Tag, app: await open({ Reader }, options) };
  };
  const { Tag } = await start("a");
  await using app = (await start("b")).app;
  expect(await app.Reader.get("r").read(new Tag("text"))).toBe("text");
});

test("a call says what the newest classes lack, and follows their reads", async () => {
  const options = await inDirectory();
  const first = await open({ Account: evaluate("first").Account, Gone: class {} }, options);
  class Account {
    count = 0;
    label() {
      return ++this.count;
    }
  }
  await using _second = await open({ Account }, options);
  await expect(first.Gone.delete("a")).rejects.toThrow("has no class Gone");
  await expect(first.Account.get("a").add(1)).rejects.toThrow("has no method 'add' in Account");
  await expect(first.Account.get("a", { idempotencyKey: "k" }).label()).rejects.toThrow("does not list 'label'");
  expect(await first.Account.get("a").label()).toBe(1);
});

test("after a later open has failed, the earlier handle has its own classes and is the newest", async () => {
  const options = await inDirectory();
  const first = await openAs("first", options);
  await first.Account.get("a").add(1);
  const { supervisor } = first;
  await expect(open({ stop: class {} }, options)).rejects.toMatchObject({ code: "ERR_MACHINE_MODULE" });
  await expect(open({ Account: Map as never }, options)).rejects.toMatchObject({ code: "ERR_MACHINE_MODULE" });
  expect(first.supervisor).toBe(supervisor);
  const failed = replicate(class {}, options).catch((error) => error);
  await new Promise(setImmediate);
  const [label, stopped] = [first.Account.get("a").label(), first.stop()];
  expect([await failed, await label]).toMatchObject([{ code: "ERR_INVALID_OPTION" }, "first"]);
  await stopped;
  await expect(first.supervisor.propose(0)).rejects.toMatchObject(STOPPED);
});

test("if the earlier objects cannot be opened again either, their calls say why", async () => {
  const options = await inDirectory();
  let isBroken = false;
  class Fragile {
    constructor() {
      if (isBroken) throw new Error("broken");
    }
    ping() {}
  }
  const first = await replicate(Fragile, options);
  isBroken = true;
  const failed = replicate(Fragile, options).catch((error) => error);
  await new Promise(setImmediate);
  await expect(first.object.ping()).rejects.toThrow(/could not be opened again.*broken/);
  expect(await failed).toMatchObject({ code: "ERR_MACHINE_MODULE" });
  await first.stop();
  isBroken = false;
  await (await replicate(Fragile, options)).stop();
});

test("calls that wait for a replacement keep their signal, their timeout and the limit on their size", async () => {
  const options = { ...(await inDirectory()), maxCommandBytes: 1_000, maxPendingBytes: 1_000 };
  const first = await openAs("first", options);
  const opening = openAs("second", options);
  await new Promise(setImmediate);
  const controller = new AbortController();
  const calls = [{ signal: controller.signal }, { timeoutMs: 1 }, {}, {}, {}].map((limits) =>
    first.Account.get("a", limits)
      .add(1)
      .catch(({ code, outcome }) => `${code} ${outcome}`),
  );
  controller.abort();
  await using _second = await opening;
  const refused = (code: string) => `ERR_${code} not-applied`;
  expect(await Promise.all(calls)).toEqual([refused("ABORTED"), refused("TIMEOUT"), 1, 2, refused("OVERLOADED")]);
});

test("an open after the newest handle's stop does not revive the earlier ones", async () => {
  const options = await inDirectory();
  const [first, second] = await Promise.all([openAs("first", options), openAs("second", options)]);
  void second.stop();
  await using third = await openAs("third", options);
  await expect(first.Account.get("a").label()).rejects.toMatchObject(STOPPED);
  await first.stop();
  expect(await third.Account.get("a").label()).toBe("third");
});

test("a handle forwards to another copy of flotilla, and throws the errors of its own", async () => {
  const options = await inDirectory();
  const first = await openAs("first", options);
  vi.resetModules();
  const copy = await import("../../../src/index.ts");
  expect(copy.RaftError).not.toBe(flotilla.RaftError);
  const next = first.events().next();
  await using second = await copy.open({ Account: evaluate("second", copy).Account }, options);
  const stub = first.Account.get("a", { idempotencyKey: "k" });
  expect([await stub.add(1), await stub.label(), (await next).value]).toMatchObject([1, "second", { event: 1 }]);
  await expect(stub.add(2)).rejects.toBeInstanceOf(flotilla.RaftError);
  await second.stop();
  await expect(first.Account.list()).rejects.toBeInstanceOf(flotilla.RaftError);
});
