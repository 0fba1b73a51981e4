import fs from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { copyFor, newSpreadIdentity } from "../../../src/cluster/directory/copies.ts";
import { findCluster } from "../../../src/cluster/directory/stored-cluster.ts";
import { temporaryFolder } from "../../actors/fixtures/cluster.ts";

test.each([
  ["real", "link"],
  ["link", "real"],
])("directories that were recorded in %s are found through %s, but not from a copy", (recorded, given) => {
  const root = temporaryFolder();
  const names = ["a", "b", "c"];
  for (const name of names) fs.mkdirSync(join(root, "real", name), { recursive: true });
  fs.mkdirSync(join(root, "copy/a"), { recursive: true });
  fs.symlinkSync(join(root, "real"), join(root, "link"), "junction");
  const paths = names.map((name) => join(root, recorded, name));
  const identity = newSpreadIdentity(names, paths);
  const read = (path: string) =>
    copyFor(identity, Object.keys(identity.directories ?? {})[names.indexOf(path.slice(-1))] as string);
  const find = (...folders: string[]) => {
    const named = folders.map((folder) => join(root, folder, "a"));
    return Object.values(findCluster(named, read).present);
  };
  expect(find(given)).toEqual(paths);
  expect(find(given, recorded)).toEqual(paths);
  expect(find("copy")).toEqual([join(root, "copy/a")]);
  expect(() => find(given, "copy")).toThrow("are copies of one directory");
});
