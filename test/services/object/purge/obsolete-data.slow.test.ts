import { expect, test } from "vitest";
import { durableKeyValueMap, open } from "../../../../src/index.ts";
import { COMMIT, DEFINE_INDEX, PUT_RECEIPT, ROWS, SAME_KEYS } from "../../../../src/services/object/store/protocol.ts";
import { PATIENT, raftError, startCluster, temporaryFolder } from "../../../actors/fixtures/cluster.ts";
import { problemLog } from "../../../cluster/archive/fixtures/clusters.ts";
import { filesWith, KEPT, SECRET } from "./fixtures/customers.ts";
import { Box, family } from "./places.ts";

test.each([
  ["in memory", {}],
  ["in the stores", { machine: durableKeyValueMap }],
])("with the map %s, idle sessions lose their cached values and errors, and continue", async (_, machine) => {
  const directory = temporaryFolder();
  const cluster = await startCluster({ directory, peers: 1, ...machine });
  const [reader, failing] = [cluster.session(), cluster.session()];
  await cluster.propose({ op: "put", key: "address", value: [SECRET] }, PATIENT);
  await reader.propose({ op: "get", key: "address" }, PATIENT);
  await expect(failing.propose({ op: "append", key: "address", value: "" }, PATIENT)).rejects.toThrow(SECRET);
  await cluster.propose({ op: "delete", key: "address" }, PATIENT);
  await cluster.purge();
  expect(filesWith(SECRET, directory)).toEqual([]);
  for (const session of [reader, failing]) await session.propose({ op: "append", key: "log", value: "x" }, PATIENT);
  expect(await cluster.query({ op: "get", key: "log" }, PATIENT)).toBe("xx");
});

test("a cancelled task still blocks its group after a purge, until its attempt ends", async () => {
  const directory = temporaryFolder();
  await using app = await open({ Box }, { directory, peers: 1, logger: problemLog().logger });
  const key = await app.Box.get("a").send("mail", SECRET, { group: "group" });
  await app.Box.get("b").send("mail", KEPT, { group: "group" });
  const [inputs, end] = [[] as unknown[], Promise.withResolvers<void>()];
  const handler = (input: unknown) => {
    inputs.push(input);
    return end.promise;
  };
  await app.work("mail", handler, { concurrency: 2, leaseMs: 3_600_000 });
  await expect.poll(() => inputs).toEqual([SECRET]);
  await app.cancelTask("mail", key);
  await app.purge();
  expect([filesWith(SECRET, directory), inputs]).toEqual([[], [SECRET]]);
  end.resolve();
  await expect.poll(() => app.Box.get("b").get()).toBe("received");
  expect(await app.Box.get("a").get()).toBe(null);
});

test("the unreachable rows of an earlier run are removed, which needs their class", async () => {
  const options = { directory: temporaryFolder(), peers: 1 };
  {
    await using app = await open({ Box }, options);
    for (const value of [null, family(SECRET), family(KEPT)]) await app.Box.get("a").set(value, true);
  }
  {
    await using app = await open({ Other: class Other {} }, options);
    expect(await raftError(app.purge())).toMatchObject({
      code: "ERR_MACHINE_MODULE",
      message: expect.stringContaining("purge with the app's current classes"),
    });
  }
  {
    await using app = await open({ Box }, options);
    await app.purge();
    expect(filesWith(SECRET, options.directory)).toEqual([]);
  }
  await using app = await open({ Box }, options);
  expect(await app.Box.get("a").get()).toEqual(family(KEPT));
});

test("a purge covers the stale entry of an unverified index, and a receipt that expires before others of its commit", async () => {
  const directory = temporaryFolder();
  await using app = await open({ Box }, { directory, peers: 1, attach: true });
  const session = app.cluster.session();
  await app.Box.get("a").set(SECRET);
  await session.propose([DEFINE_INDEX, "defined", "Box", { name: "old", fields: ["value"], unique: false }]);
  const [[, text]] = await session.query<[[string, string]]>({ ask: "records", prefix: "r/", from: "" });
  const now = Date.now();
  const effects = [
    [ROWS, "Box/a", `\t${text.replace(SECRET, KEPT)}\n`, SAME_KEYS],
    [PUT_RECEIPT, "first", [now - 1, "", SECRET]],
    [PUT_RECEIPT, "last", [now + 1_000, "", KEPT]],
  ];
  expect(await session.propose([COMMIT, "earlier", "next", 0, "defined", now - 2, effects])).toMatchObject({
    result: true,
  });
  await app.purge();
  expect(filesWith(SECRET, directory)).toEqual([]);
});
