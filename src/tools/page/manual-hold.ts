import type { HeldMessage, Hold, ScriptedFaults } from "../../actors/app/fault-control.ts";
import { RaftError } from "../../base/errors/errors.ts";
import type { HoldView } from "./frame.ts";
import type { HoldAction } from "./manual-fault.ts";
import type { Step } from "./test-code/steps.ts";

/** How many messages of each type are listed. The others move up as these are decided. */
const MAX_LISTED = 50;

/** A hold that was started on the page. It collects its messages until it ends. */
export class ManualHold {
  /** Resolves once the hold is in effect. @throws RaftError as `faults.hold` does. */
  readonly started: Promise<Hold>;
  /** The step of the equivalent test that starts it. */
  readonly step: Step;
  readonly #match: HoldView["match"];
  readonly #id: number;
  /** The messages that were neither delivered nor dropped, by their number, from 1. The hold limits how many. */
  readonly #undecided = new Map<number, HeldMessage>();

  /** @param id tells the page's holds apart. @param onEnd called when it has ended or failed. */
  constructor(faults: ScriptedFaults, match: HoldView["match"], id: number, step: Step, onEnd: () => void) {
    this.started = faults.hold(match);
    this.step = step;
    this.#match = match;
    this.#id = id;
    this.#collect().then(onEnd, onEnd);
  }

  get view(): HoldView {
    const counts: Record<string, number> = {};
    const messages = [...this.#undecided].filter(([, { type }]) => {
      counts[type] = (counts[type] ?? 0) + 1;
      return counts[type] <= MAX_LISTED;
    });
    return { id: this.#id, match: this.#match, count: this.#undecided.size, messages };
  }

  /** Delivers or drops all messages, and ends the hold. */
  async end(how: "release" | "discard"): Promise<void> {
    await (await this.started)[how]();
  }

  /** Takes a message off the list, to deliver or drop it. @throws RaftError `ERR_INVALID_OPTION` if it is not held. */
  take({ hold: id, message: number }: Extract<HoldAction, { message: number }>): HeldMessage {
    const message = id === this.#id ? this.#undecided.get(number) : undefined;
    if (message === undefined) throw new RaftError("ERR_INVALID_OPTION", `message ${number} is not in hold ${id}`);
    this.#undecided.delete(number);
    return message;
  }

  async #collect(): Promise<void> {
    let number = 0;
    for await (const message of await this.started) this.#undecided.set(++number, message);
  }
}
