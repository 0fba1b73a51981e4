interface FailureOptions {
  /** The rule that was broken, with its place in the paper: "§5.2, Figure 2: a server votes at most once in a term". */
  readonly rule?: string | undefined;
  readonly peer?: number | undefined;
  /** Whether the peer is in an endless loop. Further tests would take long and find the same. */
  readonly isEndless?: boolean;
}

/** Why a solution fails a test. The message says what the peer did. */
export class Failure extends Error {
  override readonly name = "Failure";
  readonly rule: string | undefined;
  readonly peer: number | undefined;
  readonly isEndless: boolean;

  constructor(message: string, { rule, peer, isEndless = false }: FailureOptions = {}) {
    super(message);
    this.rule = rule;
    this.peer = peer;
    this.isEndless = isEndless;
  }
}
