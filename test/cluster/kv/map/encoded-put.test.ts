import { describe, expect, test } from "vitest";
import { emptyPut, readPut } from "../../../../src/cluster/kv/map/encoded-put.ts";
import { MAX_TTL_MS } from "../../../../src/cluster/kv/map/key-value-types.ts";
import { decode, pack } from "../../../../src/machine/codec/codec.ts";
import { Source } from "../../../../src/machine/codec/source.ts";

function putIn(bytes: Uint8Array, start: number, end: number) {
  const [source, found] = [new Source(), emptyPut()];
  source.switchTo(bytes);
  return readPut(source, start, end, found) ? found : undefined;
}

const isPut = (bytes: Uint8Array, start: number, end: number) => putIn(bytes, start, end) !== undefined;

function read(command: unknown): { key: unknown; value: unknown } | undefined {
  const bytes = Buffer.concat([Buffer.of(0x83), pack(command), Buffer.of(0xa0)]);
  const put = putIn(bytes, 1, bytes.byteLength - 1);
  if (put === undefined) return undefined;
  const { key, value, end, wantsVersion } = put;
  expect(wantsVersion).toBe((command as { op: string }).op === "set");
  return { key: decode(bytes.subarray(key, value - 6)), value: decode(bytes.subarray(value, end)) };
}

describe("the bytes of a put", () => {
  test.each([
    ["k", "text"],
    ["e", 5],
    ["x".repeat(31), null],
    ["x".repeat(32), -1],
    ["x".repeat(255), new Uint8Array([1, 2])],
    ["k", "x".repeat(70_000)],
    ["k", { user: "ada", since: new Date(1e12), seen: [new Date(1e12 + 1), undefined, 1n], roles: {} }],
    ["k", Array.from({ length: 70_000 }, () => 1)],
  ])("show where key and value are: %s", (key, value) => {
    expect(read({ op: "put", key, value })).toEqual({ key, value });
    expect(read({ op: "set", key, value })).toEqual({ key, value });
    expect(read({ op: "set", key, value, version: undefined })).toEqual({ key, value });
    expect(read({ op: "put", key, value, ttlMs: 1 })).toEqual({ key, value });
    expect(read({ op: "set", key, value, ttlMs: 2 ** 33 + 0.5 })).toEqual({ key, value });
  });

  test.each<[string, unknown]>([
    ["another command", { op: "get", key: "k" }],
    ["another order", { key: "k", op: "put", value: "v" }],
    ["a condition", { op: "set", key: "k", value: "v", version: 0 }],
    ["a field more", { op: "put", key: "k", value: "v", more: 1 }],
    ["a field less", { op: "put", key: "k" }],
    ["an empty key", { op: "put", key: "", value: "v" }],
    ["a key that is no text", { op: "put", key: 5, value: "v" }],
    ["a long key", { op: "put", key: "x".repeat(256), value: "v" }],
    ["undefined", { op: "put", key: "k", value: undefined }],
    ["a deadline and a condition", { op: "set", key: "k", value: "v", ttlMs: 1, version: 0 }],
    ["a deadline for undefined", { op: "put", key: "k", value: undefined, ttlMs: 1 }],
    ["another name than ttlMs", { op: "put", key: "k", value: "v", ttlms: 1 }],
    ...[0, -1, Number.NaN, MAX_TTL_MS + 1, null, "1", 1n, [1]].map((ttlMs): [string, unknown] => [
      `a ttlMs of the ${typeof ttlMs} ${ttlMs}`,
      { op: "put", key: "k", value: "v", ttlMs },
    ]),
    ["a deep value", { op: "put", key: "k", value: JSON.parse(`${"[".repeat(33)}${"]".repeat(33)}`) }],
    ["no object", "put"],
  ])("must be decoded as usual: %s", (_, command) => {
    expect(read(command)).toBeUndefined();
  });

  test.each([{ op: "put" }, { op: "set" }, { op: "set", version: undefined }])(
    "are not recognized with another byte outside of key and value: %o",
    ({ op, ...rest }) => {
      const bytes = pack({ op, key: "?", value: "?", ...rest });
      for (const [at, byte] of bytes.entries()) {
        const other = Uint8Array.from(bytes).fill(byte ^ 1, at, at + 1);
        expect(isPut(other, 0, other.length), `byte ${at}`).toBe(byte === "?".charCodeAt(0));
        expect(isPut(Uint8Array.from(bytes.subarray(0, at)), 0, at), `cut at ${at}`).toBe(false);
      }
    },
  );

  test("are recognized only if the decoder accepts them, whichever byte of a record is changed", () => {
    const value = {
      __proto_x: [1, "é", null, undefined],
      at: new Date(1e12 + 1),
      bytes: Uint8Array.of(1),
      deep: { n: 0.5 },
    };
    const bytes = Uint8Array.from(pack({ op: "put", key: "k", value }));
    for (const at of bytes.keys()) {
      for (let byte = 0; byte < 256; byte++) {
        const other = bytes.with(at, byte);
        if (isPut(other, 0, other.length)) expect(decode(other)).toHaveProperty("value");
      }
    }
  });

  test("are not recognized when the key is not ASCII", () => {
    expect(read({ op: "put", key: "é", value: 5 })).toBeUndefined();
  });

  test("are not recognized when they do not end with the value", () => {
    const bytes = pack({ op: "put", key: "k", value: "value" });
    for (let end = 0; end < bytes.byteLength; end++) expect(isPut(bytes, 0, end)).toBe(false);
    expect(isPut(Buffer.concat([bytes, Buffer.of(1)]), 0, bytes.byteLength + 1)).toBe(false);
    expect(isPut(bytes, 0, bytes.byteLength)).toBe(true);
  });
});
