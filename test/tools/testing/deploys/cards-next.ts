import { randomUUID } from "node:crypto";
import { deserialize, serialize } from "node:v8";
import { gunzipSync, gzipSync } from "node:zlib";
import type { ApplyContext } from "../../../../src/index.ts";
import Cards, { type Card, type Command, type Saved, workloadOf } from "./cards.ts";

// Next releases of cards.ts. The option `variant` selects one.

/** Every release renames the command `close` to `cancel`. */
class Renamed extends Cards {
  override apply(command: Command, context: ApplyContext): unknown {
    return super.apply(command.op === "cancel" ? { ...command, op: "close" } : command, context);
  }
}

/** Replays no old command, so it starts only after a clean stop. */
class AfterStop extends Renamed {
  readonly version: number = 1;
}

/** Claims to apply the old commands as they were meant. */
class Next extends AfterStop {
  readonly appliesSince: number = 0;
}

/** Counts cents. Its snapshots say so. */
class InCents extends Next {
  override apply(command: Command, context: ApplyContext): unknown {
    const isInEuros = context.version < 1 && "amount" in command;
    return super.apply(isInEuros ? { ...command, amount: command.amount * 100 } : command, context);
  }
  override save() {
    return { ...super.save(), unit: "cents" };
  }
  override load(saved: Saved & { unit?: string }) {
    super.load(saved);
    if (saved.unit === undefined) for (const card of this.cards.values()) card.balance *= 100;
  }
}

/** Counts the purchases since the deploy. */
class Counting extends Next {
  purchases = 0;
  counts(context: ApplyContext) {
    return context.version >= 1;
  }
  override spend(card: Card, amount: number, context: ApplyContext) {
    const balance = super.spend(card, amount, context);
    if (this.counts(context)) this.purchases++;
    return balance;
  }
  override save() {
    return { ...super.save(), purchases: this.purchases };
  }
  override load(saved: Saved & { purchases?: number }) {
    super.load(saved);
    this.purchases = saved.purchases ?? 0;
  }
}

/** Keeps an index by owner, also in its snapshots. */
class Indexed extends Next {
  byOwner = new Map<string, number[]>();
  add({ owner, id }: Pick<Card, "owner" | "id">) {
    this.byOwner.set(owner, [...(this.byOwner.get(owner) ?? []), id]);
  }
  override issue(owner: string, amount: number, context: ApplyContext) {
    const id = super.issue(owner, amount, context);
    this.add({ owner, id });
    return id;
  }
  override close(card: Card) {
    const left = this.byOwner.get(card.owner)?.filter((id) => id !== card.id) ?? [];
    if (left.length === 0) this.byOwner.delete(card.owner);
    else this.byOwner.set(card.owner, left);
    return super.close(card);
  }
  override query(owner: string) {
    return (this.byOwner.get(owner) ?? []).map((id) => this.cards.get(id)?.balance ?? 0);
  }
  override save() {
    return { ...super.save(), byOwner: [...this.byOwner] };
  }
  override load(saved: Saved & { byOwner?: [string, number[]][] }) {
    super.load(saved);
    if (saved.byOwner === undefined) this.buildIndex();
    else this.byOwner = new Map(saved.byOwner);
  }
  buildIndex() {
    for (const card of this.cards.values()) this.add(card);
  }
}

const isJson = (bytes: Buffer) => bytes.toString("latin1", 0, 1) === "{";

/** Compresses its snapshots. */
class Compressed extends Next {
  override snapshot() {
    return gzipSync(super.snapshot());
  }
  override restore(chunks: Iterable<Uint8Array>) {
    const bytes = Buffer.concat([...chunks]);
    super.restore([isJson(bytes) ? bytes : gunzipSync(bytes)]);
  }
}

