import type { PeerId } from "../../../raft/message.ts";
import { literalOf } from "./literal.ts";
import { type Action, availablePeers, leaderOf, type Mark, type Observation, peersOf, type Step } from "./steps.ts";
import { TestHolds } from "./test-holds.ts";
import { addition, TestPeers } from "./test-peers.ts";

/** The timeouts of a command that must succeed, that may, and that has not succeeded on the page, in milliseconds. */
const COMMAND_MS = { must: 60_000, may: 10_000, failed: 1_000 };

/** The actions that wait for a majority, and so possibly for a later action. */
type Change = Extract<Action, { kind: "add" | "promote" | "remove" | "transfer" }>;
type Command = Extract<Action, { kind: "command" }>;

/**
 * Writes the statements of the equivalent test. What has succeeded on the page must succeed in the test, unless chance
 * decides it there.
 */
export class TestBody {
  /** Whether a statement destroys a disk. */
  destroysDisks = false;
  readonly #marks: readonly Mark[];
  readonly #lines: string[] = [];
  readonly #peers: TestPeers;
  readonly #holds: TestHolds;
  /** The steps that have begun and not ended, each with the variable of its promise if the test goes on without it. */
  readonly #running = new Map<Step, string | undefined>();
  /** The rules of links and the faults of disks that are in force, each by its target. */
  readonly #faults = { links: new Set<string>(), disks: new Set<PeerId>() };
  #promises = 0;
  #hasSession = false;

  /** @param messageMs how long the test waits for a held message. */
  constructor(marks: readonly Mark[], first: Observation, messageMs: number) {
    const write = (line: string) => this.#write(line);
    this.#marks = marks;
    this.#peers = new TestPeers(first, write);
    this.#holds = new TestHolds(this.#peers, write, messageMs);
    write("");
  }

  /** Returns all lines. Call it once. @param now the page's cluster after the last mark. */
  write(now: Observation): readonly string[] {
    for (const [at, mark] of this.#marks.entries()) {
      const later = this.#marks.slice(at + 1);
      if (mark.edge === "begin") this.#begin(mark, later, now);
      else this.#end(mark, later, now);
    }
    this.#catchUp(now);
    return this.#lines;
  }

