import { KvClient } from "../../../cluster/kv/client.ts";
import type { KeyValueEntry, SetResult } from "../../../cluster/kv/map/key-value-types.ts";
import type { PeerId } from "../../../raft/message.ts";
import { performance } from "../../../timers.ts";
import { History } from "../../testing/history.ts";
import { LabError } from "../../testing/lab-error.ts";
import { checkLinearizable } from "../../testing/linearizability/check.ts";
import { explain } from "../../testing/linearizability/explain.ts";
import { type KeyValueInput, type KeyValueOutput, keyValueModel } from "../../testing/linearizability/key-value.ts";
import type { KvCaller, KvLab } from "./kv-lab.ts";
import type { Lab } from "./lab.ts";

/** How long a call may take: longer than any fault of the lab lasts. */
const MAX_CALL_MS = 60_000;

/** How long the check may take. The lab accepts a history that is undecided after a second. Here the scenario fails. */
const MAX_CHECK_MS = 60_000;

/** Presents flotilla's own service to the scenarios. */
export function kvLabOf(lab: Lab, isUnreliable: boolean): KvLab {
  const { cluster } = lab;
  const clients = new KvClients(lab, isUnreliable);
  return {
    ids: lab.ids,
    step: (text) => lab.step(text),
    sleep: (ms) => lab.sleep(ms),
    below: (limit) => lab.below(limit),
    happens: (probability) => lab.happens(probability),
    leader: () => lab.leader(),
    restart: (...ids) => lab.restart(...ids),
    expectShortLogs: (maxBytes) => lab.expectShortLogs(maxBytes),
    now: performance.now,
    client: (reach) => clients.make(reach),
    reconnect: ({ name }) => cluster.faults.client(name, {}),
    pace: async () => {},
    partition: (...groups) => cluster.faults.partition(...groups),
    crash: (id) => cluster.crash(id),
    check: () => clients.check(),
    async snapshotsDuring(work) {
      const ended = new AbortController();
      const sizes: number[] = [];
      const watching = (async () => {
        for await (const event of cluster.events({ signal: ended.signal })) {
          if (event.type === "snapshot") sizes.push(event.bytes);
        }
      })();
      await work();
      ended.abort();
      await watching;
      return sizes;
    },
  };
}

/** Creates clients, and records their calls in a history that is checked at the end. */
export class KvClients {
  readonly #lab: Lab;
  readonly #isUnreliable: boolean;
  readonly #history = new History<KeyValueInput, KeyValueOutput>();
  #made = 0;

  constructor(lab: Lab, isUnreliable: boolean) {
    this.#lab = lab;
    this.#isUnreliable = isUnreliable;
  }

  /** Creates a client that can reach the peers in `reach`, or all. If the scenario is unreliable, so is its network. */
  async make(reach?: readonly PeerId[]): Promise<VersionedCaller> {
    const name = `client ${++this.#made}`;
    const { faults } = this.#lab.cluster;
    if (reach !== undefined) await faults.client(name, reach);
    else if (this.#isUnreliable) await faults.client(name, { drop: 0.1, delayMs: [0, 26] });
    // With `via`, no read is answered from the cache. Otherwise one could pass although the peers have lost its value.
    const kv = new KvClient(this.#lab.cluster, { name, via: this.#lab.ids });
    return new VersionedCaller(name, kv, this.#history);
  }

  /** Checks the history. @throws LabError if it is not linearizable, or if that is not decided in time. */
  async check(): Promise<void> {
    this.#lab.step("check that the history is linearizable");
    const result = await checkLinearizable(this.#history, keyValueModel, { timeoutMs: MAX_CHECK_MS });
    if (result.verdict === "ok") return;
    if (result.verdict === "illegal") {
      throw new LabError(result.violations.map((violation) => explain(violation, keyValueModel)).join("\n"));
    }
    const keys = result.undecided.map(({ partition }) => partition).join(", ");
    throw new LabError(
      `Whether the history is linearizable was not decided within ${MAX_CHECK_MS} ms, for the keys ${keys}.`,
    );
  }
}

/** A client of flotilla's service, which also has versions. */
export class VersionedCaller implements KvCaller {
  readonly name: string;
  readonly #kv: KvClient;
  readonly #history: History<KeyValueInput, KeyValueOutput>;

  constructor(name: string, kv: KvClient, history: History<KeyValueInput, KeyValueOutput>) {
    this.name = name;
    this.#kv = kv;
    this.#history = history;
  }

  /** The string at a key; "" if the key is absent. */
  async get(key: string, timeoutMs = MAX_CALL_MS): Promise<string> {
    const read = async () => (await this.#kv.get(key, { timeoutMs }))?.value;
    const value = await this.#history.record(this.name, { op: "get", key }, read);
    return value === undefined ? "" : String(value);
  }

  /** The string at a key and its version; "" and 0 if the key is absent. */
  async entry(key: string, timeoutMs = MAX_CALL_MS): Promise<{ readonly value: string; readonly version: number }> {
    const read = () => this.#kv.get(key, { timeoutMs });
    const entry = (await this.#history.record(this.name, { op: "entry", key }, read)) as KeyValueEntry | undefined;
    return entry === undefined ? { value: "", version: 0 } : { value: String(entry.value), version: entry.version };
  }

  /** Puts a value if the key has this version; 0 stands for an absent key. */
  async set(key: string, value: string, version: number, timeoutMs = MAX_CALL_MS): Promise<SetResult> {
    const input = { op: "set", key, value, version } as const;
    const put = () => this.#kv.put(key, value, { version, timeoutMs });
    return (await this.#history.record(this.name, input, put)) as SetResult;
  }

  async put(key: string, value: string, timeoutMs = MAX_CALL_MS): Promise<void> {
    await this.#history.record(this.name, { op: "put", key, value }, () => this.#kv.put(key, value, { timeoutMs }));
  }

  async append(key: string, value: string, timeoutMs = MAX_CALL_MS): Promise<void> {
    const input = { op: "append", key, value } as const;
    await this.#history.record(this.name, input, () => this.#kv.append(key, value, { timeoutMs }));
  }
}
