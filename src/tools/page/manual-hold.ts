import type { HeldMessage, Hold, ScriptedFaults } from "../../actors/fault-control.ts";
import { RaftError } from "../../base/errors.ts";
import { objectCode } from "./fault-code.ts";
import type { HoldView } from "./frame.ts";
import type { HoldAction } from "./manual-fault.ts";

/** How many messages of each type are listed. The others move up as these are decided. */
const MAX_LISTED = 50;

/** A hold that was started on the page. It collects its messages until it ends. */
export class ManualHold {
  /** Resolves with the equivalent code once the hold is in effect. @throws RaftError as `faults.hold` does. */
  readonly started: Promise<string>;
  readonly #hold: Promise<Hold>;
  readonly #match: HoldView["match"];
  readonly #id: number;
  /** The messages that were neither delivered nor dropped, by their number, from 1. The hold limits how many. */
  readonly #undecided = new Map<number, HeldMessage>();
  /** For how many messages the equivalent code has a variable. */
  #declared = 0;

  /** @param id tells the page's holds, and their variables, apart. @param onEnd called when it has ended or failed. */
  constructor(faults: ScriptedFaults, match: HoldView["match"], id: number, onEnd: () => void) {
    [this.#hold, this.#match, this.#id] = [faults.hold(match), match, id];
    this.started = this.#hold.then(() => `const hold${id} = await supervisor.faults.hold(${objectCode(match)});`);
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

  /** Delivers or drops all messages, and ends the hold. Resolves with the equivalent code. */
  async end(how: "release" | "discard"): Promise<string> {
    await (await this.#hold)[how]();
    return `await hold${this.#id}.${how}();`;
  }

  /** Resolves with the equivalent code. @throws RaftError `ERR_INVALID_OPTION` if the message is not held. */
  async decide({ action, hold: id, message: number }: Extract<HoldAction, { message: number }>): Promise<string> {
    const message = id === this.#id ? this.#undecided.get(number) : undefined;
    if (message === undefined) throw new RaftError("ERR_INVALID_OPTION", `message ${number} is not in hold ${id}`);
    const lines: string[] = [];
    while (this.#declared < number) {
      const { type, from, to } = this.#undecided.get(++this.#declared) as HeldMessage;
      lines.push(`const message${id}_${this.#declared} = await hold${id}.next(); // ${type}, ${from} to ${to}`);
    }
    this.#undecided.delete(number);
    await message[action]();
    return [...lines, `await message${id}_${number}.${action}();`].join("\n");
  }

  async #collect(): Promise<void> {
    let number = 0;
    for await (const message of await this.#hold) this.#undecided.set(++number, message);
  }
}
