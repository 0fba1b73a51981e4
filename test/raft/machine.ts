import { hashSeed } from "../../src/base/random.ts";

const REGISTERS = 4;

/**
 * A state machine whose small state depends on its whole history. Two states are equal only if the same entries were
 * applied, each once and in the same order.
 */
export class Machine {
  applied = 0;
  readonly #registers: number[] = Array<number>(REGISTERS).fill(0);

  /** @param entry as `term:text`. */
  apply(entry: string): void {
    const at = this.applied++ % REGISTERS;
    this.#registers[at] = hashSeed(this.#registers[at] ?? 0, entry);
  }

  /** A text that is the same for equal states, and only for these. */
  get state(): string {
    return `${this.applied} ${this.#registers.join(" ")}`;
  }

  /**
   * The content of a snapshot. As with real state machines, equal states may have different bytes: each `author` writes
   * the parts in an order of its own.
   */
  content(author: string): string {
    const parts = this.#registers.map((value, at) => `${at}=${value}`);
    const first = hashSeed(author) % REGISTERS;
    return [`applied=${this.applied}`, ...parts.slice(first), ...parts.slice(0, first)].join(";");
  }

  /** @param content as `content` returned it; empty for the initial state. */
  static parse(content: string): Machine {
    const machine = new Machine();
    if (content === "") return machine;
    for (const part of content.split(";")) {
      const [name = "", value] = part.split("=");
      if (name === "applied") machine.applied = Number(value);
      else machine.#registers[Number(name)] = Number(value);
    }
    return machine;
  }
}
