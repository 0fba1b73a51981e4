import { expect, test } from "vitest";
import { parseOptions } from "../../../src/cluster/options/supervisor-options.ts";
import { open, replicate, Supervisor } from "../../../src/index.ts";
import { startEtcd } from "../../../src/services/etcd/index.ts";
import { parseHostOptions } from "../../../src/services/hosts/options.ts";
import { simulateCluster, spawnCluster } from "../../../src/tools/testing/index.ts";
import { startCluster, temporaryFolder } from "../../actors/fixtures/cluster.ts";

class Note {}

const STARTS: Record<string, (options: object) => Promise<unknown>> = {
  "Supervisor.start": (options) => Supervisor.start(options),
  open: (options) => open({ Note }, options),
  replicate: (options) => replicate(Note, options),
  startEtcd: (options) => startEtcd(options),
  spawnCluster: (options) => spawnCluster(options),
  simulateCluster: (options) => simulateCluster(options),
};

test.each(Object.entries(STARTS))("%s refuses a directory that is undefined", async (_name, start) => {
  for (const name of ["directory", "directories"]) {
    await expect(start({ [name]: undefined })).rejects.toMatchObject({
      code: "ERR_INVALID_OPTION",
      message: expect.stringMatching(new RegExp(`^${name}: expected .* out.*, got undefined`)),
    });
  }
});

test("a new peer refuses a directory that is undefined", async () => {
  const supervisor = await startCluster({ peers: 1 });
  await expect(supervisor.addPeer({ directory: undefined })).rejects.toThrow("directory: expected a path");
  await expect(supervisor.replacePeer("p1", { directory: undefined })).rejects.toThrow("directory: expected a path");
});

test("one place may be undefined if another is given", () => {
  const directory = temporaryFolder();
  expect(parseOptions({ directory, directories: undefined })).toMatchObject({ directory });
  expect(parseOptions({ directory: undefined, directories: [directory] })).toMatchObject({ directories: [directory] });
  const etcd = { hosts: "127.0.0.1:1", prefix: "a/" };
  expect(parseHostOptions({ etcd, directory: undefined, directories: undefined })).toEqual(parseHostOptions({ etcd }));
});
