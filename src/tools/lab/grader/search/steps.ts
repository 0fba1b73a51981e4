/** Names a message in flight. It usually names the same message after earlier steps are removed. */
export interface Address {
  /** The caller, the callee, the method, and whether it is a reply. */
  readonly channel: string;
  /** How many newer messages the channel has. */
  readonly age: number;
}

/** The peer's timers run until it sends requests, which are then exchanged. Whatever is not delivered stays in flight. */
export interface Round {
  readonly kind: "round";
  readonly peer: number;
  /** The peers that get the requests. */
  readonly reaches: readonly number[];
  /** How many messages follow each other: 1 for the requests, 2 for their replies too, 3 for the requests these cause. */
  readonly hops: number;
  /** How far the receivers' clocks move first, with no timer firing. A peer may refuse candidates until time has passed. */
  readonly pauseMs?: number;
}

/** A step of a run, as plain data. One that does not apply does nothing, so any list of steps is a legal run. */
export type Step =
  | Round
  | { readonly kind: "deliver" | "lose"; readonly message: Address }
  /** The newest requests to the peer arrive together, so that their handlers overlap. */
  | { readonly kind: "burst"; readonly peer: number; readonly count: number }
  /** All delayed messages to the peer arrive, the newest first. */
  | { readonly kind: "flush"; readonly peer: number }
  | { readonly kind: "timer" | "start" | "crash"; readonly peer: number }
  /** The peer will crash right after its `count`th save from now. */
  | { readonly kind: "crashAtSave"; readonly peer: number; readonly count: number }
  /** The peer's service will take a snapshot within each of its next `count` applies. */
  | { readonly kind: "snapshot"; readonly peer: number; readonly count: number };
