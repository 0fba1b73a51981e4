import { randomUUID } from "node:crypto";
import type { ApplyContext } from "../../../../src/index.ts";
import type { Workload } from "../../../../src/tools/testing/index.ts";

export type Command =
  | { readonly op: "issue"; readonly owner: string; readonly amount: number }
  | { readonly op: "spend"; readonly id: number; readonly amount: number }
  | { readonly op: "close" | "cancel"; readonly id: number };

export interface Card {
  readonly id: number;
  readonly owner: string;
  readonly code: string;
  balance: number;
}

export interface Saved {
  readonly lastId: number;
  readonly cards: Card[];
}

/** Gift cards: the running release of a machine in memory. It has no `version` yet. */
export default class Cards {
  lastId = 0;
  cards = new Map<number, Card>();

  apply(command: Command, context: ApplyContext): unknown {
    if (command.op === "issue") return this.issue(command.owner, command.amount, context);
    const card = this.cards.get(command.id);
    if (card === undefined) return null;
    if (command.op === "spend") return this.spend(card, command.amount, context);
    if (command.op === "close") return this.close(card);
    throw new RangeError(`unknown op ${command.op}`);
  }

  issue(owner: string, amount: number, _context: ApplyContext): number {
    if (this.cards.size >= 20) throw new RangeError("too many cards");
    const id = ++this.lastId;
    this.cards.set(id, { id, owner, code: randomUUID(), balance: amount });
    return id;
  }

  spend(card: Card, amount: number, _context: ApplyContext): unknown {
    if (amount > card.balance) throw new RangeError(`card ${card.id} has only ${card.balance}`);
    card.balance -= amount;
    return card.balance;
  }

  close(card: Card): number {
    this.cards.delete(card.id);
    return card.balance;
  }

  query(owner: string): number[] {
    return [...this.cards.values()].filter((card) => card.owner === owner).map(({ balance }) => balance);
  }

  snapshot(): Uint8Array {
    return Buffer.from(JSON.stringify(this.save()));
  }

  restore(chunks: Iterable<Uint8Array>): void {
    this.load(JSON.parse(Buffer.concat([...chunks]).toString()));
  }

  save(): object {
    return { lastId: this.lastId, cards: [...this.cards.values()] };
  }

  load({ lastId, cards }: Saved): void {
    this.lastId = lastId;
    this.cards = new Map(cards.map((card) => [card.id, card]));
  }
}

const OWNERS = ["ada", "bob", "cy", "di"];

/** @param closing the release's name for the command that closes a card. */
export function workloadOf(closing: "close" | "cancel"): Workload<Command, unknown, Cards> {
  const ownerOf = (random: () => number) => OWNERS[Math.floor(random() * OWNERS.length)] as string;
  return {
    command(random, _count, earlier = []) {
      const newest = earlier.findLast(({ command }) => command.op === "issue")?.result ?? 20;
      const id = Math.max(1, Number(newest) - Math.floor(random() ** 3 * 20));
      const kind = random();
      if (kind < 0.25) return { op: "issue", owner: ownerOf(random), amount: Math.ceil(random() * 100) };
      return kind < 0.7 ? { op: "spend", id, amount: Math.ceil(random() * 40) } : { op: closing, id };
    },
    query: ownerOf,
    invariant({ cards, lastId }) {
      for (const { id, balance } of cards.values()) {
        if (!(balance >= 0)) return `card ${id} has ${balance}`;
        if (!(id <= lastId)) return `card ${id} was never issued`;
      }
      return undefined;
    },
  };
}

export const simulation = workloadOf("close");
