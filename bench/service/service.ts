/** A line of an order. */
export interface Line {
  readonly sku: string;
  readonly quantity: number;
  readonly cents: number;
}

/** What a web shop asks of its store. Orders are indexed by their customer, and by their number, which is unique. */
export interface Service {
  /** Stores an order that is paid already. */
  fill(id: string, number: number, customer: string, lines: Line[]): Promise<unknown>;
  /** Called after the last `fill`. */
  filled?(): Promise<unknown>;
  /** Stores an order once for a key, with a timer that lets it expire, and a task that charges it and marks it as paid. */
  place(id: string, number: number, customer: string, lines: Line[], key: string): Promise<unknown>;
  /** Adds a line once for a key, and emits an event. An order keeps its last five lines. */
  add(id: string, line: Line, key: string): Promise<unknown>;
  view(id: string): Promise<unknown>;
  /** A customer's 20 latest orders. */
  list(customer: string): Promise<readonly unknown[]>;
  /** An order's events, and how many timers and tasks it has. @param events where a stream of events is cut off. */
  effects(id: string, events: number): Promise<{ events: unknown[]; timers: number; tasks: number }>;
  /** Resolves when the archive has every write so far. */
  archived?(): Promise<unknown>;
  /** Resolves when every peer has applied what is in a log now. */
  upToDate?(): Promise<void>;
  stop(): Promise<unknown>;
}

/** The requests of each load, from which one is drawn at a time. */
export const LOADS = {
  mix: ["view", "view", "view", "view", "view", "list", "add", "add", "add", "place"],
  view: ["view"],
  list: ["list"],
  add: ["add"],
  place: ["place"],
} as const;

export const DAY_MS = 86_400_000;

export function totalOf(lines: readonly Line[]): number {
  return lines.reduce((sum, { quantity, cents }) => sum + quantity * cents, 0);
}
