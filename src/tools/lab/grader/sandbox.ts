import { messageOf } from "../../../base/errors/thrown.ts";
import { isObject } from "../../../base/is-object.ts";
import { hashSeed, type Random, seededRandom } from "../../../base/random.ts";
import { nextIteration } from "../../../timers.ts";
import { inspectShort } from "../../testing/inspect-short.ts";
import type {
  ApplyMessage,
  Environment,
  RpcArgs,
  RpcMethod,
  RpcReplies,
  Solution,
  SolutionClass,
} from "../../testing/lab-solution.ts";
import { EventQueue } from "../../testing/simulator/event-queue.ts";
import type { Happening, LabEvent, Reply, Request, Role } from "./events.ts";
import { endlessLoop, Failure, type Owner, raftOf, type SolutionFile } from "./failure.ts";
import { Monitor } from "./monitor.ts";
import { RealWork } from "./real-work.ts";
import { Service, type SnapshotIndex, snapshotOf } from "./service.ts";
import { copyOf, misfit, REQUESTS, SHAPES, type Shape } from "./shapes.ts";
import { currentLines, withLines } from "./solution-lines.ts";
import { type Host, hosts, installVirtualGlobals } from "./virtual-globals.ts";

/** The lab's limit for a test. */
const MAX_MS = 120_000;
/** The most requests and timers of a peer in a virtual second. A busy leader needs a few thousand. */
const MAX_PER_SECOND = 15_000;
/** The same for a server or a clerk of lab 4. Each of many waiting handlers may poll. */
const MAX_PER_SECOND_OF_SERVICE = 200_000;
/** Bounds the memory of a run. The longest tests have a tenth of this. */
const MAX_EVENTS = 2_000_000;

/** The time that a peer sees, in milliseconds. */
export interface PeerTime {
  readonly now: number;
  /** @returns a function that cancels the task. */
  after(ms: number, task: () => void): () => void;
}

/** A script, one of the lab's tests, or a run of a search. */
export interface Test {
  readonly name: string;
  readonly title: string;
  readonly part: "3A" | "3B" | "3C" | "3D" | "4A" | "4B";
  readonly peers: number;
  /** With 10, the services take snapshots at the indexes 9, 19 and so on. Default: they take none. */
  readonly snapshotEvery?: number | undefined;
  /** Whether a {@link Monitor} watches the run, for which all peers must be the solution's. Default: false. */
  readonly isMonitored?: boolean;
  /** The limit of virtual time. Default: the lab's 120 seconds. */
  readonly maxMs?: number | undefined;
  /** No peer runs at first. @throws Failure */
  run(sandbox: Sandbox): Promise<void>;
}

interface State {
  readonly term: number;
  readonly isLeader: boolean;
  readonly role: Role;
}

/** Code of the solution with its own timers, random numbers and console. They have no effect once it is not alive. */
export interface Actor extends Host {
  isAlive: boolean;
  /** Counts a request or a timer. Too many are an endless loop. */
  spend(): void;
}

/** A peer from a start to the next crash. */
interface Incarnation extends Actor {
  readonly service: Service;
  solution?: Solution;
  state?: State;
  /** The term in which it has asked for votes, until it accepts that term's leader. */
  candidacy?: number | undefined;
}

/**
 * Runs one test on a solution, in virtual time. The seed decides everything. It checks what holds in every test: the
 * shapes of values, the order of applies and State Machine Safety. The first failure ends the run,
 * and none of the test's promises settles after it.
 */
