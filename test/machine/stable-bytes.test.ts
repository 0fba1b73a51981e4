import { expect, test } from "vitest";
import { encodeResults, pack } from "../../src/machine/codec/codec.ts";

// A logged command must write the same bytes in every release. msgpackr 2.1.6 would change those below.

test("a date from 2106 on is a timestamp of 96 bits", () => {
  expect(Buffer.from(pack(new Date("2200-01-01"))).toString("hex")).toBe("c70cff0000000000000001b09e1900");
});

test("a lone surrogate in the message of an error keeps its three bytes", () => {
  const bytes = encodeResults([{ result: undefined, threw: { name: "Error", message: "a\ud800b" } }]);
  expect(Buffer.from(bytes).toString("hex")).toContain("a561eda08062");
});
