import { once } from "node:events";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import type { RequestListener } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { inspect } from "node:util";
import { expect, it, onTestFinished, vi } from "vitest";
import { ArchiveFiles, all } from "../../../src/cluster/archive/files.ts";
import { failureOf, namesIn } from "./fixtures/buckets.ts";
import { refuse, serve } from "./fixtures/s3-server.ts";

// The answers that a healthy MinIO does not give.

const BYTES = Buffer.from("bytes");

function page(names: readonly string[], next?: string): string {
  const files = names.map((name) => `<Contents><Key>shop/log/${name}</Key></Contents>`).join("");
  const token = next === undefined ? "" : `<NextContinuationToken>${next}</NextContinuationToken>`;
  return `<ListBucketResult><IsTruncated>${next !== undefined}</IsTruncated>${token}${files}</ListBucketResult>`;
}

it("creates a file with one plain request, and prints no warning", async () => {
  const warn = vi.spyOn(process, "emitWarning");
  const { bucket, requests } = await serve((_, response) => response.setHeader("ETag", "1").end());
  await bucket.create("log/1", BYTES);
  expect(requests).toMatchObject([{ method: "PUT", headers: { "if-none-match": "*", "content-length": "5" } }]);
  expect(Object.keys(requests[0]?.headers ?? {}).join()).not.toMatch(/checksum|trailer|encoding/);
  expect(warn).not.toHaveBeenCalled();
});

it.each([
  [409, "ConditionalRequestConflict"],
  [500, "InternalError"],
  [503, "SlowDown"],
])("leaves the retry after %i to its caller", async (status, code) => {
  const { bucket, requests } = await serve((_, response) => refuse(response, status, code));
  expect(await failureOf(bucket.create("log/1", BYTES))).toMatchObject({ code: "ERR_ARCHIVE_FAILED", cause: { code } });
  expect(requests).toHaveLength(1);
});

it("writes without the condition only to a store that has never accepted it", async () => {
  let accepts = false;
  const listener: RequestListener = ({ headers }, response) =>
    headers["if-none-match"] && !accepts
      ? refuse(response, 501, "NotImplemented")
      : response.setHeader("ETag", "1").end();
  const without = await serve(listener);
  for (const name of ["log/1", "log/2"]) expect(await without.bucket.create(name, BYTES)).toBe(true);
  expect(without.requests).toHaveLength(3);

  const { bucket } = await serve(listener);
  accepts = true;
  await bucket.create("log/1", BYTES);
  accepts = false;
  expect((await failureOf(bucket.create("log/2", BYTES))).message).toMatch(/HTTP 501/);
});

it("follows the pages of a listing, also an empty one, and skips other files", async () => {
  const pages = [page(["", ".DS_Store", "1"], "1"), page([], "2"), page(["2", "Thumbs.db"])];
  const { bucket } = await serve(({ url = "" }, response) =>
    response.end(pages[Number(/token=(\d)/.exec(url)?.[1] ?? 0)]),
  );
  expect(await namesIn(bucket, "log")).toEqual(["1", "2"]);
});

it("asks whether to go on only after a page that has a successor", async () => {
  const pages = [page(["1"], "1"), page(["2"])];
  const { bucket } = await serve(({ url = "" }, response) =>
    response.end(pages[Number(/token=(\d)/.exec(url)?.[1] ?? 0)]),
  );
  const wantsMore = vi.fn(() => true);
  expect(await all(bucket.list("log", undefined, undefined, wantsMore))).toEqual(["1", "2"]);
  expect(wantsMore).toHaveBeenCalledOnce();
  expect(await all(bucket.list("log", undefined, undefined, () => false))).toEqual(["1"]);
});

it.each([
  ["in a page", [page(["2", "1"])]],
  ["between pages", [page(["2"], "1"), page(["1"])]],
])("refuses a listing that is out of order %s, and does not continue it", async (_, pages) => {
  const { bucket } = await serve(({ url = "" }, response) =>
    response.end(url.includes("start-after") ? page([]) : pages[Number(/token=(\d)/.exec(url)?.[1] ?? 0)]),
  );
  const listing = all(new ArchiveFiles(bucket, { attempts: 3 }).list("log", Number));
  expect((await failureOf(listing)).message).toMatch(/in order: log.1 follows log.2.*rclone serve s3/);
});

