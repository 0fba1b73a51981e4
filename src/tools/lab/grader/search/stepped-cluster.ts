import type { LabEvent, Reply, Request } from "../events.ts";
import type { Sandbox } from "../sandbox.ts";
import { sizeOf } from "../shapes.ts";
import { PeerClock } from "./peer-clock.ts";
import type { Address, Round, Step } from "./steps.ts";

/** What a step takes on the timeline, whose seconds thus number the steps. The peers do not see this time. */
const STEP_MS = 1_000;
/** A message is lost when its address has this age. So heartbeats do not displace a rare message, such as a snapshot. */
const MAX_AGE = 3;
/** The most timers that fire while the cluster waits for a peer to do something. */
const MAX_TIMERS = 200;
/** After this many, each timer is `LATE_MS` late, so that a peer which polls its clock costs little more than others. */
const PUNCTUAL_TIMERS = 4;
const LATE_MS = 50;

/** A call in flight: its request, or its reply once it has one. */
interface Message {
  readonly channel: string;
  readonly request: Request;
  readonly reply?: Reply | undefined;
  readonly answer: (reply: Reply | undefined) => void;
}

class Peer {
  readonly clock = new PeerClock();
  /** The requests whose handlers have not returned. */
  readonly handling = new Set<Message>();
  isLeader = false;
  savesUntilCrash = Number.POSITIVE_INFINITY;
  snapshotsLeft = 0;
}

/** The peers of a sandbox, in which no message arrives and no timer fires except by a step. */
export class SteppedCluster {
  readonly totals = { rpcs: 0, bytes: 0, commands: 0, elections: 0 };
  readonly #sandbox: Sandbox;
  readonly #peers: readonly Peer[];
  /** The oldest comes first. */
  #inFlight: Message[] = [];
  #lastCall = 0;
  #lastCommand = 100;

  constructor(sandbox: Sandbox) {
    this.#sandbox = sandbox;
    this.#peers = Array.from({ length: sandbox.peers }, () => new Peer());
    sandbox.timeOf = (peer) => this.#peer(peer).clock;
    sandbox.onEvent = (event) => this.#onEvent(event);
    sandbox.transport = (request) => new Promise((answer) => this.#post({ request, answer }));
  }

  /** The peers that believe that they lead. */
  get leaders(): number[] {
    return this.#peers.flatMap(({ isLeader }, peer) => (isLeader ? [peer] : []));
  }

  /** The address of a message in flight, from 0 for the newest to just below 1 for the oldest. */
  addressAt(fraction: number): Address | undefined {
    const message = this.#inFlight.at(-1 - Math.floor(fraction * this.#inFlight.length));
    return message && { channel: message.channel, age: this.#on(message.channel).indexOf(message) };
  }

  /** Starts the peers, and takes the steps. Each is read once the one before it has ended. */
  async run(steps: Iterable<Step>): Promise<void> {
    await this.#prepare();
    for (const step of steps) {
      await this.#take(step);
      await this.#prepare();
    }
  }

  /** Starts the peers that are down, and moves on to the time of the next step. */
  async #prepare(): Promise<void> {
    const counts = new Map<string, number>();
    for (const message of this.#inFlight.toReversed()) {
      const age = counts.get(message.channel) ?? 0;
      counts.set(message.channel, age + 1);
      if (age >= MAX_AGE) await this.#lose(message);
    }
    for (const [number, peer] of this.#peers.entries()) {
      if (this.#sandbox.incarnationOf(number) !== undefined) continue;
      this.#sandbox.start(number);
      await this.#settle();
      for (const message of peer.handling) await this.#lose(message);
      peer.handling.clear();
    }
    await this.#sandbox.sleep(STEP_MS);
  }

  async #take(step: Step): Promise<void> {
    switch (step.kind) {
      case "round":
        return this.#round(step);
      case "deliver":
      case "lose": {
        const message = this.#on(step.message.channel)[step.message.age];
        if (message === undefined) return;
        return step.kind === "lose" ? this.#lose(message) : this.#deliver([message]);
      }
      case "burst": {
        const requests = this.#inFlight.filter(({ request, reply }) => request.to === step.peer && !reply);
        return this.#handle(step.peer, requests.slice(-step.count));
      }
      case "flush":
        for (const message of this.#inFlight.toReversed()) {
          if (message.request[message.reply ? "from" : "to"] === step.peer) await this.#deliver([message]);
        }
        return;
      case "timer":
        this.#peer(step.peer).clock.fire();
        return this.#settle();
      case "start":
        this.#sandbox.propose(step.peer, ++this.#lastCommand);
        return this.#settle();
      case "crash":
        return this.#crash(step.peer);
      case "crashAtSave":
        this.#peer(step.peer).savesUntilCrash = step.count;
        return;
      case "snapshot":
        this.#peer(step.peer).snapshotsLeft = step.count;
    }
  }

  async #round({ peer, reaches, hops, pauseMs = 0 }: Round): Promise<void> {
    const before = this.#lastCall;
    const { clock } = this.#peer(peer);
    const calls = () => this.#inFlight.filter(({ request }) => request.from === peer);
    await this.#runTimers(peer, () => this.#lastCall > before);
    // It may have a timer for each of the others.
    for (let left = this.#peers.length; left > 0 && clock.fire(clock.now); left--) await this.#settle();
    // It may have one call to each at a time, and be waiting for that to end.
    for (const to of reaches) {
      const open = calls().filter(({ request }) => request.to === to);
      if (open.every(({ request }) => request.call <= before)) for (const message of open) await this.#lose(message);
    }
    for (const to of reaches) this.#peer(to).clock.now += pauseMs;
    for (let hop = 0; hop < hops; hop++) {
      for (const message of calls()) {
        const { call, to } = message.request;
        if (call <= before || !(to === peer || reaches.includes(to))) continue;
        await (message.reply === undefined ? this.#handle(to, [message]) : this.#deliver([message]));
      }
    }
  }

  /** Delivers requests, and gives their handlers the time to return. */
  async #handle(peer: number, requests: readonly Message[]): Promise<void> {
    const { handling } = this.#peer(peer);
    await this.#deliver(requests);
    if (handling.size > 0) await this.#runTimers(peer, () => !requests.some((request) => handling.has(request)));
  }

  async #runTimers(peer: number, isDone: () => boolean): Promise<void> {
    const { clock } = this.#peer(peer);
    for (let fired = 0; fired < MAX_TIMERS && !isDone(); fired++) {
      if (fired >= PUNCTUAL_TIMERS) clock.now += LATE_MS;
      if (!clock.fire()) return;
      await this.#settle();
    }
  }

