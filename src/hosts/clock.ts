/** The clocks of a host. The simulator substitutes virtual ones. */
export interface Clock {
  /** Monotonic time in milliseconds. */
  now(): number;
  /** Milliseconds since 1970. */
  wall(): number;
  delay(ms: number): Promise<void>;
}
