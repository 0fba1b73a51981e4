import { readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { allUp, startCluster, temporaryFolder } from "../../actors/fixtures/cluster.ts";

/** The files that nodemon watches by default, each with what changes when it is written or replaced. */
function watchedFiles(directory: string): Record<string, unknown> {
  const names = readdirSync(directory, { recursive: true, encoding: "utf8" });
  const watched = names.filter((name) => /\.([cm]?[jt]s|json)$/.test(name));
  return Object.fromEntries(
    watched.map((name) => {
      const { ino, ctimeNs } = statSync(join(directory, name), { bigint: true });
      return [name, { ino, ctimeNs }];
    }),
  );
}

test.each(["disk", "process"] as const)(
  "with durability %o, starting and stopping an existing cluster writes no file that nodemon watches",
  async (durability) => {
    const directory = temporaryFolder();
    const first = await startCluster({ directory, durability });
    await allUp(first);
    const before = watchedFiles(directory);
    expect(Object.keys(before)).toEqual(["cluster.json"]);
    await first.stop();
    const second = await startCluster({ directory, durability });
    await allUp(second);
    await second.propose({ op: "put", key: "k", value: 1 });
    expect(watchedFiles(directory)).toEqual(before);
    await second.stop();
    expect(watchedFiles(directory)).toEqual(before);
  },
);
