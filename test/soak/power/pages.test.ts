import { expect, it } from "vitest";
import { seededRandom } from "../../../src/base/random.ts";
import { type Fate, Pages } from "./pages.ts";

const random = seededRandom(1);
const text = (pages: Pages, fate: Fate) => pages.lose(fate, random).toString();

function flush(pages: Pages, id: bigint, hasFailed = false): void {
  pages.beginFlush(id);
  pages.endFlush(id, hasFailed);
}

it("flushed pages are there after a power loss, and others may be", () => {
  const pages = new Pages(Buffer.from("old"));
  pages.write(0, Buffer.from("new"));
  expect([text(pages, "lost"), text(pages, "kept")]).toEqual(["old", "new"]);
  const found = new Set(Array.from({ length: 50 }, () => text(pages, "mixed")));
  expect([...found].sort()).toEqual(["new", "old"]);
  flush(pages, 1n);
  expect([text(pages, "lost"), text(pages, "torn")]).toEqual(["new", "new"]);
});

it("a flush does not include what is written while it is under way", () => {
  const pages = new Pages();
  pages.write(0, Buffer.from("one"));
  pages.beginFlush(1n);
  pages.write(0, Buffer.from("two"));
  pages.endFlush(1n, false);
  expect([text(pages, "lost"), text(pages, "kept")]).toEqual(["one", "two"]);
});

it("after a failed flush, the next one writes only pages that were written again", () => {
  const pages = new Pages(Buffer.from("old"));
  pages.write(0, Buffer.from("new"));
  flush(pages, 1n, true);
  expect(pages.content().toString()).toBe("new");
  flush(pages, 2n);
  expect(text(pages, "lost")).toBe("old");
  pages.write(0, Buffer.from("new"));
  flush(pages, 3n);
  expect(text(pages, "lost")).toBe("new");
});
