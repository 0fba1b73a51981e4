import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { inspect } from "node:util";
import { expect, onTestFinished, test } from "vitest";
import { inDirectories } from "../../../../src/cli/objects/source.ts";
import { exportTo, importFrom } from "../../../../src/cli/objects/transfer.ts";
import { open } from "../../../../src/index.ts";
import { readClass } from "../../../../src/services/object/classes/class-definition.ts";
import { openInMemory } from "../../../../src/tools/testing/memory/open-in-memory.ts";
import { Links, Tally, tally, url } from "../fixtures/encoded.ts";
import { MemoryCluster } from "../memory-cluster.ts";

const link = (path: string) => new URL(path, "https://example.com");

/** A class that keeps one value, with these `static classes`. */
function boxOf(classes: object) {
  return class Box {
    static readonly classes = classes;
    static readonly reads = ["get", "read"] as const;
    value: unknown;
    other: unknown;
    set(value: unknown, field: "value" | "other" = "value") {
      this[field] = value;
    }
    get() {
      return [this.value, this.other];
    }
    read(key: string) {
      return Reflect.get(this.value as object, key);
    }
    write(key: string) {
      Reflect.set(this.value as object, key, 1);
    }
    wrap() {
      this.value = [this.value];
    }
  };
}

/** Opens any number of releases of `Box` on one store. */
function releases() {
  const cluster = new MemoryCluster();
  onTestFinished(() => cluster.store.stop());
  return async (classes: object) => (await cluster.open(boxOf(classes))).object;
}

test("encoded instances keep their identity, and their changes reach another executor", async () => {
  const cluster = new MemoryCluster();
  const [one, other] = [(await cluster.open(Links)).object, (await cluster.open(Links)).object];
  await one.visit(link("/a"), 5);
  expect((await other.visit()).add()).toBe(1);
  await one.move("/b");
  await other.add(2);
  expect((await one.visit()).add()).toBe(4);
  for (const links of [one, other, (await cluster.open(Links)).object]) {
    expect(await links.show()).toEqual(["/a 5", "/b 4 home last"]);
  }
  await cluster.store.stop();
});

test.each([
  ["the method throws", (links: Remote) => links.move("/b", true), "undone"],
  [
    "encode throws",
    (links: Remote) => links.add(-2),
    /^last: an instance of Tally .*Tally.encode\(\) threw: negative$/,
  ],
  ["decode throws", (links: Remote) => links.add(12), "classes.Tally.decode() threw for { count: 13 }: unlucky"],
])("nothing changes if %s", async (_, fail, message) => {
  await using app = await openInMemory({ Links });
  const links = app.Links.get("a");
  await links.visit();
  const [before, failed, after] = [links.add(0), fail(links), links.visit()];
  await Promise.all([before, expect(failed).rejects.toThrow(message), after]);
  expect(await links.show()).toEqual(["/ 2 home last"]);
});

type Remote = { move(path: string, fails: boolean): Promise<void>; add(more: number): Promise<void> };

test("encoded instances are in timers, events and idempotent calls", async () => {
  await using app = await openInMemory({ Links });
  const { visit } = app.Links.get("a", { idempotencyKey: "1" });
  expect([(await visit(link("/a"))).add(), (await visit(link("/a"))).add()]).toEqual([1, 1]);
  await expect(visit(link("/b"))).rejects.toMatchObject({ code: "ERR_IDEMPOTENCY_CONFLICT" });
  await app.Links.get("a").visitLater(link("/c"));
  await app.clock.advance(10);
  const paths: string[] = [];
  for await (const { event } of app.Links.events("a", { after: 0 })) {
    if (paths.push((event as { key: URL }).key.pathname) === 2) break;
  }
  expect(paths).toEqual(["/a", "/c"]);
});

test("what encode returns is compared by value, and may hold other encoded instances", async () => {
  class Bag {
    readonly content: unknown;
    constructor(content: unknown) {
      this.content = content;
    }
  }
  const bag = { class: Bag, encode: ({ content }: Bag) => content, decode: (content: unknown) => new Bag(content) };
  await using app = await openInMemory({ Box: boxOf([bag, url]) });
  const { set, get } = app.Box.get("a", { idempotencyKey: "1" });
  const home = link("/");
  await set(new Bag({ a: home, b: home }));
  await set(new Bag({ b: link("/"), a: link("/"), c: undefined }));
  await expect(set(new Bag({ a: home, b: link("/b") }))).rejects.toMatchObject({ code: "ERR_IDEMPOTENCY_CONFLICT" });
  expect((await get())[0]).toStrictEqual(new Bag({ a: home, b: home }));
  const cycle: unknown[] = [];
  cycle.push(new Bag(cycle));
  await expect(set(cycle)).rejects.toThrow("classes.Bag.encode() returned a cycle");
});