export class Sandbox {
  readonly events: LabEvent[] = [];
  readonly peers: number;
  /** How many runs of this test and seed came before. Each has other random numbers. */
  readonly attempt: number;
  /** Why the run has no verdict, if it has none. */
  spoiltBy: string | undefined;
  /** How many timers have fired, including the tester's. It measures the cost of a run on any machine. */
  steps = 0;
  /** For the test's own choices. */
  readonly random: Random;
  /** Carries a peer's request. Resolves with the reply, or with undefined for a loss. By default all are lost. */
  transport: (request: Request) => Promise<Reply | undefined> = () => this.sleep(100).then(() => undefined);
  /** The time of a peer that starts. By default it is the sandbox's. */
  timeOf: (peer: number) => PeerTime = () => this;
  /** Called with each event that has passed the checks. It may throw a Failure. */
  onEvent: (event: LabEvent) => void = () => {};
  /** Called before the solution's code runs. `what` is such as "start()". It may throw a Failure. */
  onEnter: (owner: Owner, what: string) => void = () => {};
  /** Called with what a peer applies, once that has passed the checks. */
  onApply: (peer: number, message: ApplyMessage) => void = () => {};
  /** Set if the snapshots are those of a student's service. */
  snapshotIndex: SnapshotIndex | undefined;
  /** Called when all promises have run that could. */
  onStep: () => void = () => {};
  /** Called when a peer has begun too many requests and timers. It may add a diagnosis to the failure. */
  explainLoop: (failure: Failure) => Failure = (failure) => failure;
  /** Called when the test has reached its limit of virtual time. It may add a diagnosis to the failure. */
  explainLate: (failure: Failure) => Failure = (failure) => failure;
  readonly #test: Test;
  readonly #seed: number;
  readonly #queue: EventQueue;
  readonly #running = new Map<number, Incarnation>();
  readonly #disks = new Map<number, { state: Uint8Array; snapshot: Uint8Array | undefined }>();
  readonly #agreed: { peer: number; command: unknown }[] = [];
  #monitor: Monitor | undefined;
  /** The peers whose code has run in this step. */
  readonly #entered = new Set<number>();
  readonly #delivered = new WeakSet<Request>();
  readonly #realWork = new RealWork(this);
  #class: SolutionClass | undefined;
  #loadAgain: (() => Promise<SolutionClass>) | undefined;
  /** Virtual time stands still until this settles. */
  #loading: Promise<unknown> | undefined;
  /** The hosts of the code at the top of the solution's modules. */
  readonly #modules = new Map<SolutionFile, Actor>();
  /** The server or clerk whose code was entered last, unless a peer's was entered since. */
  #lastOfService: Owner | undefined;
  #incarnations = 0;
  #calls = 0;
  #failure: Failure | undefined;
  #isOver = false;

