import type { Supervisor } from "../../actors/app/supervisor.ts";
import { FUNCTION } from "../../base/options/option-types.ts";
import { virtualClockOf } from "../../base/time/cluster-clocks.ts";
import { monotonicNow } from "../../base/time/monotonic.ts";
import type { ClusterEvent } from "../../cluster/monitoring/cluster-event.ts";
import type { TraceStep } from "../../cluster/monitoring/trace.ts";
import type { PeerId } from "../../raft/message.ts";
import { clearInterval, setInterval } from "../../timers.ts";
import { CLUSTER, checkArgument } from "./arguments.ts";
import { headingOf, type Layout, linesOf } from "./timeline-layout.ts";

/**
 * How long a line is held back. Peers report their steps once per loop iteration, so earlier steps may arrive later.
 */
const HOLD_MS = 100;
const WRITE_EVERY_MS = 20;

const LAYOUT: Layout = { timeWidth: 10, columnWidth: 24 };

interface Line {
  readonly at: number;
  readonly peer: PeerId;
  readonly text: string;
}

/**
 * Writes the events of a cluster as a timeline, with one line per event and one column per peer. Resolves when the
 * cluster stops. The timeline shows roles, terms, votes, appended, committed and applied entries, snapshots, crashes,
 * starts, and which peers each peer can reach. It omits messages, which are in the `trace` events.
 *
 * The first lines show the current state of the peers. Times are in seconds since this call, which are virtual for
 * a simulated cluster. A step is listed at the time when the peer performed it. A peer that is added gets a new column,
 * and the heading is repeated before its first line.
 *
 * @param cluster a cluster that was started with the option `trace: true`.
 * @param write called with each line, without a line break.
 */
export async function timeline(
  cluster: Pick<Supervisor, "peers" | "events">,
  write: (line: string) => void,
): Promise<void> {
  checkArgument("timeline: cluster", cluster, CLUSTER);
  checkArgument("timeline: write", write, FUNCTION);
  const now = virtualClockOf(cluster)?.now ?? monotonicNow;
  const begin = now();
  const ids = cluster.peers.map(({ id }) => id);
  let waiting: Line[] = [];

  const add = (peer: PeerId, text: string, at = now()) => waiting.push({ at, peer, text });
  const writeUntil = (until: number) => {
    // The sort is stable, so the events of one peer stay in order.
    const due = waiting.filter(({ at }) => at <= until).sort((one, other) => one.at - other.at);
    waiting = waiting.filter(({ at }) => at > until);
    for (const { at, peer, text } of due) {
      if (!ids.includes(peer)) {
        ids.push(peer);
        write(headingOf(LAYOUT, ids));
      }
      const time = (Math.max(0, at - begin) / 1_000).toFixed(3);
      for (const line of linesOf(LAYOUT, time, ids.indexOf(peer), text)) write(line);
    }
  };

  write(headingOf(LAYOUT, ids));
  const events = cluster.events({ maxUnread: Number.POSITIVE_INFINITY });
  for (const { id, role, currentTerm } of await Promise.all(cluster.peers.map((peer) => peer.status()))) {
    add(id, `${role}, term ${currentTerm}`, begin);
  }
  const writing = setInterval(() => writeUntil(now() - HOLD_MS), WRITE_EVERY_MS).unref();
  try {
    for await (const event of events) {
      if (event.type === "trace") {
        for (const step of event.steps) {
          const text = describeStep(step);
          if (text !== undefined) add(event.peer, text, step.at);
        }
      } else {
        const text = describe(event, cluster.peers);
        if (text !== undefined) add(event.peer, text);
      }
    }
  } finally {
    clearInterval(writing);
    writeUntil(Number.POSITIVE_INFINITY);
  }
}

/** Describes a step in a few words. Undefined for steps that the timeline leaves out, such as messages. */
export function describeStep(step: TraceStep): string | undefined {
  switch (step.kind) {
    case "start":
      return `starts with ${step.lastIndex === 0 ? "no log" : range(step.firstIndex, step.lastIndex)}`;
    case "role":
      return step.role === "leader" ? `LEADER, term ${step.currentTerm}` : `${step.role}, term ${step.currentTerm}`;
    case "vote":
      return `votes for ${step.votedFor}`;
    case "follow":
      return `follows ${step.leader}`;
    case "peer-died":
      return `learns ${step.peer} is down`;
    case "truncate":
      return `truncates from ${step.from}`;
    case "append":
      return `appends ${range(step.firstIndex, step.lastIndex)}`;
    case "commit":
      return `commits to ${step.commitIndex}`;
    case "apply":
      return `applies ${range(step.firstIndex, step.lastIndex)}`;
    case "propose":
    case "receive":
    case "send":
    case "snapshot":
    case "saved":
      return undefined;
    default:
      step satisfies never;
      return undefined;
  }
}

function describe(event: ClusterEvent, members: readonly { readonly id: PeerId }[]): string | undefined {
  switch (event.type) {
    case "up":
      return `** up, incarnation ${event.incarnation}`;
    case "verify":
      return `verified ${Math.round(event.fraction * 100)} %`;
    case "crash":
      return event.requested ? "** crash" : `** dies: ${event.error?.message ?? "unknown reason"}`;
    case "directory-absent":
      return "** waits for its directory";
    case "disk-full":
      return "** waits for disk space";
    case "restart":
      return `** restarts in ${event.delayMs} ms`;
    case "given-up":
      return `** marked as failed: ${event.error.message}`;
    case "wedged":
    case "down":
    case "paused":
    case "resumed":
      return `** ${event.type}`;
    case "reach":
      if (event.peers.length === 0) return "-- cut off";
      return members.every(({ id }) => id === event.peer || event.peers.includes(id))
        ? "-- reaches all"
        : `-- reaches ${event.peers.join(" ")}`;
    case "snapshot":
      return event.installed ? `installs snapshot ${event.index}` : `snapshot ${event.index}, ${event.bytes} B`;
    case "scrub":
      return `scrubbed: its ${event.check} is ${event.outcome}`;
    case "membership":
      return `** ${event.change}`;
    case "transfer":
      return `** hands over to ${event.to}`;
    case "snapshot-failed":
      return `snapshot fails: ${event.error.message}`;
    default:
      return undefined;
  }
}

/** Such as "3..7", or "3" for one entry. */
export function range(first: number, last: number): string {
  return first === last ? String(first) : `${first}..${last}`;
}
