import * as fs from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { type Identity, newIdentity, withPeer } from "../../../src/cluster/directory/identity.ts";
import {
  describeSpareUse,
  findIdentity,
  SPARE_FILE,
  writeIdentity,
} from "../../../src/cluster/directory/identity-file.ts";
import { temporaryFolder } from "../../actors/fixtures/cluster.ts";

function written(identity: Identity = newIdentity(["a", "b"])) {
  const path = temporaryFolder();
  for (const peer of ["a", "b"]) {
    fs.mkdirSync(join(path, peer));
    fs.writeFileSync(join(path, peer, "data.mdb"), "");
  }
  writeIdentity(path, identity);
  return { path, identity, file: join(path, "cluster.json") };
}

const corrupt = expect.objectContaining({ code: "ERR_STORAGE_CORRUPT" });

test("no flipped bit in cluster.json changes what is read", () => {
  const { path, identity, file } = written({ ...newIdentity(["a", "b"]), former: [{ cluster: "x", lastIndex: 7 }] });
  const bytes = fs.readFileSync(file);
  for (let bit = 0; bit < bytes.length * 8; bit++) {
    fs.writeFileSync(
      file,
      bytes.map((byte, at) => (at === bit >> 3 ? byte ^ (1 << (bit & 7)) : byte)),
    );
    expect(findIdentity(path), `bit ${bit}`).toEqual(identity);
  }
});

test.each([
  ["missing", (file: string) => fs.rmSync(file)],
  ["damaged", (file: string) => fs.truncateSync(file)],
  ["an older version", (file: string, older: Buffer) => fs.writeFileSync(file, older)],
])("a file that is %s is read from a spare, reported and rewritten", (what, damage) => {
  const { path, file, identity: first } = written();
  const older = fs.readFileSync(file);
  const identity = withPeer(first, "c", { store: "s", born: false });
  writeIdentity(path, identity);
  damage(file, older);
  fs.writeFileSync(join(path, "a", SPARE_FILE), "{");
  expect(findIdentity(path)).toEqual(identity);
  expect(describeSpareUse(path)).toContain(`is ${what}`);
  writeIdentity(path, identity);
  expect(describeSpareUse(path)).toBeUndefined();
  expect(fs.readFileSync(join(path, "a", SPARE_FILE))).toEqual(fs.readFileSync(file));
});

test("the spare of a store from elsewhere is never used", () => {
  const [own, other] = [written(), written()];
  writeIdentity(other.path, withPeer(other.identity, "c", { store: "s", born: false }));
  fs.cpSync(join(other.path, "a"), join(own.path, "a"), { recursive: true });
  expect(findIdentity(own.path)).toEqual(own.identity);
  fs.writeFileSync(own.file, "");
  expect(() => findIdentity(own.path)).toThrow(corrupt);
});

test("a file that an earlier version has written since wins over the spares, unless it contradicts itself", () => {
  const { path, identity, file } = written();
  const changed = withPeer(identity, "c", { store: "s", born: true });
  fs.writeFileSync(file, JSON.stringify(changed));
  expect(findIdentity(path)).toEqual(changed);
  fs.writeFileSync(file, JSON.stringify({ ...changed, initial: ["a", "q"] }));
  expect(findIdentity(path)).toEqual(identity);
});

test("other line ends are no damage", () => {
  const { path, file } = written();
  fs.writeFileSync(file, fs.readFileSync(file, "utf8").replaceAll("\n", "\r\n"));
  expect(describeSpareUse(path)).toBeUndefined();
});
