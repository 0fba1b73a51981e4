import { expect, test } from "vitest";
import { type Any, releases } from "./deploy.ts";

class Game {
  path: Any[] = [];
  position: Any = null;
  seen = new Set<Any>();
  found: Any = null;
  fill(items: Any[]) {
    this.path.push(...items);
    this.position = this.path[1];
    this.seen.add(this.path[0]);
  }
  view() {
    return this.found;
  }
}

test.each([
  ["tuples", [[0], [1], [2]]],
  ["records", [{ x: 0 }, { x: 1 }, { x: 2 }]],
  ["sets", [new Set([0]), new Set([1]), new Set([2])]],
])("%s that another field of `this` holds too are found in a list of `old`", async (_, items) => {
  class Next extends Game {
    static version = 1;
    migrate(_from: number, old: Any) {
      this.found = [old.path.indexOf(this.position), old.path.filter((item: Any) => !this.seen.has(item)).length];
    }
  }
  const { deploy } = releases();
  await (await deploy(Game)).fill(items);
  expect(await (await deploy(Next)).view()).toEqual([1, 2]);
});
