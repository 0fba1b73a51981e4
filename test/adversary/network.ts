import { TYPE_CODES } from "../../src/actors/transport/wire.ts";
import type { HeldMessage } from "../../src/index.ts";
import type { Run } from "./run.ts";

const TYPES = Object.keys(TYPE_CODES);
/** How many old messages of each type are kept, to be duplicated. */
const SAMPLES = 24;

type Policy = (message: HeldMessage) => "deliver" | "delay" | "drop";

/** Delivers, delays, drops and duplicates the messages between the peers. */
export class HostileNetwork {
  readonly #run: Run;
  readonly #delayed: HeldMessage[] = [];
  /** By type, so that rare messages are duplicated as often as heartbeats. */
  readonly #samples = new Map<string, HeldMessage[]>();
  #policy: Policy = () => "deliver";
  #trigger: { type: string; action: (id: string) => unknown } | undefined;
  /** The sender of AppendEntries in the latest term. */
  #leader = { id: "p1", term: 0 };

  constructor(run: Run) {
    this.#run = run;
  }

  /** Decides the fate of each message, until the hold ends. */
  async relay(hold: AsyncIterable<HeldMessage>): Promise<void> {
    const run = this.#run;
    for await (const message of hold) {
      this.#observe(message);
      // TimeoutNow bypasses the pre-vote, so a late one is especially dangerous.
      const fate = message.type === "TimeoutNow" && run.draw.chance(0.5) ? "delay" : this.#policy(message);
      if (fate === "delay") this.#delayed.push(message);
      else run.spawn(() => message[fate]());
      if (this.#trigger?.type !== message.type) continue;
      const { action } = this.#trigger;
      this.#trigger = undefined;
      run.spawn(() => action(run.pick([message.from, message.to])));
    }
  }

  /** A random peer, with a bias towards the leader. */
  drawVictim(): string {
    return this.#run.draw.chance(0.5) ? this.#leader.id : this.#run.pick(this.#run.ids);
  }

  /** Calls `action` with the sender or the receiver of the next message of a random type. */
  setTrigger(action: (id: string) => unknown): void {
    this.#trigger = { type: this.#run.pick(TYPES), action };
  }

  changePolicy(): void {
    const run = this.#run;
    const subset = (items: string[], share: number) => new Set(items.filter(() => run.draw.chance(share)));
    const victim = this.drawVictim();
    const side = subset(run.ids, 0.5);
    const allLinks = run.ids.flatMap((from) => run.ids.map((to) => `${from}>${to}`));
    const links = subset(allLinks, 0.35);
    const types = subset(TYPES, 0.25);
    const changes = {
      heal: () => this.#disturb(() => false),
      isolateLeader: () => this.isolate(this.#leader.id),
      isolateVictim: () => this.isolate(victim),
      cutIncoming: () => this.#disturb(({ to }) => to === victim),
      cutOutgoing: () => this.#disturb(({ from }) => from === victim),
      partition: () => this.#disturb(({ from, to }) => side.has(from) !== side.has(to)),
      cutLinks: () => this.#disturb(({ from, to }) => links.has(`${from}>${to}`)),
      cutTypes: () => this.#disturb(({ type }) => types.has(type)),
      replicateToOne: () => {
        const follower = run.pick(run.ids);
        this.#disturb((message) => "entries" in message && message.entries.length > 0 && message.to !== follower);
      },
      noise: () => {
        this.#policy = () => run.draw.weighted({ deliver: 3, delay: 1, drop: 1 });
      },
    };
    run.pick(Object.values(changes))();
  }

  isolate(id: string): void {
    this.#disturb(({ from, to }) => from === id || to === id);
  }

  /** Delivers up to `count` random delayed messages. */
  leak(count: number): void {
    for (let left = count; left > 0 && this.#delayed.length > 0; left--) {
      this.#deliver(this.#delayed.splice(this.#run.draw.integer(0, this.#delayed.length - 1), 1));
    }
  }

  /** Delivers all delayed messages, in order or in reverse. */
  flush(): void {
    const messages = this.#delayed.splice(0);
    this.#deliver(this.#run.draw.chance(0.5) ? messages : messages.reverse());
  }

  /** Delivers copies of up to `count` old messages. */
  duplicate(count: number): void {
    for (let left = count; left > 0; left--) {
      const samples = this.#samples.get(this.#run.pick(TYPES));
      if (samples !== undefined) this.#deliver([this.#run.pick(samples)]);
    }
  }

  #disturb(isAffected: (message: HeldMessage) => boolean): void {
    const fate = this.#run.draw.weighted({ delay: 2, drop: 1 });
    this.#policy = (message) => (isAffected(message) ? fate : "deliver");
  }

  #deliver(messages: HeldMessage[]): void {
    for (const message of messages) this.#run.spawn(() => message.deliver());
  }

  #observe(message: HeldMessage): void {
    if (message.type === "AppendEntries" && message.term >= this.#leader.term) {
      this.#leader = { id: message.from, term: message.term };
    }
    const samples = this.#samples.get(message.type) ?? [];
    samples[samples.length < SAMPLES ? samples.length : this.#run.draw.integer(0, SAMPLES - 1)] = message;
    this.#samples.set(message.type, samples);
  }
}
