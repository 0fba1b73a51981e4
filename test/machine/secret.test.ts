import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { afterEach, describe, expect, test } from "vitest";
import {
  commandBytes,
  runAsCommand,
  runAt,
  seedCommands,
  setCommandSecret,
} from "../../src/machine/clock/command-clock.ts";
import { hashOfCode, sourceOfModule } from "../../src/machine/release/code-hash.ts";
import { temporaryFolder } from "../actors/fixtures/cluster.ts";

describe("the bytes of a command", () => {
  const SECRET = "ab".repeat(32);
  afterEach(() => seedCommands(""));

  function draw({ cluster = "c", secret = SECRET, index = 7, time = 1_000, run = runAsCommand }) {
    seedCommands(cluster);
    setCommandSecret(secret);
    return run({ index, time }, () =>
      [8, 12].map((length) => Buffer.from(commandBytes(length) ?? []).toString("hex")).join(""),
    );
  }

  test("never change, since logged commands have drawn them", () => {
    expect(draw({})).toBe("53af2a07d80b924ff50828a8e3379e79567f1d58");
  });

  test("depend on the secret, the cluster and the entry", () => {
    const all = [{}, { secret: "cd".repeat(32) }, { cluster: "d" }, { index: 8 }, { time: 1_001 }].map(draw);
    expect(new Set(all).size).toBe(all.length);
  });

  test("are not drawn by other calls, nor by a migration outside the log", () => {
    expect([draw({ run: runAt }), draw({ index: -2 })]).toEqual(["", ""]);
  });
});

describe("the hash of the code", () => {
  const partsOf = (source: string, options: unknown) => hashOfCode(source, options).split("-");

  test("has one part for the source and one for the options", () => {
    const [source, options] = partsOf("a\n", { fee: 1, limit: 2 });
    expect(partsOf("a\r\n", { limit: 2, fee: 1, unset: undefined })).toEqual([source, options]);
    expect(partsOf("b\n", { fee: 1, limit: 2 })).toEqual([expect.not.stringMatching(`${source}`), options]);
    expect(partsOf("a\n", { fee: 2, limit: 2 })).toEqual([source, expect.not.stringMatching(`${options}`)]);
  });

  test.each([
    ["cart.js", ["cart.ts"], "cart.ts"],
    ["cart.mjs", ["cart.mts"], "cart.mts"],
    ["cart", ["cart.tsx"], "cart.tsx"],
    ["cart.js", ["cart.js", "cart.ts"], "cart.js"],
  ])("of %s beside %j covers %s", (name, files, loaded) => {
    const folder = temporaryFolder();
    for (const file of files) writeFileSync(join(folder, file), file);
    expect(sourceOfModule(pathToFileURL(join(folder, name)).href)).toBe(loaded);
  });

  test("tells options apart by type and content", () => {
    const cyclic: unknown[] = [];
    cyclic.push(cyclic);
    const scalars = [undefined, null, 1, "1", 1n, new Date(1), new Date(2), /a/, /b/, Buffer.of(1), Buffer.of(2)];
    const all = [...scalars, [1], new Set([1]), [[1, 2]], new Map([[1, 2]]), { 1: 2 }, cyclic];
    expect(new Set(all.map((options) => hashOfCode("", options))).size).toBe(all.length);
  });
});