  /** Whether a fault may keep a peer from leading, or a command from committing, in one run and not in another. */
  get #isUpToChance(): boolean {
    return this.#holds.isHolding || this.#faults.links.size + this.#faults.disks.size > 0;
  }

  /** The peers whose state a running step may be changing. */
  get #busy(): Set<PeerId> {
    return new Set([...this.#running.keys()].flatMap(({ action }) => ("peer" in action ? [action.peer] : [])));
  }

  get #isChanging(): boolean {
    return [...this.#running.keys()].some(({ action }) => isChange(action));
  }

  #catchUp(seen: Observation): void {
    this.#peers.revive(seen, this.#busy);
    if (!this.#isChanging) this.#peers.followMembers(seen);
    this.#peers.halt(seen, this.#busy);
  }

  /** A change counts on the peers that are being restarted, whereas the test's cluster would refuse it without them. */
  #finishRestarts(later: readonly Mark[], now: Observation): void {
    for (const id of availablePeers(later, now)) {
      if (this.#peers.has(id) && !this.#busy.has(id)) this.#peers.restart(id);
    }
  }

  #begin({ step, seen }: Mark, later: readonly Mark[], now: Observation): void {
    const { action, outcome } = step;
    const isWritten = action.kind === "command" || outcome === "done" || (outcome === "pending" && isChange(action));
    if (isWritten) {
      this.#catchUp(seen);
      if (isChange(action)) this.#finishRestarts(later, now);
      if (!this.#isChanging) this.#peers.followLeader(seen, this.#isUpToChance || this.#busy.size > 0);
    }
    this.#running.set(step, undefined);
    if (!isWritten) return;
    const stranger = action.kind === "partition" ? undefined : peersOf(action).find((id) => !this.#peers.has(id));
    // The step's end, unless another step begins first.
    const next = later.find((mark) => mark.edge === "begin" || mark.step === step);
    const end = next?.step === step ? next.seen : undefined;
    if (stranger !== undefined) this.#write(`// Left out: "${action.kind}" with ${stranger}, which was not a member.`);
    else if (action.kind === "command") this.#propose(step, action, end);
    else if (isChange(action)) this.#beginChange(step, action, end);
    else this.#inject(step, later);
  }

  #end({ step, seen }: Mark, later: readonly Mark[], now: Observation): void {
    const promise = this.#running.get(step);
    this.#running.delete(step);
    if (promise === undefined) return;
    this.#peers.revive(seen, this.#busy);
    if (isChange(step.action)) this.#finishRestarts(later, now);
    // The steps in between may have made the call fail in the test, so a change is repeated.
    if (step.action.kind !== "add") this.#write(`await ${promise};`);
    if (isChange(step.action)) this.#change(step, step.action, seen, promise);
  }

  #propose(step: Step, { literal }: Command, end: Observation | undefined): void {
    if (step.outcome !== "done") {
      const call = `cluster.propose(${literal}, { timeoutMs: ${COMMAND_MS.failed} })`;
      const result = step.outcome === "failed" ? "failed" : "is still waiting";
      this.#write(`await ${call}.catch(() => {}); // It ${result} on the page.`);
      return;
    }
    // A session outlasts an election that the page's cluster did not have.
    if (!this.#hasSession) this.#write("const session = cluster.session();");
    this.#hasSession = true;
    const call = (timeoutMs: number) => `session.propose(${literal}, { timeoutMs: ${timeoutMs} })`;
    if (end === undefined) {
      this.#leaveRunning(step, call(COMMAND_MS.may));
      return;
    }
    this.#peers.revive(end, this.#busy);
    this.#write(`await ${this.#isUpToChance ? `${call(COMMAND_MS.may)}.catch(() => {})` : call(COMMAND_MS.must)};`);
  }

  #beginChange(step: Step, change: Change, end: Observation | undefined): void {
    if (end === undefined) {
      this.#leaveRunning(step, this.#callOf(change));
      return;
    }
    // It may have waited for a restart.
    this.#running.delete(step);
    this.#peers.revive(end, this.#busy);
    this.#change(step, change, end, undefined);
  }

  #leaveRunning(step: Step, call: string): void {
    const promise = `pending${++this.#promises}`;
    this.#running.set(step, promise);
    this.#write(`const ${promise} = ${call}.catch(() => undefined);`);
  }

  /** Writes a change that is done on the page. @param promise the variable of an earlier attempt. */
  #change({ added }: Step, change: Change, end: Observation, promise: string | undefined): void {
    const peers = this.#peers;
    if (change.kind === "add") {
      const call = `await ${this.#callOf(change)}`;
      peers.add(added as PeerId, change.learner, promise === undefined ? call : `(await ${promise}) ?? (${call})`);
      return;
    }
    // A concurrent step may have removed it.
    if (!peers.has(change.peer)) return;
    if (change.kind === "transfer") {
      const mayFail = this.#isUpToChance || promise !== undefined || this.#isChanging;
      peers.lead(change.peer, leaderOf(end)?.currentTerm ?? 0, mayFail);
    } else {
      this.#write(`await ${this.#callOf(change)};`);
      if (change.kind === "remove") peers.forget(change.peer);
      else peers.get(change.peer).isLearner = false;
    }
  }

  #callOf(change: Change): string {
    if (change.kind === "add") return addition(change.learner);
    const method = change.kind === "transfer" ? "transferLeadership" : `${change.kind}Peer`;
    return `cluster.${method}(${this.#nameOf(change.peer)})`;
  }

  /** Writes a step that needs no majority. */
  #inject(step: Step, later: readonly Mark[]): void {
    const { action } = step;
    // A peer that is still being removed on the page may already be gone in the test.
    const mayFail = [...this.#running.keys()].some(
      ({ action: other }) => other.kind === "remove" && peersOf(action).includes(other.peer),
    );
    const inject = (call: string) => this.#write(`await cluster.faults.${call}${mayFail ? ".catch(() => {})" : ""};`);
    const { links, disks } = this.#faults;
    switch (action.kind) {
      case "link": {
        const rule = literalOf(action.blocked ? { blocked: true } : {});
        links[action.blocked ? "add" : "delete"](`${action.from} ${action.to}`);
        inject(`link(${this.#nameOf(action.from)}, ${this.#nameOf(action.to)}, ${rule})`);
        break;
      }
      case "partition": {
        const groups = action.groups.map((group) => group.filter((id) => this.#peers.has(id)));
        inject(`partition(${groups.map((group) => `[${group.map((id) => this.#nameOf(id)).join(", ")}]`).join(", ")})`);
        break;
      }
      case "all":
        links[Object.keys(action.rule).length > 0 ? "add" : "delete"]("all");
        inject(`all(${literalOf(action.rule)})`);
        break;
      case "heal":
        links.clear();
        this.#holds.onHealed();
        inject("heal()");
        break;
      case "disk":
        disks[Object.keys(action.disk).length > 0 ? "add" : "delete"](action.peer);
        this.#peers.setDisk(action.peer, action.disk.fail !== undefined);
        inject(`disk(${this.#nameOf(action.peer)}, ${literalOf(action.disk)})`);
        break;
      case "hold":
        if (action.action !== "start") this.#holds.end(action.action);
        else this.#holds.start(action.match, decisionsOn(step, later));
        break;
      case "decision":
        this.#holds.decide(action);
        break;
      case "unknown-command":
        this.#write("// Left out: sendCommand has called an object, or has proposed nothing in the page's thread.");
        break;
      case "destroy":
        this.#destroy(action.peer);
        break;
      case "crash":
      case "stop":
      case "start":
      case "pause":
      case "resume":
        // A pause waits for a peer that is restarting.
        if (action.kind === "pause" && !mayFail) this.#peers.restart(action.peer);
        this.#peers.control(action.peer, action.kind, "", mayFail);
    }
  }

  #destroy(id: PeerId): void {
    this.destroysDisks = true;
    this.#peers.control(id, "stop");
    this.#write(`await rm(join(cluster.directory, ${this.#nameOf(id)}.id), { recursive: true, force: true });`);
    this.#write(`await assert.rejects(${this.#nameOf(id)}.start()); // Its store is lost.`);
  }

  #nameOf(id: PeerId): string {
    return this.#peers.get(id).name;
  }

  #write(line: string): void {
    this.#lines.push(line);
  }
}

function isChange(action: Action): action is Change {
  return ["add", "promote", "remove", "transfer"].includes(action.kind);
}

function decisionsOn(hold: Step, later: readonly Mark[]) {
  return later.flatMap(({ step: { action } }) => (action.kind === "decision" && action.hold === hold ? [action] : []));
}
