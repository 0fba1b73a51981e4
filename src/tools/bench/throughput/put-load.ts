import type { Supervisor } from "../../../actors/app/supervisor.ts";
import { KvClient } from "../../../cluster/kv/client.ts";
import type { Durability } from "../../../storage/store.ts";
import type { RunContext } from "../harness/bench.ts";
import type { MakeCall } from "../harness/clients.ts";
import type { Conditions } from "../harness/conditions.ts";
import type { Sample } from "../harness/figures.ts";
import { keyOf, puts, roomFor } from "../harness/key-value.ts";
import { type Load, runLoad, sampleOf } from "../harness/load.ts";
import type { LoopTimes } from "../harness/loops.ts";

/** How commands are sent: with the supervisor's `propose`, in a session, or through the key-value client. */
export const WAYS = ["supervisor", "session", "kv"] as const;
export type Way = (typeof WAYS)[number];

/** Puts in a closed loop. This is plain data, so that it can be sent to a thread. */
export interface PutLoad extends Conditions {
  readonly peers: number;
  readonly bytes: number;
  readonly outstanding: number;
  readonly durability: Durability;
  /** Default: the supervisor. */
  readonly by?: Way;
}

/** Runs the puts on a new cluster. */
export async function runPuts(context: RunContext, putLoad: PutLoad, times: LoopTimes): Promise<Sample> {
  const { peers, outstanding, durability } = putLoad;
  const load: Load = {
    cluster: { peers, durability, ...roomFor(putLoad) },
    conditions: putLoad,
    prepare: ({ supervisor }) => callOf(supervisor, putLoad),
    counter: (cluster) => cluster.writes(),
  };
  const run = await runLoad(context, load, { ...times, outstanding });
  return sampleOf(run, { [durability === "disk" ? "fsyncs/s" : "transactions/s"]: run.counted / run.span.seconds });
}

/** All clients share one session or key-value client, as in an app. */
function callOf(supervisor: Supervisor, { by, bytes }: PutLoad): MakeCall {
  if (by !== "kv") return puts(by === "session" ? supervisor.session() : supervisor, bytes);
  const [kv, value] = [new KvClient(supervisor), "x".repeat(bytes)];
  return (count) => kv.put(keyOf(count), value);
}