  #deliver(messages: readonly Message[]): Promise<void> {
    this.#inFlight = this.#inFlight.filter((message) => !messages.includes(message));
    for (const message of messages) {
      const { request, reply, answer } = message;
      if (reply !== undefined) {
        this.totals.bytes += sizeOf(reply);
        answer(reply);
        continue;
      }
      const { handling } = this.#peer(request.to);
      handling.add(message);
      void this.#sandbox.deliver(request).then((reply) => {
        // The peer is down, and its restart fails the call.
        if (reply === undefined) return;
        handling.delete(message);
        this.#post({ request, reply, answer });
      });
    }
    return this.#settle();
  }

  #lose(message: Message): Promise<void> {
    this.#inFlight = this.#inFlight.filter((other) => other !== message);
    message.answer(undefined);
    return this.#settle();
  }

  #crash(number: number): void {
    const peer = this.#peer(number);
    this.#sandbox.crash(number);
    peer.clock.clear();
    peer.savesUntilCrash = Number.POSITIVE_INFINITY;
  }

  #onEvent(event: LabEvent): void {
    const { totals } = this;
    if (event.kind === "request") {
      this.#lastCall = event.call;
      totals.rpcs++;
      totals.bytes += sizeOf(event.args);
    } else if (event.kind === "state") {
      this.#peer(event.peer).isLeader = event.isLeader;
      if (event.isLeader) totals.elections++;
    } else if (event.kind === "save") {
      if (--this.#peer(event.peer).savesUntilCrash === 0) this.#crash(event.peer);
    } else if (event.kind === "apply" && !event.isSnapshot) {
      totals.commands = Math.max(totals.commands, event.index);
      // As in the lab, a snapshot is taken only from within `apply`, and of all that has been applied.
      if (this.#peer(event.peer).snapshotsLeft-- > 0) this.#sandbox.snapshot(event.peer, event.index);
    }
  }

  #post({ request, reply, answer }: Omit<Message, "channel">): void {
    const channel = `${request.from} ${request.to} ${request.method} ${reply ? "reply" : "request"}`;
    this.#inFlight.push({ channel, request, reply, answer });
  }

  /** The messages of a channel. The newest comes first. */
  #on(channel: string): Message[] {
    return this.#inFlight.filter((message) => message.channel === channel).reverse();
  }

  /** Lets all promises run that can. */
  #settle(): Promise<void> {
    return this.#sandbox.sleep(0);
  }

  #peer(number: number): Peer {
    const peer = this.#peers[number];
    if (peer === undefined) throw new RangeError(`There is no peer ${number}.`);
    return peer;
  }
}
