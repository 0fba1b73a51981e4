import { join } from "node:path";
import { PassThrough } from "node:stream";
import { buffer } from "node:stream/consumers";
import { afterEach, expect, test, vi } from "vitest";
import { RaftError } from "../../../../src/base/errors/errors.ts";
import { inspect } from "../../../../src/cli/inspect/command.ts";
import { MAX_ATTEMPTS } from "../../../../src/cluster/backup/cluster-stores.ts";
import { backup, open, restore, type Supervisor } from "../../../../src/index.ts";
import { readObjects } from "../../../../src/services/object/data/stored-objects.ts";
import { inspectStore, type StoreInspection } from "../../../../src/storage/inspection/inspect-store.ts";
import { temporaryFolder } from "../../../actors/fixtures/cluster.ts";
import { useReusedThreads } from "../../../built/thread.ts";
import { Customer } from "./fixtures/customers.ts";

useReusedThreads();

// Whatever reads the stores of a running cluster may find that a purge has deleted the one that it was about to read.

vi.mock("../../../../src/storage/inspection/inspect-store.ts", { spy: true });
const actual = await vi.importActual<{ inspectStore: typeof inspectStore }>(
  "../../../../src/storage/inspection/inspect-store.ts",
);
afterEach(() => void vi.restoreAllMocks());

/**
 * Replaces the only peer just before each of the next readings that match.
 * @param isOpening whether the store goes while the reader opens it, which is an error instead of a problem in the report.
 */
function replaceBefore(
  app: { supervisor: Supervisor },
  matches: (options: StoreInspection) => unknown,
  times: number,
  isOpening = false,
) {
  let left = times;
  vi.mocked(inspectStore).mockImplementation(async (path, options = {}) => {
    if (left > 0 && matches(options)) {
      left--;
      await app.supervisor.replacePeer(app.supervisor.configuration.voters[0] as string);
      if (isOpening) throw new RaftError("ERR_STORAGE_FAILED", `the store at ${path} cannot be read: ENOENT`);
    }
    return actual.inspectStore(path, options);
  });
}

test.for([
  ["while its peers are listed", ({ reader }: StoreInspection) => reader, MAX_ATTEMPTS, false],
  ["after its store was chosen", ({ backup }: StoreInspection) => backup, MAX_ATTEMPTS, false],
  ["while it opens its store", ({ backup }: StoreInspection) => backup, 1, true],
] as const)("a backup follows replacements %s", async ([, matches, times, isOpening]) => {
  const [directory, copy] = [temporaryFolder(), temporaryFolder()];
  await using app = await open({ Customer }, { directory, peers: 1 });
  await app.Customer.get("ada").visit();
  replaceBefore(app, matches, times, isOpening);
  const stream = new PassThrough();
  const [{ peer }, bytes] = await Promise.all([backup(directory, stream), buffer(stream)]);
  expect(peer).toBe(`p${times + 1}`);
  await restore(new PassThrough().end(bytes), copy);
  await using restored = await open({ Customer }, { directory: copy, peers: 1 });
  expect(await restored.Customer.get("ada").visit()).toBe(2);
});

test("a backup to a file, the objects' reader and inspect follow a replacement", async () => {
  const directory = temporaryFolder();
  await using app = await open({ Customer }, { directory, peers: 1 });
  replaceBefore(app, ({ backup }) => backup, 1, true);
  expect
    .soft(await app.supervisor.backup(join(temporaryFolder(), "backup")).catch(String))
    .toMatchObject({ peer: "p2" });

  replaceBefore(app, ({ answerer }) => answerer, 1, true);
  const reading = readObjects(directory, new AbortController().signal, async ({ peers }) => peers);
  expect.soft(await reading.catch(String)).toEqual(["p3"]);

  replaceBefore(app, ({ onEntries }) => onEntries, 1);
  const write = vi.spyOn(process.stdout, "write").mockReturnValue(true);
  expect(await inspect([directory])).toBe(0);
  expect(write).toHaveBeenCalledWith(expect.stringContaining("p4"));
});
