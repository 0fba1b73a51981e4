/** One of a student's files, by its option: the Raft of lab 3, or the service of lab 4. */
export type SolutionFile = "raft" | "kv";

/** Whose code runs: a peer's Raft, a server, a clerk, or the top of a module. */
export interface Owner {
  /** The subject of a sentence, such as "Peer 1". */
  readonly subject: string;
  readonly file: SolutionFile;
  readonly peer?: number | undefined;
}

/** The owner of a peer's Raft or, without a peer, of code that belongs to none. */
export function raftOf(peer: number | undefined): Owner {
  return { subject: peer === undefined ? "The solution" : `Peer ${peer}`, file: "raft", peer };
}

/**
 * @param did such as "it began 1000 requests".
 * @param lines where the solution was at that moment.
 */
export function endlessLoop(owner: Owner, did: string, lines: readonly string[] = []): Failure {
  const message = [`${owner.subject} is in an endless loop: ${did}.`, ...lines].join("\n");
  return new Failure(message, { ...owner, isEndless: true });
}

interface FailureOptions {
  /** The file that is at fault. Default: "raft". */
  readonly file?: SolutionFile;
  /** The numbers of the clerks' operations that are involved. */
  readonly operations?: readonly number[];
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
  readonly file: SolutionFile;
  readonly operations: readonly number[];

  constructor(message: string, { rule, peer, isEndless = false, file = "raft", operations = [] }: FailureOptions = {}) {
    super(message);
    this.rule = rule;
    this.peer = peer;
    this.isEndless = isEndless;
    this.file = file;
    this.operations = operations;
  }
}

/** A solution's file cannot be loaded, or lacks the class. */
export class LoadError extends Error {
  override readonly name = "LoadError";
  readonly file: SolutionFile;

  constructor(message: string, file: SolutionFile) {
    super(message);
    this.file = file;
  }
}
