import type { ApplyContext } from "flotilla";

export interface Lot {
  readonly name: string;
  readonly closesAt: number;
  readonly isClosed: boolean;
  readonly best?: { readonly bidder: string; readonly cents: number };
}

export interface Mail {
  readonly id: number;
  readonly to: string;
  readonly text: string;
}

export type Command =
  | { readonly open: string; readonly forMs: number }
  | { readonly bid: string; readonly bidder: string; readonly cents: number }
  | { readonly closeDue: true }
  | { readonly sent: number };
export type Query = { readonly lot: string } | "nextDeadline" | "nextMail";
type Answer = Lot | Mail | number | undefined;

/** Lots that close at a deadline, and an outbox with a mail to each winner. */
export default class Auction {
  static module = import.meta.url;
  readonly version = 1;
  state = { lots: new Map<string, Lot>(), outbox: [] as Mail[], lastMail: 0 };

  apply(command: Command, { time }: ApplyContext): void {
    if ("open" in command) this.#open(command.open, time + command.forMs);
    else if ("bid" in command) this.#bid(command.bid, command.bidder, command.cents, time);
    else if ("closeDue" in command) this.#closeDue(time);
    else this.state.outbox = this.state.outbox.filter(({ id }) => id !== command.sent);
  }

  query(query: Query): Answer {
    if (query === "nextMail") return this.state.outbox[0];
    if (query === "nextDeadline") return this.#openLots()[0]?.closesAt;
    return this.state.lots.get(query.lot);
  }

  #open(name: string, closesAt: number): void {
    if (this.state.lots.has(name)) throw new Error(`${name} is already listed`);
    if (!Number.isFinite(closesAt)) throw new Error("the duration must be a number of milliseconds");
    this.state.lots.set(name, { name, closesAt, isClosed: false });
  }

  #bid(name: string, bidder: string, cents: number, time: number): void {
    const lot = this.state.lots.get(name);
    // The time decides and not `isClosed`, since the alarm may be late.
    if (lot === undefined || time >= lot.closesAt) throw new Error(`${name} is not open`);
    const least = (lot.best?.cents ?? 0) + 1;
    if (!Number.isSafeInteger(cents) || cents < least) throw new Error(`bid ${least} cents or more`);
    this.state.lots.set(name, { ...lot, best: { bidder, cents } });
  }

  /** An alarm may propose this early or twice, so it closes only what is due. */
  #closeDue(time: number): void {
    for (const lot of this.#openLots().filter(({ closesAt }) => closesAt <= time)) {
      this.state.lots.set(lot.name, { ...lot, isClosed: true });
      if (lot.best === undefined) continue;
      const text = `You have won ${lot.name} for ${lot.best.cents} cents.`;
      this.state.outbox.push({ id: ++this.state.lastMail, to: lot.best.bidder, text });
    }
  }

  /** The earliest deadline comes first. */
  #openLots(): Lot[] {
    return [...this.state.lots.values()]
      .filter((lot) => !lot.isClosed)
      .sort((one, other) => one.closesAt - other.closesAt);
  }
}
