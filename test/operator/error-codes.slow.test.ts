import { renameSync } from "node:fs";
import { expect, test } from "vitest";
import { allUp, raftError, startCluster } from "../actors/fixtures/cluster.ts";
import { emptyDirectories } from "../actors/fixtures/directories.ts";
import { mayReject } from "./fixtures/error-codes.ts";

test("a replacement may be refused for an unmounted directory, but for no other invalid option", async () => {
  const directories = emptyDirectories();
  const supervisor = await startCluster({ directories });
  await allUp(supervisor);
  const invalid = await raftError(supervisor.replacePeer("p1", { id: "" }));
  expect([invalid.code, mayReject("replace", invalid, false)]).toEqual(["ERR_INVALID_OPTION", false]);

  const directory = directories[2];
  renameSync(directory, `${directory}.away`);
  const refusal = await raftError(supervisor.replacePeer("p1", { directory }));
  expect(refusal).toMatchObject({ code: "ERR_INVALID_OPTION", cause: { code: "ERR_DIRECTORY_ABSENT" } });
  expect(mayReject("replace", refusal, false)).toBe(true);
  expect(supervisor.configuration).toEqual({ voters: ["p1", "p2", "p3"], learners: [], removed: [] });
});
