import { open } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { expect, it } from "vitest";
import { restore } from "../../../src/index.ts";
import { startCluster, temporaryFolder } from "../../actors/fixtures/cluster.ts";

async function filledCluster() {
  const supervisor = await startCluster({ peers: 1 });
  await supervisor.propose({ op: "put", key: "a", value: "x".repeat(500_000) });
  return supervisor;
}

it.each(["its writable side", "the pair"])(
  "a backup into a web transform, given as %s, can be restored",
  async (as) => {
    const pair = new TransformStream();
    const body = new Response(pair.readable).blob();
    await (await filledCluster()).backup(as === "the pair" ? (pair as never) : pair.writable);
    const directory = temporaryFolder();
    await restore((await body).stream(), directory, { peers: 1 });
    expect(await (await startCluster({ directory, peers: 1 })).query({ op: "size" })).toBe(1);
  },
);

it("the web stream of a file can be restored, and what is no stream of bytes is refused", async () => {
  const [cluster, file, directory] = [await filledCluster(), join(temporaryFolder(), "backup"), temporaryFolder()];
  await cluster.backup(file);
  const handle = await open(file);
  const refusal = { code: "ERR_INVALID_OPTION" };
  await expect(cluster.backup(handle as never)).rejects.toMatchObject(refusal);
  for (const source of [
    handle,
    new Blob([]),
    new Response(""),
    new Blob(["a"]).stream().pipeThrough(new TextDecoderStream()),
  ]) {
    await expect(restore(source as never, directory)).rejects.toMatchObject(refusal);
  }
  expect(await restore(handle.readableWebStream(), directory)).toMatchObject({ peers: ["p1"] });
  await handle.close();
});

it.each(["start", "write", "close"])("a web stream that fails in %s rejects the backup", async (method) => {
  const target = new WritableStream({ [method]: () => Promise.reject(new Error("the client has left")) });
  await expect((await filledCluster()).backup(target)).rejects.toThrow("the client has left");
});

it("a backup that fails aborts the web stream", async () => {
  const reasons: unknown[] = [];
  const target = new WritableStream({ abort: (reason) => void reasons.push(reason) });
  const failed = (await filledCluster()).backup(target, { signal: AbortSignal.abort() });
  await expect(failed).rejects.toMatchObject({ code: "ERR_ABORTED" });
  await expect.poll(() => reasons).toHaveLength(1);
});

it.each([new Error("the client has left"), undefined])(
  "a slow web stream that fails later with %s rejects it",
  async (reason) => {
    let writes = 0;
    const target = new WritableStream({ write: () => (++writes === 1 ? sleep(100) : Promise.reject(reason)) });
    await expect((await filledCluster()).backup(target)).rejects.toThrow(reason?.message ?? "the stream was cancelled");
  },
);

it("an abort ends a backup whose stream never finishes", async () => {
  const ending = new AbortController();
  const close = () => new Promise<void>(() => ending.abort());
  const backup = (await filledCluster()).backup(new WritableStream({ close }), { signal: ending.signal });
  await expect(backup).rejects.toMatchObject({ code: "ERR_ABORTED" });
});
