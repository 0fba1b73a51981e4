import { seededRandom } from "../../../src/base/random.ts";
import { KeyValueMap } from "../../../src/cluster/kv/map/key-value.ts";
import type { KeyValueEntry } from "../../../src/cluster/kv/map/key-value-types.ts";
import type { Operation } from "../../../src/tools/testing/history.ts";
import type { KeyValueInput } from "../../../src/tools/testing/linearizability/key-value.ts";

/** The calls of clients to a linearizable map. */
export interface Workload {
  readonly operations: number;
  readonly keys: number;
  readonly clients: number;
  /** The fraction of calls that get no response, 0 to 1. Half of them take effect, some much later. */
  readonly unknown: number;
  /** Whether some of the puts name the version that they replace, and some of the reads return the version. */
  readonly versions?: boolean;
  readonly seed: number;
}

const MS = 1e6;
/** The operations to draw from. An operation that is listed more often is drawn more often. */
const KINDS: readonly KeyValueInput["op"][] = [
  ...Array<"get">(10).fill("get"),
  ...Array<"put">(4).fill("put"),
  ...Array<"append">(3).fill("append"),
  ...Array<"cas">(2).fill("cas"),
  "delete",
];

/** The same with versions: `set` and `entry` use them. */
const VERSIONED: readonly KeyValueInput["op"][] = [
  ...KINDS,
  ...KINDS,
  ...Array<"set">(12).fill("set"),
  "entry",
  "entry",
];

/** A call, and when it takes effect: never, if `effect` is infinite. Times are in nanoseconds. */
type Call = { client: number; call: number; effect: number; end: number; isUnknown: boolean };

/**
 * Generates a history. Each client makes sequential calls, with a short pause after each response. A call lasts 0.5 to
 * 5 ms, and one in a hundred up to 100 ms. It takes effect at a random moment in that time.
 */
export function generateHistory(workload: Workload): Operation<KeyValueInput, unknown>[] {
  const random = seededRandom(workload.seed);
  const below = (limit: number) => Math.floor(random() * limit);
  const calls: Call[] = [];
  for (let client = 1; client <= workload.clients; client++) {
    let time = below(5 * MS);
    const count = Math.floor((workload.operations + client - 1) / workload.clients);
    for (let done = 0; done < count; done++) {
      const end = time + (random() < 0.01 ? below(100 * MS) : 0.5 * MS + below(4.5 * MS));
      const isUnknown = random() < workload.unknown;
      let effect = time + below(end - time);
      if (isUnknown && random() < 0.75) effect = random() < 2 / 3 ? Number.POSITIVE_INFINITY : time + below(1_000 * MS);
      calls.push({ client, call: time, effect, end, isUnknown });
      time = end + below(MS);
    }
  }

  const map = new KeyValueMap();
  const versionOf = (key: string) => (map.query({ op: "entry", key }) as KeyValueEntry | undefined)?.version ?? 0;
  let values = 0;
  const kinds = workload.versions ? VERSIONED : KINDS;
  const commandOn = (key: string): KeyValueInput => {
    const op = kinds[below(kinds.length)] ?? "get";
    if (op === "get" || op === "entry" || op === "delete") return { op, key };
    const value = `${(values++).toString(36)}.`;
    if (op === "set") return { op, key, value, version: Math.max(0, versionOf(key) - (random() < 0.7 ? 0 : 1)) };
    if (op === "increment" || op === "expire") throw new Error(`${op} is not drawn`);
    if (op !== "cas") return { op, key, value };
    const expected = random() < 0.7 ? map.query({ op: "get", key }) : `${below(values).toString(36)}.`;
    return { op, key, expected, value };
  };
  calls.sort((one, other) => one.effect - other.effect);
  const operations = calls.map(({ client, call, effect, end, isUnknown }): Operation<KeyValueInput, unknown> => {
    const input = commandOn(`key-${below(workload.keys)}`);
    const isRead = input.op === "get" || input.op === "entry";
    const perform = () => (input.op === "entry" ? map.query(input) : map.apply(input));
    const output = effect === Number.POSITIVE_INFINITY ? undefined : perform();
    if (isUnknown) return { client, input, call, outcome: "unknown" };
    return { client, input, output: isRead ? (output ?? null) : output, call, return: end, outcome: "ok" };
  });
  return operations.sort((one, other) => one.call - other.call);
}
