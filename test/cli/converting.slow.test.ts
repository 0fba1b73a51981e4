import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { Readable } from "node:stream";
import { expect, test, vi } from "vitest";
import { emit, enqueue, open, PermanentError, replicate, schedule } from "../../src/index.ts";
import { exportLines } from "../../src/services/object/data/export.ts";
import { importLines } from "../../src/services/object/data/import.ts";
import { readObjects } from "../../src/services/object/data/stored-objects.ts";
import { temporaryFolder } from "../actors/fixtures/cluster.ts";
import { isInstalled } from "../fixtures/programs.ts";

class Money {
  cents = 30;
}

class Shop {
  static classes = { Money };
  notes: string[] = [];
  /** Looks like an address in an export. */
  lookalike = { class: "", id: "" };

  order(): number {
    emit("ordered");
    schedule(this as Shop, "note", { in: 0 }, "timer");
    enqueue("charge", new Money(), { onSuccess: [this as Shop, "note"] });
    enqueue("ship", null, { onFailure: [this as Shop, "lose"] });
    return this.notes.push("order");
  }
  note(text: unknown): void {
    this.notes.push(String(text));
  }
  lose(): void {
    this.notes.push("lost");
  }
  show() {
    return { notes: this.notes.toSorted(), lookalike: this.lookalike };
  }
}

const KEY = { idempotencyKey: "first order" };
const { signal } = new AbortController();
const hasJq = isInstalled("jq");
const manual = readFileSync(new URL("../../docs/objects/data.md", import.meta.url), "utf8");

const importText = (text: string, directory: string) =>
  importLines(Readable.from([Buffer.from(text)]), directory, { peers: undefined, signal, onLine() {} });

const exportText = (directory: string) =>
  readObjects(directory, signal, async (stored) => {
    let text = "";
    for await (const line of exportLines(stored)) text += `${JSON.stringify(line)}\n`;
    return text;
  });

async function exportOfReplicate(): Promise<string> {
  const directory = join(temporaryFolder(), "old");
  const shop = await replicate(Shop, { directory, peers: 1, runTimers: false });
  await shop.with(KEY).order();
  await shop.stop();
  return exportText(directory);
}

test.runIf(hasJq)("the manual's recipe converts everything that refers to the object of replicate", async () => {
  const [, program = ""] = /jq -c '(def main[^']*)'/.exec(manual) ?? [];
  const [converted, directory] = [join(temporaryFolder(), "new"), join(temporaryFolder(), "copy")];
  await importText(
    execFileSync("jq", ["-c", program], { input: await exportOfReplicate(), encoding: "utf8" }),
    converted,
  );
  // A later export must preserve the conversion.
  await importText(await exportText(converted), directory);

  await using app = await open(
    { Shop },
    { directory, peers: 1, logger: { debug() {}, info() {}, warn() {}, error() {} } },
  );
  expect(await app.Shop.get("main", KEY).order()).toBe(1);
  await app.work("charge", (money) => `paid ${money instanceof Money}`);
  await app.work("ship", () => Promise.reject(new PermanentError("sunk")));
  const expected = { notes: ["lost", "order", "paid true", "timer"], lookalike: { class: "", id: "" } };
  await vi.waitFor(async () => expect(await app.Shop.get("main").show()).toEqual(expected), { timeout: 60_000 });
  expect((await app.events({ after: 0 }).next()).value).toMatchObject({ class: "Shop", id: "main", event: "ordered" });
  await app.Shop.get("other", KEY).order();
  expect(await app.Shop.exists("other")).toBe(true);
});

test("an import refuses each reference that a conversion has missed, in either direction", async () => {
  const text = (await exportOfReplicate()).replace('"lookalike":{"class":"","id":""}', '"lookalike":0');
  const references = [...text.matchAll(/"class":"","id":""|"origin":""/g)];
  // The object, its timer, two tasks with an origin and a callback each, the heir and the event.
  expect(references).toHaveLength(8);
  const convert = (isConverted: (index: number) => boolean) =>
    text.replace(/"class":"","id":""|"origin":""/g, (found, index) => {
      if (!isConverted(index)) return found;
      return found.includes("origin") ? '"origin":"Shop"' : '"class":"Shop","id":"main"';
    });
  const directory = join(temporaryFolder(), "new");
  for (const { index } of references) {
    await expect(
      importText(
        convert((other) => other !== index),
        directory,
      ),
    ).rejects.toThrow(/line \d+: .*a class and an id/);
  }
  const callbackOnly = text.replace('"onSuccess":{"class":"","id":""', '"onSuccess":{"class":"Shop","id":"main"');
  await expect(importText(callbackOnly, directory)).rejects.toThrow("the task's onSuccess has 'Shop'");
  await importText(text, directory);
});
