import { once } from "node:events";
import type { Writable } from "node:stream";
import type { SupervisorOf } from "flotilla";
import type Auction from "./auction-machine.ts";
import type { Mail } from "./auction-machine.ts";

/** A supervisor, or a cluster in a test. */
type Cluster = Pick<SupervisorOf<Auction>, "watch" | "alarm" | "outbox">;

/** Closes each lot at its deadline, and mails the winners. Both go on in the background until the signal is aborted. */
export async function runAuctions(cluster: Cluster, send: (mail: Mail) => Promise<void>, signal: AbortSignal) {
  const deliver = async (mail: Mail) => {
    await send(mail); // At least once: the provider can drop duplicates by `mail.id`.
    return { sent: mail.id };
  };
  await cluster.alarm("nextDeadline", { closeDue: true }, { signal });
  await cluster.outbox("nextMail", deliver, { signal });
}

/** Writes a lot as server-sent events, now and after each change, until the stream closes. */
export async function streamLot(cluster: Cluster, lot: string, stream: Writable): Promise<void> {
  const closed = new AbortController();
  const { signal } = closed;
  stream.once("close", () => closed.abort());
  for await (const answer of cluster.watch({ lot }, { signal })) {
    const hasRoom = stream.write(`data: ${JSON.stringify(answer ?? null)}\n\n`);
    // A slow browser skips to the latest state.
    if (!hasRoom) await once(stream, "drain", { signal }).catch(() => {});
  }
}
