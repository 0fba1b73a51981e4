import { execFileSync } from "node:child_process";
import { chmodSync, chownSync, lstatSync, mkdirSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { openCluster } from "../../../src/cluster/directory/open-cluster.ts";
import { share } from "../../actors/attach/shared.ts";
import { temporaryFolder } from "../../actors/fixtures/cluster.ts";
import { builtUrl } from "../../built/compiled.ts";

const USER = 65_534;
const asRoot = test.runIf(process.getuid?.() === 0);

/** The root of a volume that belongs to the user. */
function volume(): string {
  const path = temporaryFolder();
  chmodSync(path, 0o755);
  chownSync(path, USER, USER);
  mkdirSync(join(path, "lost+found"), { mode: 0o700 });
  return path;
}

/** Opens and releases a directory as the user. @returns the message of the error, if there is one. */
function openAsUser(directory: string): string {
  const program = `
    const { openCluster } = await import(${JSON.stringify(`${builtUrl()}src/cluster/directory/open-cluster.js`)});
    process.setgid(${USER});
    process.setuid(${USER});
    await openCluster({ directory: ${JSON.stringify(directory)}, peers: ["a"], durability: "disk" })
      .then((opened) => opened.release(), (error) => console.log(error.message));`;
  return execFileSync(process.execPath, ["--input-type=module", "-e", program], { encoding: "utf8" }).trim();
}

asRoot("what root creates in a user's directory belongs to that user", async () => {
  const parent = join(volume(), "apps");
  const directory = join(parent, "shop");
  await share(directory, { peers: 1, durability: "process" });
  const names = readdirSync(directory);
  expect(names).toEqual(expect.arrayContaining(["cluster.json", "lock", "p1", expect.stringMatching(/door.*-a$/)]));
  const paths = [parent, directory, ...names.map((name) => join(directory, name))];
  expect(paths.filter((path) => lstatSync(path).uid !== USER)).toEqual([]);
});

asRoot("a store with a file of root is refused, with advice that works", async () => {
  const directory = volume();
  await (await openCluster({ directory, peers: ["a"], durability: "disk" })).release();
  expect(openAsUser(directory)).toBe("");
  writeFileSync(join(directory, "a", "values"), "", { mode: 0o644 });
  const [problem, command = ""] = openAsUser(directory).split(". Run as root: ");
  expect(problem).toBe(`${join(directory, "a", "values")} belongs to another user, and this one cannot write it`);
  execFileSync("sh", ["-c", command]);
  expect(openAsUser(directory)).toBe("");
});
