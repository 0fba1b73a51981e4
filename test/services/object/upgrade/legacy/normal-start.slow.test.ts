import { readdirSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { backup, open, restore, Supervisor } from "../../../../../src/index.ts";
import { storeMachine } from "../../../../../src/services/object/store/engine-options.ts";
import { RELEASE, STORE_FORMAT } from "../../../../../src/services/object/store/protocol.ts";
import { PATIENT, temporaryFolder } from "../../../../actors/fixtures/cluster.ts";
import { useReusedThreads } from "../../../../built/thread.ts";
import { Account } from "../../fixtures/classes.ts";

useReusedThreads();

vi.mock("../../../../../src/services/object/upgrade/legacy/upgrade-directory.ts", () => {
  throw new Error("the code for format 1 was loaded");
});

const SOURCE = new URL("../../../../../src/", import.meta.url);
const EARLIER = storeMachine({ isShared: false, format: STORE_FORMAT - 1 });

/** Adds 1 to an account, and checks that this starts one cluster. */
async function addIn(directory: string): Promise<number> {
  const start = vi.spyOn(Supervisor, "startPrepared");
  onTestFinished(() => start.mockRestore());
  await using app = await open({ Account }, { directory, peers: 1 });
  expect(start).toHaveBeenCalledTimes(1);
  start.mockRestore();
  return await app.Account.get("a").add(1);
}

/** A cluster that the previous format has written, with a log but no snapshot. */
async function writeEarlier(place: { directory: string; peers: number } | { directories: string[] }): Promise<void> {
  await using supervisor = await Supervisor.start({ ...place, machine: EARLIER });
  await supervisor.session().propose([RELEASE, "", true], PATIENT);
}

test("no module imports the code for format 1 statically", () => {
  const files = readdirSync(SOURCE, { recursive: true, encoding: "utf8" }).filter((file) => file.endsWith(".ts"));
  expect(files).toContain(join("services", "object", "open.ts"));
  expect(files.filter((file) => /from "[./\w]*\/legacy\//.test(readFileSync(new URL(file, SOURCE), "utf8")))).toEqual(
    [],
  );
});

test("a new directory, a restored backup and a directory without its marker start one cluster each", async () => {
  const root = temporaryFolder();
  const [directory, file, restored] = [join(root, "data"), join(root, "backup"), join(root, "restored")];
  expect(await addIn(directory)).toBe(1);
  await backup(directory, file);
  await restore(file, restored);
  expect(await addIn(restored)).toBe(2);
  rmSync(join(directory, "object@format"));
  expect(await addIn(directory)).toBe(2);
});

test("a directory of the previous format without a snapshot starts one cluster", async () => {
  const directory = temporaryFolder();
  await writeEarlier({ directory, peers: 1 });
  expect(await addIn(directory)).toBe(1);
});
