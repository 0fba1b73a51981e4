import { resolve } from "node:path";
import { pathToFileURL } from "node:url";
import { expect, test } from "vitest";
import { forReading, parseOptions } from "../../../src/cluster/options/supervisor-options.ts";
import { parseHostOptions } from "../../../src/services/hosts/options.ts";

const DEFAULTS = { everyMs: 1_000, retainMs: 604_800_000, restore: false, maxLogBytes: 256 << 20 };

const parsed = (archive: unknown) => parseOptions({ directory: "data", archive }).archive;

test.each([
  ["s3://bucket/shop/", "s3://bucket/shop"],
  [new URL("s3://bucket/shop"), "s3://bucket/shop"],
  ["data-archive", resolve("data-archive")],
  [pathToFileURL("an archive"), resolve("an archive")],
])("%s is a location, alone or as the url", (location, url) => {
  expect(parsed(location)).toEqual({ url, ...DEFAULTS });
  expect(parsed({ url: location, everyMs: undefined })).toEqual({ url, ...DEFAULTS });
});

test("restore implies that all waits, unless wait is given or the process is read-only", () => {
  for (const restore of [true, "required"]) expect(parsed({ url: "a", restore })?.wait).toBe("all");
  expect(parsed({ url: "a", restore: true, wait: "none" })?.wait).toBe("none");
  const reading = forReading({ directory: "data", archive: { url: "a", restore: true } });
  expect(parseOptions(reading).archive?.wait).toBeUndefined();
});

test("the settings are valid options, which an attached process passes on", () => {
  const options = {
    url: resolve("archive"),
    everyMs: 5,
    retainMs: Infinity,
    restore: true,
    wait: "work",
    maxLogBytes: 0,
  };
  expect(parsed(parsed(options))).toEqual(options);
});

test.each([
  [true, /^archive: expected the path or file: URL .* got true$/],
  [null, /^archive: expected .* got null$/],
  ["", /^archive: expected .* got ''$/],
  [{}, /^archive\.url: expected .*s3:.* got undefined$/],
  [{ url: 7 }, /^archive\.url: expected .* got 7$/],
  [{ url: "https://example.com/a" }, /^archive\.url: .*AWS_ENDPOINT_URL/],
  [{ url: "a", everyMS: 5 }, /^archive\.everyMS.*everyMs/],
  [{ url: "a", everyMs: 0 }, /^archive\.everyMs: expected milliseconds/],
  [{ url: "a", retainMs: "7d" }, /^archive\.retainMs: expected milliseconds/],
  [{ url: "a", retainMs: Number.NaN }, /^archive\.retainMs: expected milliseconds/],
  [{ url: "a", restore: "true" }, /^archive\.restore: expected true or false/],
  [{ url: "a", wait: true }, /^archive\.wait: expected "none", "work" or "all", got true/],
  [{ url: "a", maxLogBytes: -1 }, /^archive\.maxLogBytes: expected a whole number/],
  ["data", /^archive: expected a folder that is neither inside/],
  ["data/archive", /^archive: expected a folder that is neither inside/],
  [".", /^archive: expected a folder that is neither inside/],
])("%j is refused", (archive, message) => {
  expect(() => parsed(archive)).toThrow(expect.objectContaining({ code: "ERR_INVALID_OPTION" }));
  expect(() => parsed(archive)).toThrow(message);
});

test("it needs a lasting directory, and stays out of each of several", () => {
  expect(() => parseOptions({ archive: "a" })).toThrow("directory: expected a path, since archive is given");
  expect(() => parseOptions({ archive: "b/a", directories: ["a", "b", "c"] })).toThrow(resolve("b"));
});

test("hosts refuse it", () => {
  const options = { etcd: { hosts: "127.0.0.1:2379", prefix: "a/" }, archive: "s3://bucket" };
  expect(() => parseHostOptions(options)).toThrow("archive: no such option");
});