it("reads the store's clock from its answers, if they have it", async () => {
  const [now, createdAt] = [Date.UTC(2001, 1, 2), Date.UTC(2001, 1, 1)];
  let headers = { Date: new Date(now).toUTCString(), "Last-Modified": new Date(createdAt).toUTCString() } as object;
  const { bucket } = await serve((_, response) => {
    response.sendDate = false;
    response.writeHead(200, { ETag: "1", ...headers }).end(page([]));
  });
  expect([await bucket.now(), await bucket.createdAt("bases/1")]).toEqual([now, createdAt]);
  headers = {};
  expect([await bucket.now(), await bucket.createdAt("bases/1")]).toEqual([undefined, undefined]);
});

it.each([
  [413, "<html><body>Request Entity Too Large</body></html>", /limits the size of a request's body/],
  [400, "<Error><Code>EntityTooLarge</Code></Error>", /limits the size of a request's body/],
  [408, "<html><body>Request Time-out</body></html>", /too slowly/],
  [429, "", /limits the rate/],
])("explains the answer %i %j", async (status, body, advice) => {
  const { bucket } = await serve((_, response) => response.writeHead(status).end(body));
  for (const bytes of [BYTES, Buffer.alloc(3 << 20)]) {
    expect((await failureOf(bucket.create("log/1", bytes))).message).toMatch(advice);
  }
});

it("a request is repeated after 408", async () => {
  const { bucket, requests } = await serve((_, response) =>
    response.writeHead(requests.length === 1 ? 408 : 200, { ETag: "1" }).end(),
  );
  expect(await new ArchiveFiles(bucket, { attempts: 2 }).mark("bases/1")).toBe(true);
});

it.each([
  [400, "ExpiredToken"],
  [403, "InvalidAccessKeyId"],
  [401, "Unauthorized"],
])("reads the file of credentials again after %i %s", async (status, code) => {
  const folder = await mkdtemp(join(tmpdir(), "flotilla-credentials-"));
  onTestFinished(() => rm(folder, { recursive: true }));
  let valid = "";
  const issue = (key: string) => {
    valid = key;
    return writeFile(join(folder, "credentials"), `[default]\naws_access_key_id=${key}\naws_secret_access_key=s\n`);
  };
  const { bucket } = await serve(({ headers }, response) =>
    headers.authorization?.includes(`=${valid}/`) ? refuse(response, 404, "NoSuchKey") : refuse(response, status, code),
  );
  vi.stubEnv("AWS_ACCESS_KEY_ID", undefined);
  vi.stubEnv("AWS_SHARED_CREDENTIALS_FILE", join(folder, "credentials"));
  for (const key of ["FIRST", "SECOND", "THIRD"]) {
    await issue(key);
    expect(await new ArchiveFiles(bucket, { attempts: 2 }).get("log/1")).toBeUndefined();
  }
});

it.each([
  [200, "<html><body>Welcome</body></html>"],
  [200, ""],
  [404, "<html><body>Not found</body></html>"],
  [404, "not found"],
])("does not take a web server's %i %j for an archive", async (status, body) => {
  const { bucket } = await serve((_, response) => response.writeHead(status).end(body));
  const calls = [bucket.get("log/1"), bucket.create("log/1", BYTES), namesIn(bucket, "log")];
  for (const { message } of await Promise.all(calls.map(failureOf))) expect(message).toMatch(/AWS_ENDPOINT_URL/);
});

it.each<[string, RequestListener]>([
  ["is silent", () => undefined],
  ["falls silent in a body", (_, response) => response.writeHead(200, { ETag: "1", "Content-Length": 9 }).write("a")],
  ["falls silent in an error", (_, response) => response.writeHead(500, { "Content-Length": 9 }).write("<")],
  [
    "cuts a body short",
    (_, response) => response.writeHead(200, { ETag: "1", "Content-Length": 9 }).write("a", () => response.destroy()),
  ],
])("fails if the store %s", async (_, listener) => {
  const { bucket } = await serve(listener, 100);
  expect(await failureOf(bucket.get("log/1"))).toMatchObject({ code: "ERR_ARCHIVE_FAILED" });
});

it.each(["signal", "close"])("ends a request and its connection by %s", async (way) => {
  const { bucket, server } = await serve(() => undefined);
  const controller = new AbortController();
  const failure = failureOf(bucket.get("log/1", controller.signal));
  const [{ socket }] = await once(server, "request");
  const closed = new Promise((resolve) => socket.once("close", resolve));
  if (way === "signal") controller.abort();
  else bucket.close();
  expect(await failure).toMatchObject({ code: "ERR_ABORTED" });
  await closed;
});

it.each([
  [301, { "x-amz-bucket-region": "eu-west-1" }, "<Code>PermanentRedirect</Code>"],
  [307, { "x-amz-bucket-region": "eu-west-1" }, ""],
  [307, { Location: "https://bucket.s3.eu-west-1.amazonaws.com/shop" }, "<Code>TemporaryRedirect</Code>"],
  [307, {}, "<Code>TemporaryRedirect</Code><Endpoint>bucket.s3-eu-west-1.amazonaws.com</Endpoint>"],
  [400, {}, "<Code>AuthorizationHeaderMalformed</Code><Region>eu-west-1</Region>"],
])("names the bucket's region after %i %j %s", async (status, headers, error) => {
  const { bucket } = await serve((_, response) =>
    response.writeHead(status, headers).end(error && `<Error>${error}</Error>`),
  );
  expect((await failureOf(bucket.get("log/1"))).message).toMatch(/AWS_REGION .*eu-west-1$/);
});

it("keeps the credentials out of an error, even if the store quotes them", async () => {
  const { bucket } = await serve(({ headers }, response) =>
    refuse(response, 400, "InvalidArgument", `${headers["x-amz-security-token"]} ${headers.authorization}`),
  );
  vi.stubEnv("AWS_SESSION_TOKEN", "the+token/==");
  const printed = inspect(await failureOf(bucket.get("log/1")), { depth: 20, showHidden: true });
  expect(printed).toMatch(/InvalidArgument/);
  expect(printed).not.toMatch(/the\+token|test-key|Signature=\w/);
});

it.each(["127.0.0.1:PORT", "localhost:PORT", "http://user:hunter2@127.0.0.1:PORT"])(
  "refuses the endpoint %s",
  async (url) => {
    const { bucket, requests, port } = await serve((_, response) => response.end());
    vi.stubEnv("AWS_ENDPOINT_URL_S3", url.replace("PORT", `${port}`));
    const error = await failureOf(bucket.get("log/1"));
    expect(error.message).toMatch(/must begin with https:/);
    expect(inspect(error)).not.toMatch(/hunter2/);
    expect(requests).toEqual([]);
  },
);

it("takes the credentials of a container's role", async () => {
  const role = {
    AccessKeyId: "role-key",
    SecretAccessKey: "s",
    Token: "role-token",
    Expiration: "2999-01-01T00:00:00Z",
  };
  const { bucket, requests, port } = await serve(({ url }, response) =>
    url === "/role" ? response.end(JSON.stringify(role)) : refuse(response, 404, "NoSuchKey"),
  );
  for (const name of ["ACCESS_KEY_ID", "WEB_IDENTITY_TOKEN_FILE", "CONTAINER_CREDENTIALS_RELATIVE_URI"]) {
    vi.stubEnv(`AWS_${name}`, undefined);
  }
  vi.stubEnv("AWS_CONTAINER_CREDENTIALS_FULL_URI", `http://127.0.0.1:${port}/role`);
  expect(await bucket.get("log/1")).toBeUndefined();
  expect(requests.at(-1)?.headers).toMatchObject({ "x-amz-security-token": "role-token" });
});

it("says how to give credentials if there are none", async () => {
  const { bucket } = await serve((_, response) => response.end());
  const sources = ["WEB_IDENTITY_TOKEN_FILE", "CONTAINER_CREDENTIALS_RELATIVE_URI", "CONTAINER_CREDENTIALS_FULL_URI"];
  for (const name of ["ACCESS_KEY_ID", ...sources]) vi.stubEnv(`AWS_${name}`, undefined);
  expect((await failureOf(bucket.get("log/1"))).message).toMatch(/Set AWS_ACCESS_KEY_ID/);
});
