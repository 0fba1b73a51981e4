import { expect, test } from "vitest";
import { emit } from "../../../../src/index.ts";
import { DecodeError } from "../../../../src/services/object/values/decode-error.ts";
import { MemoryCluster } from "../memory-cluster.ts";
import { all, take } from "./entries.ts";

function release(refused?: string) {
  const decode = (text: string) => {
    if (text === refused) throw new Error("no longer supported");
    return new URL(text);
  };
  return class {
    static history = true;
    static classes = { URL: { class: URL, encode: String, decode } };
    links = new Map<string, URL>();
    add(text: string): void {
      this.links.set(text, new URL(text));
      emit(new URL(text));
    }
  };
}

/** The second of three entries and events cannot be decoded. */
async function start() {
  const cluster = new MemoryCluster();
  const old = await cluster.openMany({ Page: release() });
  for (const text of ["a:1", "b:2", "c:3"]) await old.Page.get("home").add(text);
  return cluster.openMany({ Page: release("b:2") });
}

async function failureOf(items: AsyncIterator<unknown>): Promise<DecodeError> {
  await take(items, 1);
  const error = await items.next().catch((thrown) => thrown);
  expect(error).toMatchObject({ code: "ERR_UNDECODABLE", class: "Page", id: "home", position: 2 });
  expect(error.message).toMatch(/of Page .home. at position 2 cannot be decoded: .*no longer supported/);
  expect([error instanceof DecodeError, error instanceof TypeError]).toEqual([true, true]);
  return error;
}

test("a reader can pass an entry that cannot be decoded", async () => {
  await using app = await start();
  await failureOf(app.Page.history("home"));
  await failureOf(app.Page.changes({ reverse: true }));
  await failureOf(app.Page.changes({ follow: true }));
  const { position: after } = await failureOf(app.Page.changes());
  expect(await all(app.Page.changes({ after }))).toMatchObject([{ position: 3 }]);
  const backwards = { reverse: true, before: after };
  expect(await all(app.Page.changes(backwards))).toMatchObject([{ position: 1 }]);
  expect(await all(app.Page.history("home", backwards))).toMatchObject([{ position: 1 }]);
});

test("a subscriber can pass an event that cannot be decoded", async () => {
  await using app = await start();
  for (const subscribe of [
    (after: number) => app.events({ after }),
    (after: number) => app.Page.events("home", { after }),
  ]) {
    const { position } = await failureOf(subscribe(0));
    expect(await take(subscribe(position), 1)).toMatchObject([{ position: 3 }]);
  }
});
