import { homedir, tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { expect, it } from "vitest";
import { archiveUrl, isArchiveSource } from "../../../src/cluster/archive/location.ts";

it.each<[string | URL, string]>([
  ["s3://bucket", "s3://bucket"],
  [" S3://bucket/Shop/\n", "s3://bucket/Shop"],
  ["s3:/bucket//a//b//", "s3://bucket/a/b"],
  ["s3://bucket/my shop/a@b%20", "s3://bucket/my shop/a@b%20"],
  [new URL("s3://bucket/my shop/é"), "s3://bucket/my shop/é"],
  ["archive/ ", resolve("archive")],
  ["~/archive", join(homedir(), "archive")],
  ["~archive", resolve("~archive")],
  [pathToFileURL("my archive/"), resolve("my archive")],
  [pathToFileURL("my archive").href.replace("file", "FILE"), resolve("my archive")],
])("%s means %s", (input, url) => {
  expect(archiveUrl("archive", input)).toBe(url);
  expect(archiveUrl("archive", url)).toBe(url);
});

it.each<[unknown, RegExp]>([
  [" ", /got ' '/],
  [7, /got 7/],
  ["a\0b", /got 'a.+b'/],
  [{ secretAccessKey: "hunter2" }, /got an object/],
  ["s3://", /bucket's name/],
  ["s3://my bucket/shop", /got 'my bucket'/],
  ["s3://bucket/a/../b", /got 'a\/..\/b'/],
  ["s3://key:hunter2@bucket/shop", /credentials.*AWS_ACCESS_KEY_ID/],
  ["s3://key:hun/ter2@bucket/shop", /credentials/],
  ["s3://localhost:9000/bucket", /port.*AWS_ENDPOINT_URL/],
  ["s3://bucket/shop?secret=hunter2", /AWS_REGION/],
  ["https://key:hunter2@example.com/bucket", /begins with https:\/\/.*AWS_ENDPOINT_URL/],
  ["gs://bucket", /begins with gs:/],
  ["s3//bucket", /begins with s3\/\//],
  ["arn:aws:s3:::bucket", /begins with arn/],
  ['"s3://bucket"', /Remove the quotes/],
  ["file:archive", /file:\/\/\/absolute/],
])("%j is refused", (input, message) => {
  const parse = () => archiveUrl("archive.url", input as string);
  expect(parse).toThrow(
    expect.objectContaining({ code: "ERR_INVALID_OPTION", message: expect.stringMatching(message) }),
  );
  expect(parse).toThrow(/^archive\.url: (?!.*ter2)/);
});

it("tells archives from backups", () => {
  const archives = ["S3://bucket", "https://example.com", tmpdir(), pathToFileURL(tmpdir()), pathToFileURL("missing")];
  expect(archives.filter((source) => !isArchiveSource(source))).toEqual([]);
  const others = [fileURLToPath(import.meta.url), import.meta.url, "missing.backup", "", "-", [], undefined];
  expect(others.filter(isArchiveSource)).toEqual([]);
});
