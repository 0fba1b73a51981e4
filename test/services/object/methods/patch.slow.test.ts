import { join } from "node:path";
import { expect, test } from "vitest";
import { open, restore } from "../../../../src/index.ts";
import { startEtcd } from "../../../../src/services/etcd/index.ts";
import { PATIENT, temporaryFolder } from "../../../actors/fixtures/cluster.ts";
import type { App, Classes } from "../history/fixtures/accounts.ts";

// With a module, the methods run in a thread.
const MODULE = new URL("../history/fixtures/accounts.ts", import.meta.url);

/** Both apps patch from the same `before` at once. */
async function checkRaces(apps: readonly Pick<App, "Account">[]): Promise<void> {
  await apps[0]?.Account.get("a", PATIENT).add(1);
  for (let before = 1; before < 5; before++) {
    const changes = [{ path: ["cents"], before, after: before + 1 }];
    const codes = apps.map((app) => app.Account.patch("a", changes, PATIENT).catch(({ code }) => code));
    expect((await Promise.all(codes)).sort()).toEqual(["ERR_PATCH_CONFLICT", undefined]);
    for (const app of apps) expect(await app.Account.fields("a", PATIENT)).toEqual({ cents: before + 1 });
  }
}

test("with attach, one of two patches wins, and is archived when it resolves", async () => {
  const folder = temporaryFolder();
  const archive = { url: join(folder, "archive"), wait: "all" } as const;
  const options = { directory: join(folder, "data"), peers: 1, attach: true, archive } as const;
  await using owner = await open<Classes>(MODULE, options);
  await using other = await open<Classes>(MODULE, options);
  await checkRaces([owner, other]);
  const directory = join(folder, "copy");
  await restore(archive.url, directory, { peers: 1 });
  await using copy = await open<Classes>(MODULE, { directory, peers: 1, readOnly: true });
  expect(await copy.Account.fields("a", PATIENT)).toEqual({ cents: 5 });
});

test("on etcd, one of two patches wins", async () => {
  await using server = await startEtcd({ peers: 1 });
  const etcd = { hosts: server.hosts, prefix: "app/" };
  await using one = await open<Classes>(MODULE, { name: "one", etcd });
  await using other = await open<Classes>(MODULE, { name: "other", etcd });
  await checkRaces([one, other]);
});
