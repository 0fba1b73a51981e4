import { messageOf } from "../../../base/errors/thrown.ts";
import { NODE_CLOCK } from "../../../base/time/clock.ts";
import { type Began, labHelpers } from "../../testing/lab-helpers.ts";
import { ClusterWatch } from "../../testing/watch.ts";
import type { RaftCluster } from "../scenarios/lab.ts";
import { Failure } from "./failure.ts";
import { Network } from "./network.ts";
import { seconds } from "./rows.ts";
import type { Sandbox } from "./sandbox.ts";
import { AGREEMENT, diagnose, ELECTION, NO_WAITING } from "./stall.ts";

const HEARTBEATS = "§5.1, §5.2: a leader keeps sending heartbeats, and steps down when a message shows a later term";
const TERMS = "§5.1, §5.2: a server adopts any later term that it sees, and heartbeats prevent new elections";

/** How often the lab's tester looks for a leader. */
const LOOKS = 10;

/** Starts the peers of a sandbox, and presents them as the cluster that the lab's scenarios test. */
export function startLabCluster(sandbox: Sandbox): RaftCluster {
  const network = new Network(sandbox);
  // Nothing wakes this watch, so the helpers poll, as the lab's do.
  const watch = new ClusterWatch(false, false, {
    clock: { ...NODE_CLOCK, now: () => sandbox.now, after: (ms, task) => sandbox.after(ms, task) },
  });
  const peers = Array.from({ length: sandbox.peers }, (_, peer) => handleOf(sandbox, peer));
  const peer = (id: string) => {
    const found = peers.find((one) => one.id === id);
    if (found === undefined) throw new RangeError(`There is no ${id}.`);
    return found;
  };

  // The sandbox has checked the order of applies, so the watch only needs what each peer reaches for the first time.
  const reached = peers.map(() => 0);
  sandbox.onEvent = (event) => {
    if (event.kind !== "apply") return;
    const { peer } = event;
    for (const command of sandbox.appliedBy(peer).slice(reached[peer])) {
      const index = (reached[peer] ?? 0) + 1;
      reached[peer] = index;
      watch.log.take(`peer ${peer}`, 1, [{ index, term: 0, kind: "command", command }]);
    }
  };

  const connected = new Set(peers.map(({ id }) => id));
  const link = (isIsolated: boolean) => async (id: string) => {
    const { number } = peer(id);
    if (network.isolated.has(number) === isIsolated) return;
    network.isolated[isIsolated ? "add" : "delete"](number);
    connected[isIsolated ? "delete" : "add"](id);
    sandbox.note(isIsolated ? "is cut off" : "is connected", number);
  };
  const helpers = labHelpers(
    {
      peers,
      peer,
      isStrict: true,
      faults: { isolate: link(true), connect: link(false) },
      counters: async () => ({
        rpcs: network.rpcs,
        bytes: network.bytes,
        byPeer: Object.fromEntries(peers.map(({ id, number }) => [id, { received: network.received[number] ?? 0 }])),
      }),
    },
    watch,
    connected,
  );

  /** The scenario has waited before the first look. */
  async function checkOneLeader() {
    for (let looks = 1; ; looks++) {
      const leaders = [...helpers.connected].map(peer).filter(({ number }) => sandbox.stateOf(number).isLeader);
      const [latest] = leaders.sort(
        (one, other) => sandbox.stateOf(other.number).term - sandbox.stateOf(one.number).term,
      );
      if (latest !== undefined) return latest;
      if (looks === LOOKS) throw new Error(`No leader in five seconds among ${[...helpers.connected].join(", ")}.`);
      await sandbox.sleep(450 + Math.floor(100 * sandbox.random()));
    }
  }

  function diagnoseSince(since: number) {
    const states = peers.map(({ id, number }) => ({
      isConnected: helpers.connected.has(id),
      applied: sandbox.appliedBy(number).length,
    }));
    return diagnose({ events: sandbox.events, since, now: sandbox.now, peers: states });
  }

  // A leader that retries at once turns a follower's refusal into a loop. The lack of a leader explains no loop.
  sandbox.explainLoop = (failure) => {
    const { rule, lines } = diagnoseSince(sandbox.now - 1_000);
    if (rule === undefined || rule === ELECTION || rule === NO_WAITING) return failure;
    return new Failure([failure.message, ...lines].join("\n"), { ...failure, rule });
  };

  sandbox.explainLate = (failure) => {
    const { rule = AGREEMENT, lines } = diagnoseSince(0);
    return new Failure([failure.message, ...lines].join("\n"), { rule });
  };

  /** The monitor has checked the votes of every leader. So a surplus leader has missed a later term. */
  async function checkNoLeader() {
    const old = [...helpers.connected].map(peer).find(({ number }) => sandbox.stateOf(number).isLeader)?.number;
    if (old === undefined) return;
    const { term } = sandbox.stateOf(old);
    const latest = Math.max(...peers.map(({ number }) => sandbox.stateOf(number).term));
    const sentAt = sandbox.events.findLast((event) => event.kind === "request" && event.from === old)?.at ?? 0;
    const later = latest > term ? `, and has not adopted term ${latest}` : "";
    const did = `still leads term ${term} without a majority${later}. Its last request was at ${seconds(sentAt)}`;
    const { lines } = diagnoseSince(sentAt);
    throw new Failure([`Peer ${old} ${did}.`, ...lines].join("\n"), { rule: HEARTBEATS, peer: old });
  }

  /** Adds a diagnosis to the failures of a helper that waits. The rule of a finding replaces the general one. */
  function waiting<Args extends unknown[], Result>(general: string, helper: (...args: Args) => Promise<Result>) {
    return (...args: Args) => {
      const since = sandbox.now;
      return helper(...args).catch((error: unknown) => {
        const { rule = general, lines } = diagnoseSince(since);
        throw new Failure([messageOf(error), ...lines].join("\n"), { rule });
      });
    };
  }

  for (const { number } of peers) sandbox.start(number);
  return {
    ...helpers,
    peers,
    peer,
    faults: { labrpc: async (profile) => void Object.assign(network, { profile }) },
    checkOneLeader: waiting(ELECTION, checkOneLeader),
    checkNoLeader,
    checkTerms: checking(TERMS, helpers.checkTerms),
    one: waiting(AGREEMENT, helpers.one),
    wait: waiting(AGREEMENT, helpers.wait),
  };
}

function handleOf(sandbox: Sandbox, number: number) {
  const id = `peer ${number}`;
  return {
    id,
    number,
    start: async () => sandbox.start(number),
    crash: async () => sandbox.crash(number),
    query: async () => sandbox.appliedBy(number).map((command, at) => [at + 1, command]),
    async propose(command: unknown, { onAppended }: { onAppended(began: Began): void }) {
      const began = sandbox.propose(number, command);
      if (began !== undefined) onAppended(began);
    },
    async status() {
      const { term, isLeader } = sandbox.stateOf(number);
      return {
        id,
        state: sandbox.incarnationOf(number) === undefined ? "down" : "up",
        role: isLeader ? "leader" : "follower",
        currentTerm: term,
        logBytes: sandbox.savedBy(number)?.state.length ?? 0,
      } as const;
    },
  };
}

/** Names the rule in the failures of a helper. */
function checking<Args extends unknown[], Result>(rule: string, helper: (...args: Args) => Promise<Result>) {
  return (...args: Args) =>
    helper(...args).catch((error: unknown) => {
      throw new Failure(messageOf(error), { rule });
    });
}
