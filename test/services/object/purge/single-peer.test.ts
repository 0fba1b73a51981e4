import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { open } from "../../../../src/index.ts";
import { STAGE } from "../../../../src/services/object/store/protocol.ts";
import { temporaryFolder } from "../../../actors/fixtures/cluster.ts";
import { Customer, filesWith, KEPT, keepCalling, SECRET, storeAndForget } from "./fixtures/customers.ts";
import { foldersIn, untilBlocked } from "./fixtures/progress.ts";

test("a single peer's files lose the data while calls continue, also that of expired keys and unfinished commits", async () => {
  const options = { directory: temporaryFolder(), peers: 1, idempotencyMs: 1 };
  await using app = await open({ Customer }, options);
  await app.Customer.get("small", { idempotencyKey: "first" }).move(SECRET);
  await storeAndForget(app);
  await app.supervisor.propose([STAGE, "a killed executor", "commit", 0, Buffer.from(SECRET)]);
  expect(filesWith(SECRET, options.directory)).not.toEqual([]);
  const endCalls = keepCalling(app);
  const messages: string[] = [];
  await app.purge({ onProgress: ({ message, obstacle }) => void (obstacle ?? messages.push(message)) });
  expect(filesWith(SECRET, options.directory)).toEqual([]);
  await endCalls();
  expect(messages).toEqual([
    "beginning",
    "taking snapshots",
    "replacing peer 1 of 1",
    "deleting the folders of former peers",
    "done",
  ]);
  expect(filesWith(KEPT, options.directory)).not.toEqual([]);

  await app.supervisor.peer("p2").stop();
  const waiting = untilBlocked();
  const purge = app.purge(waiting.options);
  expect(await waiting.blocked).toMatchObject({ code: "ERR_PEER_DOWN" });
  await app.supervisor.peer("p2").start();
  await purge;
  expect(foldersIn(options.directory)).toEqual(["p3"]);
  await app.stop();
  const { stores } = JSON.parse(readFileSync(join(options.directory, "p3", "watermarks"), "utf8"));
  expect(Object.keys(stores)).toHaveLength(1);
  await using reopened = await open({ Customer }, options);
  expect((await reopened.Customer.find("byAddress", { where: [KEPT] })).items).toMatchObject([{ id: "kept" }]);
});
