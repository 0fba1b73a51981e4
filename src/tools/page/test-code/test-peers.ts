import { invariant } from "../../../base/errors/errors.ts";
import { membersOf } from "../../../raft/configurations.ts";
import type { PeerId } from "../../../raft/message.ts";
import { hasMajority, leaderOf, type Observation } from "./steps.ts";

/** How long the test tries to transfer the leadership while faults may prevent that, in milliseconds. */
const TRANSFER_MS = 5_000;

/** A peer of the test's cluster, after the lines that were written so far. */
interface TestPeer {
  /** The variable that holds it. */
  name: string;
  state: "up" | "paused" | "down";
  isLearner: boolean;
  hasFailingDisk: boolean;
  /** Whether a disk that works again may have crashed it. That depends on whether it had to write. */
  mayBeDown: boolean;
}

/**
 * The peers of the test's cluster, by the ids of their counterparts on the page. Another peer wins the test's first
 * election, so the test names them by their roles. Its cluster restarts and repairs nothing by itself, so what the
 * page's cluster has done between two steps is written out.
 */
export class TestPeers {
  readonly #peers = new Map<PeerId, TestPeer>();
  readonly #write: (line: string) => void;
  readonly #counts = new Map<string, number>();
  /** The page's leader whose counterpart was last made the test's leader. */
  #leader: { readonly id: PeerId; readonly term: number } | undefined;