  constructor(test: Test, seed: number, attempt = 0) {
    installVirtualGlobals();
    this.#test = test;
    this.#seed = attempt === 0 ? hashSeed(seed, test.name) : hashSeed(seed, test.name, attempt);
    this.attempt = attempt;
    this.peers = test.peers;
    this.#monitor = test.isMonitored ? new Monitor(test.peers) : undefined;
    this.random = seededRandom(this.#seed);
    // Timers that are due at the same time fire in the order in which they were set.
    let order = 0;
    this.#queue = new EventQueue(() => order++);
  }

  /** Virtual milliseconds since the start. */
  get now(): number {
    return this.#queue.now;
  }

  /** Lets a {@link Monitor} watch the run, as `Test.isMonitored` does. No peer may have started. */
  monitor(): void {
    this.#monitor = new Monitor(this.peers);
  }

  /** See `Monitor.unchecked`. */
  get unchecked(): string | undefined {
    return this.#monitor?.unchecked;
  }

  /** Whether the run has ended, or has failed. */
  get isOver(): boolean {
    return this.#isOver;
  }

  /**
   * Evaluates the solution's modules, whose own timers and random numbers are virtual too.
   * @param actor has the modules to itself, so their timers end with it. By default they end at the file's next load.
   */
  load<Loaded>(load: () => Loaded, file: SolutionFile = "raft", actor?: Actor): Loaded {
    if (actor !== undefined) return hosts.run(Object.create(actor, { realWork: { value: undefined } }), load);
    const previous = this.#modules.get(file);
    if (previous !== undefined) previous.isAlive = false;
    const self = Object.assign(this.spawn({ ...raftOf(undefined), file }), { realWork: undefined });
    this.#modules.set(file, self);
    return hosts.run(self, load);
  }

  /** Evaluates the solution afresh for the peers that start from now on, as a new process would. It takes no virtual time. */
  async reload(): Promise<void> {
    if (this.#loadAgain !== undefined) this.#class = await this.whileTimeStands(this.#loadAgain);
  }

  /** Runs a load while virtual time stands still. Loads run one at a time, so that they end in the same order in every run. */
  whileTimeStands<Loaded>(load: () => Promise<Loaded>): Promise<Loaded> {
    const result = this.#loading?.then(load) ?? load();
    const end = () => {
      if (this.#loading === loading) this.#loading = undefined;
    };
    const loading = result.then(end, end);
    this.#loading = loading;
    return result;
  }

  /**
   * Runs the test.
   * @param loadAgain serves `reload`. By default the class stays.
   * @returns why it failed, or undefined if it did not.
   */
  async run(Class: SolutionClass, loadAgain?: () => Promise<SolutionClass>): Promise<Failure | undefined> {
    this.#class = Class;
    this.#loadAgain = loadAgain;
    const { maxMs = MAX_MS } = this.#test;
    const onThrown = (thrown: unknown) => {
      const self = hosts.getStore() as Actor | undefined;
      if (self?.isAlive !== false) this.threw(self?.realWork === undefined ? this.#lastOwner() : self.owner, thrown);
    };
    process.on("unhandledRejection", onThrown).on("uncaughtException", onThrown);
    let isDone = false;
    this.#test.run(this).then(
      () => (isDone = true),
      (error: unknown) => this.fail(error instanceof Failure ? error : new Failure(messageOf(error))),
    );
    for (;;) {
      // All promises that can run do so before the next event.
      await nextIteration();
      while (this.#loading !== undefined) await this.#loading.then(() => nextIteration());
      this.onStep();
      for (const peer of this.#entered) this.stateOf(peer);
      this.#entered.clear();
      if (isDone || this.#isOver) break;
      this.steps++;
      if (this.#queue.step(maxMs)) continue;
      this.fail(this.explainLate(new Failure(`The test did not finish in ${maxMs / 1_000} seconds.`)));
    }
    this.#isOver = true;
    await nextIteration();
    process.off("unhandledRejection", onThrown).off("uncaughtException", onThrown);
    return this.#failure;
  }

  /** Ends the run. Only the first failure counts. @returns that one. */
  fail(failure: Failure): Failure {
    if (!this.#isOver) this.#failure = this.#realWork.annotate(failure);
    this.#isOver = true;
    return this.#failure ?? failure;
  }

  /** Leaves the run without a verdict, since a legal move has spoilt its situation. The test should then return. */
  spoil(reason: string): void {
    this.spoiltBy = reason;
    this.note(`no verdict: ${reason}`);
  }

  /** Runs a task of the tester after a delay. @returns a function that cancels it. */
  after(ms: number, task: () => void): () => void {
    return this.#queue.after(ms, task);
  }

  sleep(ms: number): Promise<void> {
    return new Promise((resolve) => this.after(ms, resolve));
  }

  /** Records a step of the test. */
  note(text: string, peer?: number): void {
    this.record({ kind: "note", text, ...(peer !== undefined && { peer }) });
  }

  /** Starts a peer with what it has saved, after a crash if it is running. Its service begins at the saved snapshot. */
  start(peer: number): void {
    this.crash(peer);
    this.note("starts", peer);
    const service = new Service(peer, this.#agreed, this.snapshotIndex);
    const self: Incarnation = Object.assign(this.spawn(raftOf(peer), this.timeOf(peer)), { service });
    this.#running.set(peer, self);
    const saved = this.#disks.get(peer);
    this.enter(self, "its constructor", () => {
      if (saved !== undefined) self.service.restart(saved.snapshot);
      if (this.#class !== undefined) self.solution = new this.#class(this.#environment(peer, self));
    });
  }

  /** From now on the peer's timers, calls, saves and applies have no effect. */
  crash(peer: number): void {
    const self = this.#running.get(peer);
    if (self === undefined) return;
    this.note("crashes", peer);
    self.isAlive = false;
    this.#running.delete(peer);
  }

  /** An object that stands for the peer until it crashes. Undefined if it is down. */
  incarnationOf(peer: number): object | undefined {
    return this.#running.get(peer);
  }

  /** The commands that the peer's service has now, from index 1, including those of a snapshot. */
  appliedBy(peer: number): readonly unknown[] {
    return this.#running.get(peer)?.service.commands ?? [];
  }

  /** What the peer has saved last. */
  savedBy(peer: number): { readonly state: Uint8Array; readonly snapshot: Uint8Array | undefined } | undefined {
    return this.#disks.get(peer);
  }

  /** The peer's `getState()`. A peer that is down is in term 0. */
  stateOf(peer: number): State {
    const state = this.#invoke(peer, "getState", (solution, self) => {
      const { term, isLeader } = checked(peer, "the result of getState()", solution.getState(), SHAPES.getState);
      const role = isLeader ? "leader" : self.candidacy === term ? "candidate" : "follower";
      if (isLeader) self.candidacy = undefined;
      if (term === self.state?.term && role === self.state.role) return self.state;
      self.state = { term, isLeader, role };
      this.record({ kind: "state", peer, ...self.state });
      return self.state;
    });
    return state ?? { term: 0, isLeader: false, role: "follower" };
  }

  /** The peer's `start(command)`. */
  propose(peer: number, command: unknown): { index: number; term: number } | undefined {
    const start = (solution: Solution) => {
      const result = solution.start(copyOf(command));
      if (result === undefined) return undefined;
      const { index, term } = checked(peer, "the result of start(), unless undefined,", result, SHAPES.start);
      this.record({ kind: "start", peer, command, index, term });
      return { index, term };
    };
    return this.#invoke(peer, "start", (solution) =>
      this.#monitor === undefined ? start(solution) : this.#monitor.duringStart(() => start(solution)),
    );
  }

  /** The peer's `snapshot()`, with its service's state at `index`, which it must have applied. */
  snapshot(peer: number, index: number, data = snapshotOf(this.appliedBy(peer).slice(0, index))): void {
    this.note(`snapshot(${index})`, peer);
    this.#invoke(peer, "snapshot", (solution) => solution.snapshot(index, data));
  }

  /** Sends a request of a peer that the test plays. It arrives at once. Resolves with undefined if `to` is down. */
  async call<Method extends RpcMethod>(
    from: number,
    to: number,
    method: Method,
    args: RpcArgs[Method],
  ): Promise<RpcReplies[Method] | undefined> {
    const request = this.#request(from, to, method, args);
    const reply = await this.deliver(request);
    this.record({ kind: "answer", call: request.call, reply });
    return reply as RpcReplies[Method] | undefined;
  }

  /** Calls the handler of a request. Resolves with undefined if the peer is down, or crashes and still replies. */
  deliver(request: Request): Promise<Reply | undefined> {
    const { call, to, method, args } = request;
    const self = this.#running.get(to);
    if (self === undefined) return Promise.resolve(undefined);
    this.#delivered.add(request);
    this.record({ kind: "arrival", call });
    return new Promise((resolve) => {
      this.#invoke(to, method, async (solution) => {
        try {
          const result = await solution[method](copyOf(args) as never);
          if (!self.isAlive) return resolve(undefined);
          const reply = copyOf(checked(to, `the reply to ${method}`, result, SHAPES[method]));
          if (method !== "requestVote" && args.term === self.candidacy) self.candidacy = undefined;
          this.record({ kind: "reply", call, reply });
          resolve(reply);
        } catch (thrown) {
          if (self.isAlive) this.threw(raftOf(to), thrown);
        }
      });
    });
  }

  #request(from: number, to: number, method: RpcMethod, args: unknown): Request {
    const request = { call: ++this.#calls, from, to, method, args: copyOf(args) } as Request;
    this.record({ kind: "request", ...request });
    return request;
  }

  /** Creates a host for code of the solution, which `enter` runs. */
  spawn(owner: Owner, time: PeerTime = this): Actor {
    const { peer, file } = owner;
    const limit = file === "kv" ? MAX_PER_SECOND_OF_SERVICE : MAX_PER_SECOND;
    let since = 0;
    let spent = 0;
    const self: Actor = {
      owner,
      isAlive: true,
      realWork: this.#realWork,
      random: seededRandom(hashSeed(this.#seed, this.#incarnations++)),
      now: () => time.now,
      after: (ms: number, task: () => void) => {
        self.spend();
        return this.#isLive(self) ? time.after(ms, () => this.enter(self, "a timer", task)) : () => {};
      },
      log: (text: string) => {
        if (!self.isAlive) return;
        this.record(peer === undefined ? { kind: "note", text } : { kind: "log", peer, text });
      },
      spend: () => {
        if (time.now - since >= 1_000) [since, spent] = [time.now, 0];
        if (!self.isAlive || ++spent !== limit) return;
        const did = `it began ${limit} requests and timers within a second. Let the loop end, or pause`;
        this.fail(this.explainLoop(endlessLoop(owner, did, currentLines())));
      },
    };
    return self;
  }

  #environment(peer: number, self: Incarnation): Environment {
    // The failure ends the run without an exception, which the solution might catch.
    const guarded = (task: () => void) => {
      try {
        if (this.#isLive(self)) hosts.run(undefined, task);
      } catch (thrown) {
        this.threw(raftOf(peer), thrown);
      }
    };
    return {
      me: peer,
      peers: this.peers,
      call: (to, method, args) =>
        new Promise((resolve) => {
          self.spend();
          guarded(() => this.#send(peer, self, to, method, args, resolve as (reply: unknown) => void));
        }),
      persister: {
        readState: () => copyOf(this.#disks.get(peer)?.state),
        readSnapshot: () => copyOf(this.#disks.get(peer)?.snapshot),
        save: (state, snapshot) =>
          guarded(() => {
            const shape = snapshot === undefined ? SHAPES.state : SHAPES.stateAndSnapshot;
            this.#disks.set(peer, copyOf(checked(peer, "a call of save()", { state, snapshot }, shape)));
            this.record({ kind: "save", peer, stateBytes: state.length, snapshotBytes: snapshot?.length });
          }),
      },
      apply: (message) => guarded(() => this.#apply(peer, self, message)),
    };
  }

  #send(
    from: number,
    self: Incarnation,
    to: number,
    method: RpcMethod,
    args: unknown,
    answer: (reply: unknown) => void,
  ) {
    if (!Number.isInteger(to) || to < 0 || to >= this.peers || !Object.hasOwn(REQUESTS, method)) {
      const wanted = `a peer from 0 to ${this.peers - 1}, and one of ${Object.keys(REQUESTS).join(", ")}`;
      const did = `passed ${inspectShort(to)} and ${inspectShort(method)} to call(), which takes ${wanted}`;
      throw new Failure(`Peer ${from} ${did}.`, { peer: from });
    }
    const request = this.#request(from, to, method, checked(from, `a request ${method}`, args, REQUESTS[method]));
    const { call } = request;
    if (method === "requestVote") self.candidacy = request.args.term;
    void this.transport(request).then((reply) => {
      if (!self.isAlive) return;
      if (reply !== undefined && !this.#delivered.has(request)) {
        this.record({ kind: "arrival", call });
        this.record({ kind: "reply", call, reply });
      }
      this.record({ kind: "answer", call, reply });
      this.enter(self, `the code that awaits ${method}`, () => answer(copyOf(reply)));
    });
  }

  #apply(peer: number, { service, solution }: Incarnation, message: ApplyMessage): void {
    const isSnapshot = isObject(message) && Reflect.get(message, "snapshot") !== undefined;
    const { index } = checked(peer, "a message to apply()", message, isSnapshot ? SHAPES.snapshot : SHAPES.command);
    const command: unknown = copyOf(Reflect.get(message, "command"));
    const happening: Happening = { kind: "apply", peer, index, ...(isSnapshot ? { isSnapshot } : { command }) };
    this.record(happening, () => {
      if (isSnapshot) service.restore(Reflect.get(message, "snapshot"), index);
      else service.apply(index, command);
    });
    if (!this.#isOver) this.onApply(peer, message);
    const every = this.#test.snapshotEvery;
    if (!isSnapshot && solution !== undefined && every && (index + 1) % every === 0) this.snapshot(peer, index);
  }

  /** The event is recorded before `check` runs, so that a failure shows it. */
  record(happening: Happening, check?: () => void): void {
    if (this.#isOver) return;
    const event = Object.assign({ at: this.now }, happening);
    try {
      if (this.events.push(event) > MAX_EVENTS) {
        const did = `the run has more than ${MAX_EVENTS} messages, saves and lines of output`;
        throw endlessLoop(this.#lastOwner(), did);
      }
      check?.();
      this.#monitor?.observe(event);
      this.onEvent(event);
    } catch (thrown) {
      this.threw(raftOf(undefined), thrown);
    }
  }

  #lastOwner(): Owner {
    return this.#lastOfService ?? raftOf([...this.#entered].at(-1));
  }

  #isLive(self: Actor): boolean {
    return self.isAlive && !this.#isOver;
  }

  /** Runs `task`, which calls the solution's method `name`, if the peer is up. */
  #invoke<Result>(peer: number, name: keyof Solution, task: (solution: Solution, self: Incarnation) => Result) {
    const self = this.#running.get(peer);
    const solution = self?.solution;
    if (self === undefined || solution === undefined) return undefined;
    if (typeof solution[name] !== "function") this.fail(new Failure(`The class has no method ${name}().`, { peer }));
    return this.enter(self, `${name}()`, () => task(solution, self));
  }

  /** Runs code of the solution. What it throws ends the run. */
  enter<Result>(self: Actor, what: string, task: () => Result): Result | undefined {
    if (!this.#isLive(self)) return undefined;
    try {
      const { owner } = self;
      this.onEnter(owner, what);
      this.#lastOfService = owner.file === "kv" ? owner : undefined;
      if (owner.file === "raft" && owner.peer !== undefined) this.#entered.add(owner.peer);
      return hosts.run(self, task);
    } catch (thrown) {
      // After a crash at a save, the code runs on without effect, and may trip over that.
      if (self.isAlive || thrown instanceof Failure) this.threw(self.owner, thrown);
      return undefined;
    }
  }

  /** Ends the run with what code of the solution has thrown. */
  threw(owner: Owner, thrown: unknown): void {
    this.fail(thrown instanceof Failure ? thrown : new Failure(`${owner.subject} threw ${withLines(thrown)}`, owner));
  }
}

/** @throws Failure unless the value has the shape. */
function checked<Value>(peer: number, what: string, value: Value, shape: Shape): Value {
  const problem = misfit(value, shape);
  if (problem === undefined) return value;
  throw new Failure(`Peer ${peer} got the shape of ${what} wrong: ${problem}.`, { peer });
}
