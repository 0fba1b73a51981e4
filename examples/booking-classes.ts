// The objects of the service in booking.ts. Each call is one transaction, whichever objects it reaches.
import { emit, idOf, objectOf, schedule, unschedule } from "flotilla";

const PRICE = 40;

export interface Seat {
  readonly state: "held" | "sold";
  readonly customer: string;
}

/** What a show emits when a seat changes. */
export interface SeatEvent {
  readonly seat: string;
  readonly state: Seat["state"] | "free";
  readonly customer: string;
}

export class Account {
  static readonly reads = ["balance"] as const;
  private funds = 0;

  balance(): number {
    return this.funds;
  }

  deposit(amount: number): number {
    this.funds += amount;
    return this.funds;
  }

  /** Both accounts change, or neither does. Returns the new balance. */
  pay(to: string, amount: number): number {
    if (amount > this.funds) throw refusal(402, `${idOf(this)} has ${this.funds}, and needs ${amount}`);
    this.funds -= amount;
    objectOf(Account, to).deposit(amount);
    return this.funds;
  }
}

/** A seat that was sold. */
export class Ticket {
  static readonly indexes = { byCustomer: ["customer", "soldAt"] } as const;
  show = "";
  seat = "";
  customer = "";
  soldAt = new Date(0);

  issue(show: string, seat: string, customer: string): void {
    Object.assign(this, { show, seat, customer, soldAt: new Date() });
  }
}

export class Show {
  static readonly reads = ["taken"] as const;
  private seats = new Map<string, Seat>();

  /** The state of each seat that is not free. */
  taken(): Record<string, Seat["state"]> {
    return Object.fromEntries([...this.seats].map(([seat, { state }]) => [seat, state]));
  }

  /** Reserves a seat for `holdMs`. The timer is committed with the hold, so it survives any crash. */
  hold(seat: string, customer: string, holdMs: number): { price: number; until: Date } {
    if (this.seats.has(seat)) throw refusal(409, `${seat} is taken`);
    const until = new Date(Date.now() + holdMs);
    this.seats.set(seat, { state: "held", customer });
    schedule(this, "expire", { at: until, key: seat }, seat, customer);
    emit({ seat, state: "held", customer } satisfies SeatEvent);
    return { price: PRICE, until };
  }

  /** Sells a seat to the customer who holds it. If the payment throws, the hold and its timer remain. */
  buy(seat: string, customer: string): { balance: number } {
    const held = this.seats.get(seat);
    if (held?.state !== "held" || held.customer !== customer) throw refusal(409, `${customer} does not hold ${seat}`);
    this.seats.set(seat, { state: "sold", customer });
    unschedule(this, seat);
    objectOf(Ticket, `${idOf(this)}/${seat}`).issue(idOf(this), seat, customer);
    emit({ seat, state: "sold", customer } satisfies SeatEvent);
    return { balance: objectOf(Account, customer).pay("box-office", PRICE) };
  }

  expire(seat: string, customer: string): void {
    this.seats.delete(seat);
    emit({ seat, state: "free", customer } satisfies SeatEvent);
  }
}

/** An error that Fastify answers with this HTTP status. */
function refusal(statusCode: number, message: string): Error {
  return Object.assign(new Error(message), { statusCode });
}