  /** Writes the declarations of the voters. */
  constructor(first: Observation, write: (line: string) => void) {
    this.#write = write;
    const { voters } = first.configuration;
    const found = leaderOf(first);
    const leader = found !== undefined && voters.includes(found.id) ? found : undefined;
    if (leader !== undefined) {
      this.#leader = { id: leader.id, term: leader.currentTerm };
      write(`const ${this.#declare(leader.id, "leader", false)} = await cluster.leader(); // ${leader.id} on the page`);
    }
    const ids = voters.filter((id) => id !== leader?.id);
    const names = ids.map((id) => this.#declare(id, leader === undefined ? "peer" : "follower", false));
    const peers = leader === undefined ? "cluster.peers" : "cluster.peers.filter((peer) => peer !== leader)";
    if (ids.length > 0) write(`const [${names.join(", ")}] = ${peers}; // ${ids.join(", ")}`);
    write(`assert.ok(${names.join(" && ") || "leader"});`);
  }

  has(id: PeerId): boolean {
    return this.#peers.has(id);
  }

  get(id: PeerId): TestPeer {
    const peer = this.#peers.get(id);
    invariant(peer !== undefined, () => `the test has no counterpart of ${id}`);
    return peer;
  }

  /** Declares a variable for the peer that `call` adds. */
  add(id: PeerId, isLearner: boolean, call: string): void {
    this.#write(`const ${this.#declare(id, "added", isLearner)} = ${call}; // ${id} on the page`);
  }

  forget(id: PeerId): void {
    this.#peers.delete(id);
  }

  /** Starts and resumes the peers that run on the page. @param busy the peers to leave alone. */
  revive(seen: Observation, busy: ReadonlySet<PeerId>): void {
    for (const { id, state } of seen.peers) {
      if (!this.has(id) || busy.has(id) || (state !== "up" && state !== "paused")) continue;
      this.restart(id);
      const peer = this.get(id);
      if (peer.state === "paused" && state === "up") this.control(id, "resume", "It was resumed on the page.");
    }
  }

  /** Starts a peer that has been restarted on the page, unless it runs in the test. */
  restart(id: PeerId): void {
    const { state, mayBeDown } = this.get(id);
    if (state === "down") this.control(id, "start", "It had restarted on the page.");
    else if (mayBeDown) this.control(id, "start", "Its disk may have crashed it.");
  }

  /** Crashes and pauses the peers that do not run on the page. @param busy the peers to leave alone. */
  halt(seen: Observation, busy: ReadonlySet<PeerId>): void {
    for (const { id, state } of seen.peers) {
      if (!this.has(id) || busy.has(id) || state === "up") continue;
      const peer = this.get(id);
      if (state === "paused" && peer.state === "up") this.control(id, "pause", "It was paused on the page.");
      if (state !== "paused" && peer.state !== "down") this.control(id, "crash", "It had gone down on the page.");
    }
  }

  /** Writes a call of a peer's method. @param mayFail whether the test goes on if it rejects. */
  control(id: PeerId, method: "crash" | "stop" | "start" | "pause" | "resume", comment = "", mayFail = false): void {
    const peer = this.get(id);
    const needsDisk = peer.hasFailingDisk && (method === "start" || method === "pause");
    const call = `await ${peer.name}.${method}()${mayFail || needsDisk ? ".catch(() => {})" : ""};`;
    this.#write(comment === "" ? call : `${call} // ${comment}`);
    if (method === "start") peer.mayBeDown = false;
    if (method === "crash" || method === "stop") peer.state = "down";
    else if (method === "pause") peer.state = "paused";
    else if (method === "resume" ? peer.state === "paused" : peer.state !== "paused") peer.state = "up";
  }

  /** Notes a peer's new disk fault. */
  setDisk(id: PeerId, isFailing: boolean): void {
    const peer = this.get(id);
    peer.mayBeDown ||= peer.hasFailingDisk && !isFailing;
    peer.hasFailingDisk = isFailing;
  }

  /** Repeats the changes of the members that no step has made, such as a repair. That waits until a majority is up. */
  followMembers(seen: Observation): void {
    if (leaderOf(seen) === undefined || !hasMajority(seen)) return;
    const { configuration } = seen;
    const members = membersOf(configuration);
    for (const id of members) {
      const isLearner = !configuration.voters.includes(id);
      if (!this.has(id)) this.add(id, isLearner, `await ${addition(isLearner)}`);
      const peer = this.get(id);
      if (isLearner || !peer.isLearner || peer.state !== "up") continue;
      this.#write(`await cluster.promotePeer(${peer.name}); // It was promoted on the page.`);
      peer.isLearner = false;
    }
    for (const [id, { name }] of this.#peers) {
      if (members.includes(id)) continue;
      this.#write(`await cluster.removePeer(${name}); // It was replaced or removed on the page.`);
      this.forget(id);
    }
  }

  /** If the page's cluster has had an election, lets the same peer lead in the test. */
  followLeader(seen: Observation, mayFail: boolean): void {
    const leader = leaderOf(seen);
    if (leader === undefined || leader.currentTerm <= (this.#leader?.term ?? 0)) return;
    if (!this.has(leader.id) || this.get(leader.id).isLearner) return;
    this.#write(`// ${leader.id} had won an election on the page.`);
    this.lead(leader.id, leader.currentTerm, mayFail || !hasMajority(seen));
  }

  /** Transfers the leadership to a peer, which gets the name of a leader. @param term its term on the page. */
  lead(id: PeerId, term: number, mayFail: boolean): void {
    const peer = this.get(id);
    const { name } = peer;
    if (id !== this.#leader?.id) peer.name = this.#newName("leader");
    this.#leader = { id, term };
    const declaration = peer.name === name ? "" : `const ${peer.name} = `;
    if (!mayFail) {
      this.#write(`${declaration}await cluster.transferLeadership(${name});`);
      return;
    }
    if (declaration !== "") this.#write(`${declaration}${name};`);
    this.#write(`await cluster.transferLeadership(${peer.name}, { timeoutMs: ${TRANSFER_MS} }).catch(() => {});`);
  }

  #declare(id: PeerId, role: string, isLearner: boolean): string {
    const name = this.#newName(role);
    this.#peers.set(id, { name, state: "up", isLearner, hasFailingDisk: false, mayBeDown: false });
    return name;
  }

  #newName(role: string): string {
    const count = (this.#counts.get(role) ?? 0) + 1;
    this.#counts.set(role, count);
    return role === "leader" && count === 1 ? role : `${role}${count}`;
  }
}

/** The call that adds a peer. */
export function addition(isLearner: boolean): string {
  return `cluster.addPeer(${isLearner ? "{ learner: true }" : ""})`;
}
