import { randomBytes, randomUUID } from "node:crypto";
import { mkdtemp, readdir, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { inspect } from "node:util";
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it, vi } from "vitest";
import type { Bucket } from "../../../src/cluster/archive/buckets/bucket.ts";
import { openBucket } from "../../../src/cluster/archive/buckets/open-bucket.ts";
import { failureOf, namesIn } from "./fixtures/buckets.ts";
import { hasMinio, type Minio, startMinio } from "./fixtures/minio.ts";

// What every kind of bucket must do.

const system = vi.hoisted(() => ({ hasLinks: true }));
vi.mock("node:fs/promises", async (original) => {
  const fs = await original<typeof import("node:fs/promises")>();
  const refuse = () => Promise.reject(Object.assign(new Error("no links"), { code: "EPERM" }));
  return { ...fs, link: (from: string, to: string) => (system.hasLinks ? fs.link(from, to) : refuse()) };
});

const opened: Bucket[] = [];
async function open(url: string): Promise<Bucket> {
  const bucket = await openBucket(url);
  opened.push(bucket);
  return bucket;
}
afterEach(() => {
  for (const bucket of opened.splice(0)) bucket.close();
  vi.unstubAllEnvs();
});

const text = (bytes: Uint8Array | undefined) => bytes && Buffer.from(bytes).toString();

/** @param alias another URL of the same archive, for each number. */
function conforms(newUrl: () => string, alias: (url: string, number: number) => string): void {
  it("is empty at first", async () => {
    const bucket = await open(newUrl());
    expect(await bucket.get("log/1")).toBeUndefined();
    expect(await namesIn(bucket, "log")).toEqual([]);
    await bucket.delete(["log/1"]);
  });

  it.each([0, 100, 1_500_000, 9_000_000])("creates a file of %i bytes once", async (size) => {
    const bucket = await open(newUrl());
    const bytes = randomBytes(size + 2).subarray(1, -1);
    expect(await bucket.create("data/a-1.gz", bytes)).toBe(true);
    expect(await bucket.create("data/a-1.gz", randomBytes(size + 1))).toBe(false);
    expect(bytes.equals((await bucket.get("data/a-1.gz")) ?? Buffer.from("missing"))).toBe(true);
  });

  it("lists a folder in order, and deletes", async () => {
    const url = newUrl();
    const bucket = await open(url);
    for (const name of ["log/3", "log/10", "log/2", "logs/4"]) await bucket.create(name, Buffer.from(name));
    await (await open(`${url}2`)).create("log/5", Buffer.from("of a neighbour"));
    expect(await namesIn(bucket, "log")).toEqual(["10", "2", "3"]);
    expect(await namesIn(bucket, "log", "2")).toEqual(["3"]);
    expect(await namesIn(bucket, "log", "11")).toEqual(["2", "3"]);
    await bucket.delete([...Array.from({ length: 70 }, (_, at) => `log/none-${at}`), "log/2", "logs/4"]);
    expect(await namesIn(bucket, "log")).toEqual(["10", "3"]);
    expect(await bucket.get("logs/4")).toBeUndefined();
  });

  it("tells its time, and that of a file", async () => {
    const bucket = await open(newUrl());
    const before = await bucket.now();
    await bucket.create("bases/1", new Uint8Array());
    const times = [before, await bucket.createdAt("bases/1"), await bucket.now()];
    for (const time of times) expect(Math.abs((time ?? 0) - Date.now())).toBeLessThan(600_000);
    expect(await bucket.createdAt("bases/2")).toBeUndefined();
  });

  it("lets one of several writers create a file", async () => {
    const url = newUrl();
    const writers = await Promise.all([0, 1, 2, 3].map((number) => open(alias(url, number))));
    for (let round = 0; round < 10; round++) {
      const name = `log/${round}`;
      const results = await Promise.all(
        writers.map(async (bucket, at) => {
          const create = () => bucket.create(name, Buffer.from(`${at}`));
          return create().catch(create);
        }),
      );
      expect(results.filter(Boolean)).toHaveLength(1);
      expect(text(await writers[0]?.get(name))).toBe(`${results.indexOf(true)}`);
    }
  });

  it("does nothing with an aborted signal", async () => {
    const bucket = await open(newUrl());
    await bucket.create("log/1", Buffer.from("kept"));
    const signal = AbortSignal.abort();
    const calls = [
      bucket.get("log/1", signal),
      bucket.create("log/2", Buffer.from("a"), signal),
      bucket.delete(["log/1"], signal),
      namesIn(bucket, "log", undefined, signal),
    ];
    for (const { code } of await Promise.all(calls.map(failureOf))) expect(code).toBe("ERR_ABORTED");
    expect(await namesIn(bucket, "log")).toEqual(["1"]);
  });
}

