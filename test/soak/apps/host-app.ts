import type { ErrorData } from "../../../src/base/errors/error-data.ts";
import type * as kv from "../../../src/kv.ts";
import type * as hosts from "../../../src/services/hosts/host.ts";
import type { EtcdOptions } from "../../../src/services/hosts/options.ts";
import type { KeyValueInput } from "../../../src/tools/testing/index.ts";
import { inSession, type Perform, plainly } from "../chaos-clients.ts";

// A process with a host, which makes the calls that its parent sends.

/** A call of one client of the parent. Clients without a session are `isPlain`. */
export interface HostCall {
  readonly id: number;
  readonly client: string;
  readonly isPlain: boolean;
  readonly input: KeyValueInput;
  readonly timeoutMs: number;
}

export type HostAnswer =
  | { readonly id: number; readonly output: unknown }
  | { readonly id: number; readonly error: Pick<ErrorData, "code" | "outcome" | "message"> };

/** What has happened to the host. With "loaded" its replica has begun anew with a state from etcd. */
export interface HostNews {
  readonly news: "crash" | "given-up" | "written" | "loaded";
  readonly message: string;
}

const [name = "", dist, etcd = ""] = process.argv.slice(2);
const isBuilt = dist === "dist";
const { Host }: typeof hosts = await import(
  isBuilt ? "../../../dist/services/hosts/host.js" : "../../../src/services/hosts/host.ts"
);
const { KvClient }: typeof kv = await import(isBuilt ? "../../../dist/kv.js" : "../../../src/kv.ts");
const host = await Host.start({ name, etcd: JSON.parse(etcd) as EtcdOptions });
const performers = new Map<string, Perform>();

process.on("message", async (message: HostCall | "stop") => {
  if (message === "stop") {
    await host.stop();
    process.disconnect?.();
    return;
  }
  const { id, client, isPlain, input, timeoutMs } = message;
  let perform = performers.get(client);
  if (perform === undefined) {
    perform = isPlain ? plainly(host, client, Math.random) : inSession(new KvClient(host));
    performers.set(client, perform);
  }
  let answer: HostAnswer;
  try {
    answer = { id, output: await perform(input, timeoutMs, {}) };
  } catch (error) {
    const { code, outcome, message: text } = error as ErrorData;
    answer = { id, error: { code, outcome, message: text } };
  }
  if (process.connected) process.send?.(answer);
});
process.send?.("up");

const tell = (news: HostNews["news"], message = "") => process.connected && process.send?.({ news, message });
for await (const event of host.events()) {
  if (event.type === "crash" || event.type === "given-up") tell(event.type, event.error?.message);
  if (event.type === "snapshot") tell(event.installed ? "loaded" : "written");
}
