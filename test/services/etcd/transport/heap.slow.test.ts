import { fork } from "node:child_process";
import { once } from "node:events";
import { expect, onTestFinished, test } from "vitest";
import { DATA, RST_STREAM } from "../../../../src/services/etcd/transport/http2/frames.ts";
import { compiled } from "../../../built/compiled.ts";
import { type Fields, frame, grpc, message, RawClient } from "./raw-client.ts";

const WATCH = "/etcdserverpb.Watch/Watch";

test("an app with a heap of 256 MB outlives clients that fill the default limits", async () => {
  const app = fork(compiled("test/services/etcd/fixtures/host-app.ts"), { execArgv: ["--max-old-space-size=256"] });
  const exited = once(app, "exit");
  onTestFinished(async () => {
    if (app.connected) app.disconnect();
    await exited;
  });
  const [host] = (await once(app, "message")) as [string];
  const manyFields: Fields = Array.from({ length: 1_200 }, (_, at) => [`n${at}`, `v${at}`]);
  const part = message(Buffer.alloc(30_000)).subarray(0, 16_000);
  const floods: [streams: number, (id: number) => Buffer[]][] = [
    [10_000, (id) => [grpc(id, WATCH)]],
    [1_500, (id) => [grpc(id, WATCH, [["note", `${id}`.padEnd(16_000, "a")]])]],
    [400, (id) => [grpc(id, WATCH, [["n", `${id}`], ...manyFields])]],
    [4_000, (id) => [grpc(id, "/etcdserverpb.KV/Put"), frame(DATA, 0, id, part)]],
  ];
  for (const [streams, make] of floods) {
    const clients: RawClient[] = [];
    // Until the total is exhausted: a new connection is refused early.
    while (!clients.at(-1)?.frames.some(({ type, id }) => type === RST_STREAM && id < streams)) {
      const client = new RawClient(Number(new URL(host).port));
      clients.push(client);
      for (let at = 0; at < streams; at++) {
        client.send(...make(1 + 2 * at));
        if (at % 100 === 99) await client.sync();
      }
      expect(client.socket.destroyed).toBe(false);
    }
    expect((await fetch(`${host}/health`)).status).toBe(200);
    for (const client of clients) client.socket.destroy();
  }
});
