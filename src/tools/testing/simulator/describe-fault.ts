import { counted, formatBytes, formatDuration, formatSeconds, ordinal } from "../../../base/quantities.ts";
import type { CrashPoint, SaveKind } from "./crash-points.ts";
import type { ChangeStep, Fault, FaultAction, Mishap, PlannedFault } from "./faults.ts";
import { MAX_WAIT_MS } from "./inflict.ts";
import type { LinkNoise } from "./plan.ts";
import { isCut } from "./shapes.ts";
import type { Taken } from "./stall.ts";

// The faults of a plan in plain words, for readers who do not know the simulator's names for them.

/**
 * Describes a fault in one line: when it begins, what happens, to whom, and for how long.
 * @param leader the position of the peer that leads at that time. Default: that is not known.
 */
export function describeFault(fault: PlannedFault, leader?: number | "none"): string {
  const when = `at ${formatSeconds(fault.atMs, 3)}`;
  const planned = new Set("victims" in fault ? fault.victims : "victim" in fault ? [fault.victim] : []);
  const hitsLeader = planned.has("leader") && leader !== "none";
  const others = [...planned].filter((victim) => victim !== "leader").filter((peer) => !hitsLeader || peer !== leader);
  const names = others.sort().map(nameOf);
  if (hitsLeader) names.push(leader === undefined ? "the leader" : `the leader (${nameOf(leader)})`);
  if (planned.size > 0 && names.length === 0) return `${when}: a fault for the leader is skipped, since no peer leads`;
  return `${when}: ${whatHappens(fault, `${names.length > 1 ? "each of " : ""}${listOf(names)}`)}`;
}

/** Describes the noise on all links in one line, or in none if there is no noise. */
export function describeNoise({ loss, duplicate, hold, heldMs, ghost }: LinkNoise): string[] {
  const effects = clauses(
    loss > 0 && `${percent(loss)} are lost`,
    duplicate > 0 && `${percent(duplicate)} arrive twice`,
    hold > 0 && `${percent(hold)} are delayed by up to ${time(heldMs[1])}`,
    ghost > 0 && "some arrive again many seconds later",
  );
  return effects === "" ? [] : [`from the start: of the packets between peers, ${effects}`];
}

/** @param who the victims, as a singular subject. */
function whatHappens(fault: PlannedFault, who: string): string {
  const lasting = "forMs" in fault ? `for ${time(fault.forMs)}` : "";
  switch (fault.kind) {
    case "crash":
      return describeCrash(fault, who);
    case "pause":
      return `${who} is paused ${lasting}`;
    case "cut":
      return `${lasting}, ${describeCut(fault)}`;
    case "storm": {
      const packets = fault.of === undefined ? "all packets" : `packets with ${fault.of}`;
      const lost = fault.loss > 0 ? `, and ${percent(fault.loss)} of them are lost` : "";
      return `${lasting}, ${packets} between peers are delayed by up to ${time(fault.delayMs)}${lost}`;
    }
    case "strand":
      return describeStrand(fault, who);
    case "usurp":
      return (
        `the leader and ${nameOf(fault.rival)}, unless that is the leader, lose contact; after ${time(fault.afterMs)}, ` +
        `the other peers crash for ${time(fault.downMs)}, and the leader is cut off from all ${lasting} while clients query it`
      );
    case "clock":
      return `the monotonic clock of ${who} jumps ahead by ${time(fault.jumpMs)}`;
    case "wall":
      return `the wall clock of ${who} jumps ${fault.jumpMs < 0 ? "back" : "ahead"} by ${time(Math.abs(fault.jumpMs))}`;
    case "slow disk":
      return `${lasting}, each write to the disk of ${who} takes ${time(fault.saveMs)} longer`;
    case "full disk":
      return `the disk of ${who} is full ${lasting}`;
    case "slow machine":
      return `${lasting}, ${who} takes ${time(fault.applyMs)} to apply a command, and ${time(fault.forMs / 2)} to restore a snapshot`;
    case "stall":
      return `${who} hangs ${lasting} when it next receives ${TAKEN[fault.having]}`;
    case "ambush":
      return `${lasting}, any peer may crash while it campaigns, handles a snapshot, or truncates or compacts its log`;
    case "failing disk":
      return `the next write of ${who} fails ${fault.isDone ? "after" : "before"} it reaches the disk, and the peer is down for ${time(fault.downMs)}`;
    case "flipped bit":
      return `a bit flips for good in the table "${fault.table}" on the disk of ${who}${fault.isStarted ? ", which then restarts" : ""}${SPARED}`;
    case "lost disk":
      return `${who} crashes, and restarts after ${time(fault.downMs)} with an empty disk${SPARED}`;
    case "burst":
      return `a client sends ${counted(fault.commands, "command")} at once to every peer`;
    case "giant":
      return `a client sends one more command to every peer (with the built-in map, one of ${formatBytes(fault.bytes)})`;
    case "snapshot":
      return `${who} takes a snapshot`;
    case "change":
      return describeChange(fault, lasting);
    case "transfer":
      return clauses(
        `${asked(fault)} hand over to ${fault.isNamed ? "a random peer" : "a peer of its choice"}`,
        fault.lateMs > 0 && `for ${time(fault.lateMs)}, packets to that peer are delayed by as much`,
        fault.deafMs > 0 && `the leader receives nothing from that peer for ${time(fault.lateMs + fault.deafMs)}`,
      );
  }
}

const SPARED = ", unless a majority needs that disk";

const TAKEN: Readonly<Record<Taken, string>> = {
  mail: "anything",
  entries: "entries",
  truncation: "entries that conflict with its log",
  install: "a snapshot",
};

