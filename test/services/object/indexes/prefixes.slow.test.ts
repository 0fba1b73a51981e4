import * as fc from "fast-check";
import { expect, onTestFinished, test } from "vitest";
import { KvClient } from "../../../../src/cluster/kv/client.ts";
import { durableKeyValueMap } from "../../../../src/cluster/kv/map/durable-key-value.ts";
import { open } from "../../../../src/index.ts";
import { openInMemory } from "../../../../src/tools/testing/memory/open-in-memory.ts";
import { startCluster } from "../../../actors/fixtures/cluster.ts";
import { temporaryFolder } from "../../../storage/fixtures/stores.ts";
import { all } from "../fixtures/classes.ts";

// Every search by prefix is compared with a plain filter.

/** The characters at which escaping, the length in UTF-8, or the order of UTF-16 units changes. */
const EDGES = [..."\0\x01\x02a\x7f\x80\xff\u07ff\ud7ff\u{10000}\u{1f3ff}\u{1f400}\u{10ffff}\ue000\ufeff\ufffd\uffff"];
const SHORT = ["", ...EDGES, ...EDGES.flatMap((first) => EDGES.map((second) => first + second))];
const LAST = ["\x7f", "\ud7ff", "\u{10ffff}", "\uffff"];
/** Strings of exactly this many bytes. */
const longest = (bytes: number) =>
  LAST.map((last) => "a".repeat(bytes % Buffer.byteLength(last)) + last.repeat(bytes / Buffer.byteLength(last)));
const matching = (texts: string[], prefix: string) => texts.filter((text) => text.startsWith(prefix)).sort();

/** Checks the given prefixes, each edge, and random strings of edges. */
function forPrefixes(given: string[], check: (prefix: string, limit: number) => Promise<void>) {
  const examples = ["", ...EDGES, ...given].map((prefix): [string, number] => [prefix, 7]);
  const prefix = fc.string({ unit: fc.constantFrom(...EDGES), minLength: 1, maxLength: 3 });
  const property = fc.property(prefix, fc.integer({ min: 1, max: 5 }), check);
  return fc.assert(property, { examples, numRuns: examples.length + 60 });
}

class Post {
  static indexes = { byTitle: ["title"], unique: { fields: ["title"], unique: true } } as const;
  declare title: string;
  name(title: string): void {
    this.title = title;
  }
}

function inDirectory() {
  const folder = temporaryFolder();
  onTestFinished(folder.remove);
  return open({ Post }, { directory: folder.path, peers: 1 });
}

test.each([
  ["in memory", () => openInMemory({ Post })],
  ["in a directory", inDirectory],
])("indexes and lists of ids %s", async (_, start) => {
  await using app = await start();
  const ids = [...SHORT.filter((id) => id !== "" && !id.includes("\0")), ...longest(512)];
  const titles = [...SHORT, ...longest(638)];
  // The longest titles go to the longest ids.
  const idAt = (at: number) => ids.at(at - titles.length) ?? `other ${at}`;
  await Promise.all(titles.map((title, at) => app.Post.get(idAt(at)).name(title)));
  const stored = titles.map((_, at) => idAt(at));

  await forPrefixes([...longest(638), ...longest(639), ...longest(2 << 20)], async (prefix, limit) => {
    const expected = matching(titles, prefix);
    for (const index of ["byTitle", "unique"] as const) {
      expect(await app.Post.count(index, { prefix })).toBe(expected.length);
      for (const reverse of [false, true]) {
        const found = await all(app.Post.findAll(index, { prefix, limit, reverse }));
        expect(found.map(({ fields }) => fields.title)).toEqual(reverse ? [...expected].reverse() : expected);
      }
    }
  });
  await forPrefixes([...longest(512), ...longest(2 << 20), "a\0"], async (prefix, limit) => {
    const found: string[] = [];
    for (let after: string | undefined = ""; after !== undefined;) {
      const page = await app.Post.list({ prefix, limit, after });
      found.push(...page.ids);
      after = page.next;
    }
    expect(found).toEqual(matching(stored, prefix));
  });
});

test.each([
  ["in memory", {}],
  ["in the store", { machine: { module: durableKeyValueMap } }],
])("scans of the key-value map %s", async (_, options) => {
  const kv = new KvClient(await startCluster({ peers: 1, snapshotEvery: 50, ...options }));
  const keys = [...SHORT.slice(1), ...longest(1_024)];
  await Promise.all(keys.map((key) => kv.put(key, 1, { timeoutMs: 60_000 })));
  const scanned = async (range: object) => (await all(kv.scan(range, { timeoutMs: 60_000 }))).map(({ key }) => key);
  await forPrefixes([...longest(1_024), ...longest(1_500), ...longest(20_000)], async (prefix, limit) => {
    expect(await scanned({ prefix, pageSize: limit })).toEqual(matching(keys, prefix));
    expect(await scanned({ from: prefix })).toEqual(keys.filter((key) => key >= prefix).sort());
  });
});
