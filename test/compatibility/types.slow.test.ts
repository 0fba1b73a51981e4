import { mkdtempSync, rmSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { expect, inject, onTestFinished, test } from "vitest";
import { findBreaks } from "./breaks.ts";
import { keep, unpack, VERSIONS } from "./versions.ts";

test.each(VERSIONS)("programs that were written for the types of %s can be compiled", (version) =>
  keep("types", version, () => {
    const folder = mkdtempSync(fileURLToPath(new URL("../types-", inject("built"))));
    onTestFinished(() => rmSync(folder, { recursive: true }));
    unpack(version, "declarations", folder);
    expect(findBreaks(folder)).toEqual([]);
  }),
);
