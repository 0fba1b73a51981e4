import type { HoldView } from "../frame.ts";
import { literalOf } from "./literal.ts";
import type { Decision } from "./steps.ts";
import type { TestPeers } from "./test-peers.ts";

/**
 * Writes the page's holds. Another run sends its messages in another order, so the test has a hold of its own for each
 * link and type on which the user has decided, and takes the oldest message from that.
 */
export class TestHolds {
  readonly #peers: TestPeers;
  readonly #write: (line: string) => void;
  readonly #messageMs: number;
  /** The variables of the holds that are in force, by `keyOf` their messages. The one for all others is last. */
  readonly #active = new Map<string, string>();
  #count = 0;
  #hasDecided = false;

  /** @param messageMs how long the test waits for a message. */
  constructor(peers: TestPeers, write: (line: string) => void, messageMs: number) {
    this.#peers = peers;
    this.#write = write;
    this.#messageMs = messageMs;
  }

  get isHolding(): boolean {
    return this.#active.size > 0;
  }

  /** @param decisions those that follow. A message goes to the oldest hold that matches, so theirs are started first. */
  start(match: HoldView["match"], decisions: readonly Decision[]): void {
    for (const decision of decisions) {
      const { from, to, type } = decision;
      if (this.#active.has(keyOf(decision)) || !this.#peers.has(from) || !this.#peers.has(to)) continue;
      this.#declare(keyOf(decision), [...this.#endsOf(decision), `type: ${literalOf(type)}`]);
    }
    this.#declare("", this.#endsOf(match));
  }

  decide(decision: Decision): void {
    const hold = this.#active.get(keyOf(decision));
    if (hold === undefined) {
      this.#write(
        `// Left out: a message from ${decision.from} to ${decision.to}, one of which joined after the hold.`,
      );
      return;
    }
    if (!this.#hasDecided) {
      this.#write(`const soon = () => ({ signal: AbortSignal.timeout(${this.#messageMs}) });`);
      this.#write('const notSent = () => t.diagnostic("This run has not sent a message that the page had held.");');
    }
    this.#hasDecided = true;
    this.#write(`await ${hold}.next(soon()).then((message) => message.${decision.action}(), notSent);`);
  }

  end(how: "release" | "discard"): void {
    for (const hold of this.#active.values()) this.#write(`await ${hold}.${how}();`);
    this.#active.clear();
  }

  /** Healing the network releases all holds. */
  onHealed(): void {
    this.#active.clear();
  }

  #declare(key: string, fields: readonly string[]): void {
    const name = `hold${++this.#count}`;
    this.#active.set(key, name);
    this.#write(`const ${name} = await cluster.faults.hold(${fields.length === 0 ? "" : `{ ${fields.join(", ")} }`});`);
  }

  #endsOf(link: HoldView["match"]): string[] {
    return (["from", "to"] as const).flatMap((end) => {
      const id = link[end];
      return id === undefined ? [] : [`${end}: ${this.#peers.get(id).name}`];
    });
  }
}

function keyOf({ from, to, type }: Decision): string {
  return `${from} ${to} ${type}`;
}