describe.each([true, false])("a folder, with hard links: %s", (hasLinks) => {
  let parent: string;
  beforeAll(async () => {
    system.hasLinks = hasLinks;
    parent = await mkdtemp(join(tmpdir(), "flotilla-bucket-"));
  });
  afterAll(() => rm(parent, { recursive: true }));

  // Buckets with the same path take turns, unlike those of several processes.
  conforms(
    () => join(parent, `my archive ${randomUUID()}`),
    (path, number) => path + "/".repeat(number),
  );

  it("leaves no temporary file", async () => {
    const bucket = await open(join(parent, "tidy"));
    for (const content of ["a", "b"]) await bucket.create("log/1", Buffer.from(content));
    await bucket.now();
    expect((await readdir(bucket.url, { recursive: true })).sort()).toEqual([".unfinished", "log", join("log", "1")]);
  });
});

describe.skipIf(!hasMinio)("MinIO", () => {
  let minio: Minio;
  beforeAll(async () => {
    minio = await startMinio();
  });
  afterAll(() => minio[Symbol.asyncDispose]());
  beforeEach(() => {
    for (const [name, value] of Object.entries(minio.env)) vi.stubEnv(name, value);
  });

  conforms(
    () => `${minio.url}/my shop+é&%41/${randomUUID()}`,
    (url) => url,
  );

  it("needs neither a prefix nor a region, and takes the endpoint from AWS_ENDPOINT_URL", async () => {
    vi.stubEnv("AWS_REGION", undefined);
    vi.stubEnv("AWS_ENDPOINT_URL_S3", undefined);
    vi.stubEnv("AWS_ENDPOINT_URL", `http://localhost:${minio.port}/`);
    const bucket = await open(minio.url);
    await bucket.create("log/1", Buffer.from("a"));
    expect(await namesIn(bucket, "log")).toEqual(["1"]);
  });

  it("does not take a missing bucket for an empty archive", async () => {
    const bucket = await open("s3://missing/shop");
    const calls = [bucket.get("log/1"), namesIn(bucket, "log"), bucket.create("log/1", Buffer.from("a"))];
    for (const error of await Promise.all([...calls, bucket.delete(["log/1"])].map(failureOf))) {
      expect(error).toMatchObject({ code: "ERR_ARCHIVE_FAILED", message: expect.stringMatching(/Create the bucket/) });
    }
  });

  it.each(["AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_SESSION_TOKEN"])("explains a wrong %s", async (name) => {
    vi.stubEnv(name, "wrong-value");
    const error = await failureOf((await open(minio.url)).get("log/1"));
    expect(error.message).toContain(name);
    expect(inspect(error, { depth: 20, showHidden: true })).not.toMatch(/wrong-value|test-key|test\+secret/);
  });

  it("fails while the server is down, and then continues", async () => {
    const bucket = await open(`${minio.url}/outage`);
    await bucket.create("log/1", Buffer.from("a"));
    await minio.stop();
    expect((await failureOf(bucket.get("log/1"))).message).toMatch(/^cannot read log\/1 in .*Check the network/);
    await minio.start();
    expect(text(await bucket.get("log/1"))).toBe("a");
  });
});