function describeCrash({ point, role, skip, downMs, lingerMs, newsLateMs }: Fault<"crash">, who: string): string {
  const occasion = `${skip === 0 ? "next" : ordinal(skip + 1)} time that it gets there${role ? ` as a ${role}` : ""}`;
  const when = ` ${describePoint(point)}, the ${occasion} within ${time(MAX_WAIT_MS)}`;
  const first = point.endsWith("opening") ? " now, and again" : "";
  return clauses(
    `${who} crashes${first}${point === "idle" ? "" : when}, and is down for ${time(downMs)}`,
    point === "idle" && lingerMs > 0 && `its old thread runs on without a disk for up to ${time(lingerMs)}`,
    newsLateMs > 0 && `the other peers are not told for at least ${time(newsLateMs)}`,
  );
}

const ACTIVITIES: Readonly<Record<string, string>> = {
  ...({
    "save: state": "saving its term and vote",
    "save: entries": "saving entries",
    "save: truncation": "truncating its log",
    "save: chunk": "saving a chunk of a snapshot",
    "save: snapshot": "completing a snapshot",
    "save: compaction": "compacting its log",
    "save: install": "installing the leader's snapshot",
  } satisfies Record<`save: ${SaveKind}`, string>),
  sweep: "deleting obsolete data",
  apply: "applying a command",
  reply: "replying to a client",
  opening: "opening its store",
  sending: "sending messages",
  commit: "committing a disk transaction",
  "between commits": "between two disk transactions",
  idle: "between two steps",
  mail: "after reading its inbox",
  freeze: "while beginning a snapshot",
  restore: "while restoring a snapshot",
};

/** When a process crashes, such as "before saving entries". */
export function describePoint(point: CrashPoint): string {
  return ACTIVITIES[point] ?? point.replace(/(?<= ).*/, (activity) => ACTIVITIES[activity] ?? activity);
}

function describeCut({ shape, order }: Fault<"cut">): string {
  const cuts = (from: number, to: number) => from !== to && isCut(shape, from, to, order.length);
  if (!order.some((_, from) => order.some((_, to) => cuts(from, to))))
    return "a partition cuts no link of so few peers";
  const those = (isWanted: (at: number) => boolean) =>
    listOf(
      order
        .filter((_, at) => isWanted(at))
        .sort()
        .map(nameOf),
    );
  const [first, near, far] = [
    those((at) => at === 0),
    those((at) => cuts(at, order.length - 1)),
    those((at) => cuts(0, at)),
  ];
  const line = order.map(nameOf).join("-");
  switch (shape) {
    case "halves":
    case "one":
    case "third":
      return `a partition separates ${near} from ${far}`;
    case "bridge":
      return `a partition separates ${near} from ${far}, but ${those((at) => at === order.length >>> 1)} reaches both sides`;
    case "ring":
      return `each peer reaches only the ${order.filter((_, at) => at > 0 && !cuts(0, at)).length} peers nearest to it in the ring ${line}`;
    case "chain":
      return `each peer reaches only its neighbours in the chain ${line}`;
    case "one-way":
      return `all packets from ${near} to ${far} are lost`;
    case "deaf":
      return `all packets from other peers to ${first} are lost`;
    case "mute":
      return `all packets from ${first} to other peers are lost`;
    case "star":
      return `only the links to and from ${first} work`;
  }
}

function describeStrand({ lateMs, muteAfterMs, pauseMs, crashes, forMs }: Fault<"strand">, who: string): string {
  const later = muteAfterMs ? `after ${time(muteAfterMs)}, ` : "";
  return clauses(
    `for ${time(forMs)}, clients keep sending commands, and querying ${who}`,
    lateMs > 0 && `packets to it are delayed by ${time(lateMs)}`,
    muteAfterMs !== undefined && `${later}its packets to other peers are lost for ${time(forMs)}`,
    pauseMs > 0 && `${later}it is paused for ${time(pauseMs)}`,
    crashes > 0 && `it crashes up to ${counted(crashes, "time")}`,
  );
}

const STEPS: Readonly<Record<ChangeStep, string>> = {
  add: "add a learner",
  promote: "promote a learner",
  remove: "remove a member",
  "remove leader": "remove itself",
};

function describeChange(fault: Fault<"change">, lasting: string): string {
  const mishaps: Record<Mishap, string> = {
    unsaved: `it crashes before saving the last change, and is down ${lasting}`,
    "cut off": `it is cut off from the other voters ${lasting}`,
    "power loss": `all peers crash, and are down for up to ${time(fault.forMs)}`,
    snapshots: "all peers take a snapshot",
  };
  return clauses(
    `${asked(fault)} ${fault.steps.map((step) => STEPS[step]).join(", then ")}`,
    fault.isCareless && "the requests name random peers",
    fault.mishap !== undefined && `if it accepts, ${mishaps[fault.mishap]}`,
  );
}

function asked({ tryMs }: Extract<FaultAction, { readonly tryMs: number }>): string {
  return `for up to ${time(tryMs)}, the leader is asked to`;
}

function nameOf(position: number): string {
  return `p${position + 1}`;
}

/** Such as "p1, p3 and the leader". */
function listOf(names: readonly string[]): string {
  return names.length > 1 ? `${names.slice(0, -1).join(", ")} and ${names.at(-1)}` : names.join();
}

function clauses(...parts: readonly (string | false)[]): string {
  return parts.filter((part) => part !== false).join("; ");
}

function percent(share: number): string {
  return share < 0.001 ? "less than 0.1 %" : `${Number((share * 100).toPrecision(2))} %`;
}

function time(ms: number): string {
  if (ms >= 120_000) return formatDuration(ms);
  return ms < 1_000 ? `${Number(ms.toPrecision(ms < 100 ? 2 : 3))} ms` : formatSeconds(ms, 2);
}