test("a release without the codec keeps the instance, and throws when it is used", async () => {
  class Celsius {
    degrees = 20;
  }
  const release = releases();
  const celsius = {
    class: Celsius,
    encode: ({ degrees }: Celsius) => degrees,
    decode: (degrees: number) => Object.assign(new Celsius(), { degrees }),
  };
  await (await release({ Celsius: celsius })).set(new Celsius());
  for (const box of [await release({}), await release({ Celsius })]) {
    const problem = "this is a stored instance of Celsius, which `static classes` does not list with `encode`";
    for (const key of ["degrees", "toString", "toJSON"]) await expect(box.read(key)).rejects.toThrow(problem);
    await expect(box.write("degrees")).rejects.toThrow(problem);
    expect(inspect(await box.get())).toContain("Celsius (encoded)");
  }
  await (await release({})).wrap();
  expect(await (await release({ Celsius: celsius })).get()).toStrictEqual([[new Celsius()], undefined]);
});

test("instances that were stored before their class had a codec stay readable", async () => {
  class Size {
    bytes = 1;
  }
  const release = releases();
  await (await release({ Size })).set(new Size());
  const box = await release({ Size: { class: Size, encode: () => 1, decode: () => new Size() } });
  expect(await box.get()).toStrictEqual([new Size(), undefined]);
  const hidden = await release({ Size: tally });
  expect(await hidden.read("bytes")).toBe(1);
  await expect(hidden.read("add")).rejects.toThrow("from before the class had `encode`");
});

test("a read changes nothing after encode has changed, and a decode that fails loses nothing", async () => {
  const release = releases();
  await (await release([url])).set(link("/a"));
  const decode = (given: string | string[]) => new URL(String(given));
  expect(await (await release([{ class: URL, encode: ({ href }: URL) => [href], decode }])).read("pathname")).toBe(
    "/a",
  );
  const broken = release([{ ...url, decode: () => new URL("") }]);
  await expect(broken).rejects.toThrow("classes.URL.decode() threw for 'https://example.com/a': Invalid URL");
  expect(await (await release([url])).read("pathname")).toBe("/a");
});

test("a stored result that cannot be decoded fails only its call", async () => {
  const cluster = new MemoryCluster();
  const maker = async (entry: object) => {
    class Maker {
      static readonly classes = [entry];
      make() {
        return link("/a");
      }
      ping() {
        return 1;
      }
    }
    return (await cluster.open(Maker)).with({ idempotencyKey: "1" });
  };
  await (await maker(url)).make();
  const { make, ping } = await maker({ ...url, decode: () => new URL("") });
  await expect(make()).rejects.toThrow("make() has succeeded, but its result cannot be decoded: classes.URL.decode()");
  expect(await ping()).toBe(1);
  await cluster.store.stop();
});

test("decode may return a constant", async () => {
  class Unit {
    static readonly METRE = new Unit();
    symbol = "m";
  }
  const classes = [{ class: Unit, encode: () => "m", decode: () => Unit.METRE }];
  const release = releases();
  await (await release(classes)).set(Unit.METRE);
  await (await release(classes)).set(Unit.METRE, "other");
  expect((await (await release(classes)).get()).map((unit) => unit === Unit.METRE)).toEqual([true, true]);
});

let counter = 0;
test.each([
  [
    {},
    "an instance of URL cannot be a part of a replicated object: list the class in `static classes` as { class, enc",
  ],
  [[{ ...url, encode: () => undefined }], "classes.URL.encode() returned undefined"],
  [[{ ...url, encode: () => ({ f() {} }) }], "classes.URL.encode().f: a function cannot be"],
  [[{ ...url, encode: () => Promise.reject(new Error("late")) }], "classes.URL.encode() returned a promise"],
  [[{ ...url, encode: () => `a:${counter++}` }], "classes.URL.encode() returned different results"],
  [[{ ...url, decode: () => "text" }], "classes.URL.decode() returned 'text', expected an instance of URL"],
])("a value is refused unless it can be restored: %#", async (classes, message) => {
  await expect((await releases()(classes)).set(link("/"))).rejects.toThrow(message);
});

test.each([
  [{ Tally }, "cannot be stored; TypeScript's `private` is fine; or list Tally as { class, encode, decode }"],
  [{ URL: { class: URL, encode: String } }, "classes: URL: expected a class or { class, encode, decode }"],
  [{ URL: url, Link: url }, "expected different classes by name"],
  [{ Date: { ...url, class: Date } }, "an instance of Date is stored as it is"],
])("an invalid entry is refused: %#", (classes, message) => {
  expect(() => readClass(boxOf(classes))).toThrow(message);
});

test("encoded instances cross threads, and survive an export and an import", async () => {
  const root = mkdtempSync(join(tmpdir(), "flotilla-codecs-"));
  onTestFinished(() => rmSync(root, { recursive: true, force: true }));
  const [first, second, file] = [join(root, "first"), join(root, "second"), join(root, "export")];
  const module = new URL("../fixtures/encoded.ts", import.meta.url);
  const key = { idempotencyKey: "1" };
  {
    await using app = await open<{ Links: typeof Links }>(module, { directory: first, peers: 1 });
    expect((await app.Links.get("a", key).visit(link("/a"), 3)).add()).toBe(3);
    await app.Links.get("a").visit();
  }
  const { signal } = new AbortController();
  await exportTo(inDirectories([first], signal), file, false, signal);
  await importFrom(second, file, undefined, signal);
  await using app = await open({ Links }, { directory: second, peers: 1 });
  expect(await app.Links.get("a").show()).toEqual(["/a 3", "/ 1 home last"]);
  expect(await app.Links.get("a", key).visit(link("/a"), 3)).toBeInstanceOf(Tally);
});
