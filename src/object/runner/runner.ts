import type { RaftError } from "../../base/errors.ts";
import type { Lines } from "../store/protocol.ts";
import type { Classes } from "../values/classes.ts";

/** A call of a method. */
export interface Invocation {
  readonly method: string;
  /** The arguments: as they are if all are primitives, otherwise serialized. */
  readonly given: readonly unknown[] | string;
  /** Whether the method is listed in `reads`. */
  readonly isRead: boolean;
}

/** The outcome of a call: a primitive result, a serialized result, or an error. */
export type Outcome =
  | string
  | number
  | bigint
  | boolean
  | null
  | undefined
  | { readonly serialized: string }
  | { readonly thrown: unknown };

/** The effects of running a batch of calls. */
export interface Batch {
  /**
   * The outcomes of a prefix of the calls. A batch ends early when it gets large or slow, and the rest have not run.
   */
  readonly outcomes: readonly Outcome[];
  readonly rows: Lines;
  readonly events: readonly string[];
}

/** What an app knows of the class. */
export interface Description {
  readonly methods: readonly string[];
  readonly reads: readonly string[];
  readonly classes: Classes;
}

/**
 * Holds the instance and runs its methods, in this thread or another. Operations take effect in the order in which they
 * are called. A batch with changes is followed by `keep` or `rollBack`, and until then only by `peek`.
 */
export interface Runner {
  /** False before `load`, and after the instance was lost. Then only `load` may be called. */
  readonly isLoaded: boolean;
  /**
   * Creates a new instance with the stored rows, of which later ones replace earlier ones if `mayRepeat`.
   * @throws RaftError `ERR_MACHINE_MODULE`
   */
  load(rows: readonly Lines[], mayRepeat: boolean): void | Promise<void>;
  /** Applies what other executors have committed. If one has migrated the object, the instance is lost. */
  patch(rows: Lines): void | Promise<void>;
  /**
   * Adapts the stored object to this class: adds the constructor's new fields, and migrates. The result must be
   * committed before the instance's first `run`.
   * @throws RaftError `ERR_MACHINE_MODULE`
   */
  adopt(): Batch | Promise<Batch>;
  run(calls: readonly Invocation[]): Batch | Promise<Batch>;
  /**
   * Runs reads on the committed state while a batch is in flight.
   * @returns the outcomes of a prefix of them.
   */
  peek(calls: readonly Invocation[]): readonly Outcome[] | Promise<readonly Outcome[]>;
  keep(): void;
  rollBack(): void | Promise<void>;
  /** Limits how long a call may still take, since the app is stopping. */
  hurry(): void;
  close(): void | Promise<void>;
}

/** Thrown by a runner whose thread has died. The operation had no effect. */
export class RunnerLost {
  /** The position of the running call among those of the operation. */
  readonly culprit: number | undefined;
  readonly error: RaftError;

  constructor(culprit: number | undefined, error: RaftError) {
    this.culprit = culprit;
    this.error = error;
  }
}