export const BUGS = {
  "a fee that old commands pay too": class extends Next {
    override spend(card: Card, amount: number, context: ApplyContext) {
      return super.spend(card, amount + 1, context);
    }
  },
  "a fee that asks for the machine's version instead of the command's": class extends Next {
    override spend(card: Card, amount: number, context: ApplyContext) {
      return super.spend(card, this.version < 1 ? amount : amount + 1, context);
    }
  },
  "a new limit that refuses old commands": class extends Next {
    override issue(owner: string, amount: number, context: ApplyContext) {
      if (amount > 95) throw new RangeError("at most 95");
      return super.issue(owner, amount, context);
    }
  },
  "a result in place of an error, also for old commands": class extends Next {
    override spend(card: Card, amount: number, context: ApplyContext) {
      return amount > card.balance ? { ok: false } : super.spend(card, amount, context);
    }
  },
  "a renamed command whose old name is gone": class extends Next {
    override apply(command: Command, context: ApplyContext) {
      if (command.op === "close") throw new RangeError("unknown op close");
      return super.apply(command, context);
    }
  },
  "a card that now closes itself when it is empty": class extends Next {
    override spend(card: Card, amount: number, context: ApplyContext) {
      const balance = super.spend(card, amount, context);
      if (balance === 0) this.close(card);
      return balance;
    }
  },
  "another random number that is drawn before the card's code": class extends Next {
    override apply(command: Command, context: ApplyContext) {
      const receipt = randomUUID();
      const result = super.apply(command, context);
      return command.op === "issue" ? result : { receipt, result };
    }
  },
  "a new counter that a replay fills and an old snapshot does not": class extends Counting {
    override counts() {
      return true;
    }
  },
  "a new index that is not built from an old snapshot": class extends Indexed {
    override buildIndex() {}
  },
  "cents in restore, but old commands in euros": class extends InCents {
    override apply(command: Command, context: ApplyContext) {
      return super.apply(command, { ...context, version: 1 });
    }
  },
  "cents in old commands, but an old snapshot in euros": class extends InCents {
    override load(saved: Saved) {
      super.load({ ...saved, unit: "cents" });
    }
  },
  "a last id that is guessed from the cards of an old snapshot": class extends Next {
    override save() {
      return { nextId: this.lastId + 1, cards: [...this.cards.values()] };
    }
    override load({ nextId, cards }: Saved & { nextId?: number }) {
      super.load({ cards, lastId: nextId === undefined ? Math.max(0, ...cards.map(({ id }) => id)) : nextId - 1 });
    }
  },
  "a new field that restore fills from the clock": class extends AfterStop {
    override issue(owner: string, amount: number, context: ApplyContext) {
      const id = super.issue(owner, amount, context);
      Object.assign(this.cards.get(id) as Card, { issuedAt: context.time });
      return id;
    }
    override load({ lastId, cards }: Saved) {
      super.load({ lastId, cards: cards.map((card) => ({ issuedAt: Date.now(), ...card })) });
    }
  },
  "a restore that reads only the new format": class extends AfterStop {
    override snapshot() {
      return gzipSync(super.snapshot());
    }
    override restore(chunks: Iterable<Uint8Array>) {
      super.restore([gunzipSync(Buffer.concat([...chunks]))]);
    }
  },
  "a renamed field that restore does not find in an old snapshot": class extends AfterStop {
    override save() {
      return {
        lastId: this.lastId,
        cards: [...this.cards.values()].map(({ balance, ...card }) => ({ ...card, credit: balance })),
      };
    }
    override load({ lastId, cards }: Saved) {
      const saved = cards as (Card & { credit: number })[];
      super.load({ lastId, cards: saved.map(({ credit, ...card }) => ({ ...card, balance: credit })) });
    }
  },
  "a beginRestore that reads only the new format": class extends Compressed {
    beginRestore() {
      const chunks: Uint8Array[] = [];
      return {
        add: (chunk: Uint8Array) => void chunks.push(chunk),
        finish: () => this.restore([gunzipSync(Buffer.concat(chunks))]),
      };
    }
  },
  "a new order of the cards that only a replay gives to old ones": class extends Next {
    override issue(owner: string, amount: number, context: ApplyContext) {
      const id = super.issue(owner, amount, context);
      this.cards = new Map([[id, this.cards.get(id) as Card], ...this.cards]);
      return id;
    }
  },
  "a switch to a durable state": class {
    readonly durable = true;
    readonly version = 1;
    readonly cards = new Map();
    apply() {}
    query() {}
    migrate() {}
  },
};

export const CORRECT = {
  "the same rules under a higher version": Next,
  "a fee for new commands only": class extends Next {
    override spend(card: Card, amount: number, context: ApplyContext) {
      return super.spend(card, context.version < 1 ? amount : amount + 1, context);
    }
  },
  "a fee without the old rules": class extends AfterStop {
    override spend(card: Card, amount: number, context: ApplyContext) {
      return super.spend(card, amount + 1, context);
    }
  },
  "a fee under the same version": class extends Renamed {
    override spend(card: Card, amount: number, context: ApplyContext) {
      return super.spend(card, amount + 1, context);
    }
  },
  "results and errors of another shape": class extends Next {
    override spend(card: Card, amount: number, context: ApplyContext) {
      if (amount > card.balance) throw new Error("insufficient funds");
      return { ok: true, balance: super.spend(card, amount, context) };
    }
  },
  "cents, with old commands and snapshots converted": InCents,
  "a new counter of new commands": Counting,
  "a new index, whose order depends on where it was built": Indexed,
  "compressed snapshots": Compressed,
  "snapshots in the format of node:v8": class extends Next {
    override snapshot() {
      return serialize(this.save());
    }
    override restore(chunks: Iterable<Uint8Array>) {
      const bytes = Buffer.concat([...chunks]);
      this.load(isJson(bytes) ? JSON.parse(bytes.toString()) : deserialize(bytes));
    }
  },
  "snapshots in a text format of its own": class extends Next {
    override snapshot() {
      const rows = [...this.cards.values()].map(({ id, owner, code, balance }) => [id, owner, code, balance].join(";"));
      return Buffer.from([this.lastId, ...rows].join("\n"));
    }
    override restore(chunks: Iterable<Uint8Array>) {
      const bytes = Buffer.concat([...chunks]);
      if (isJson(bytes)) return super.restore([bytes]);
      const [lastId, ...rows] = bytes.toString().split("\n");
      const cards = rows.map((row) => {
        const [id, owner = "", code = "", balance] = row.split(";");
        return { id: Number(id), owner, code, balance: Number(balance) };
      });
      this.load({ lastId: Number(lastId), cards });
    }
  },
};

const VARIANTS = { ...BUGS, ...CORRECT };

/** The variant that the option names. */
export default function Release({ variant }: { readonly variant: keyof typeof VARIANTS }) {
  return new VARIANTS[variant]();
}

export const simulation = workloadOf("cancel");
