import { cpSync } from "node:fs";
import { expect, test } from "vitest";
import { open, restore } from "../../src/index.ts";
import { PATIENT, raftError } from "../actors/fixtures/cluster.ts";
import { compiled } from "../built/compiled.ts";
import { filesIn, newDirectory, newPlace, ON_REQUEST, problemLog } from "./fixtures/clusters.ts";
import type Classes from "./fixtures/counter.ts";

/** Classes from a module are not shared between two calls of `open`, so the second attaches as another process would. */
const CLASSES = compiled("test/archive/fixtures/counter.ts");

function attach(directory: string, url: string, readOnly: boolean) {
  const { logger } = problemLog();
  const archive = { url, ...ON_REQUEST };
  return open<typeof Classes>(CLASSES, { directory, archive, attach: true, peers: 1, readOnly, logger });
}

async function restoredCount(url: string): Promise<number> {
  const directory = newDirectory();
  await restore(url, directory, { peers: 1 });
  await using app = await open<typeof Classes>(CLASSES, { directory, peers: 1, readOnly: true });
  return await app.Counter.get("a").read();
}

test("a read-only owner writes to the archive only for the commands of other processes", async () => {
  const { directory, url, unplug } = newPlace();
  const copy = newDirectory();
  {
    await using production = await attach(directory, url, false);
    await production.Counter.get("a").add();
  }
  cpSync(directory, copy, { recursive: true });
  const before = filesIn(url);
  for (const path of [copy, directory]) {
    await using owner = await attach(path, url, true);
    await using guest = await attach(path, url, false);
    for (const app of [owner, guest]) {
      expect(await app.Counter.get("a").read()).toBe(1);
      await app.archived(PATIENT);
    }
  }
  expect(filesIn(url)).toEqual(before);
  {
    await using owner = await attach(directory, url, true);
    await using guest = await attach(directory, url, false);
    await guest.Counter.get("a").add();
    await owner.archived(PATIENT);
    expect(await restoredCount(url)).toBe(2);
  }

  // The copy is outdated now. The advice of its refusal works, also for a second reader, and with the archive away.
  expect((await raftError(attach(copy, url, false))).message).toContain("readOnly: true");
  const after = filesIn(url);
  {
    await using owner = await attach(copy, url, true);
    await using guest = await attach(copy, url, true);
    await guest.archived(PATIENT);
    const plugIn = unplug();
    await owner.archived(PATIENT);
    plugIn();
  }
  expect(filesIn(url)).toEqual(after);
});
