import type { Inputs, Outputs, OverloadsOf } from "./overloads.ts";

/** A command's position in the log. All peers pass the same context with the same command. */
export interface ApplyContext {
  /** The index of the command's log entry. Indexes ascend with gaps, since some log entries hold no command. */
  readonly index: number;
  /** The term of the command's log entry. */
  readonly term: number;
  /**
   * The leader's wall clock in milliseconds when it appended the command. It never decreases. `Date.now()` returns
   * the same value while the command is applied, and throws after 1,000,000 readings in one command. If the wall clock is
   * set back, this time advances at 90% of its speed until that has caught up.
   */
  readonly time: number;
  /**
   * The `version` of the state machine under which the command was accepted. It is lower than the running code's if a
   * peer replays the command after a deploy; see {@link StateMachine.appliesSince}.
   *
   * A peer always passes a number. The type lets a test leave it out of a context of its own.
   */
  // biome-ignore lint/suspicious/noExplicitAny: no other type is both optional to write and never undefined to read.
  readonly version?: any;
}

/**
 * A state machine. Every peer has an instance in its own thread, and all instances apply the same commands in the same
 * order. So they must reach the same state: `apply` must be deterministic. It must not depend on anything outside the
 * instance, or on an iteration order that depends on anything but the commands.
 *
 * In `apply`, `Date` and `performance.now` are frozen at `context.time`, and `Math.random`, `crypto.randomUUID` and
 * `crypto.getRandomValues` return the same values on every peer. The latter two are unpredictable to whoever cannot read
 * the cluster's data. `crypto.randomBytes`, `randomInt` and `randomFill` throw. Other sources, such as `process.hrtime`,
 * differ between peers and must not be used.
 * In the other methods, `performance.now` also counts from 1970, and never decreases.
 *
 * The class is the default export of its module. Each peer calls `new Class(options)` when it starts, and again for a
 * snapshot from its leader; see {@link StateMachine.restore}. Each instance gets its own copy of the options.
 */
export interface StateMachine<Command = unknown, Result = unknown, Query = unknown, Answer = unknown> {
  /**
   * The version of the machine, a whole number. Default 0. The log records it for each command, and a peer refuses
   * snapshots of a higher version. Raise it when the format of snapshots changes, or when `apply` must tell old commands from
   * new ones.
   */
  readonly version?: number;
  /**
   * The oldest version whose commands this code still applies as they were meant, by looking at `context.version`. It matters
   * only where the previous code cannot apply them, as in a restored backup. A start that would replay older commands, or
   * newer ones than `version`, is refused with `ERR_MACHINE_MODULE`. So is a value that is not a whole number from 0 to `version`.
   * Default: `version`. A subclass of a built-in map that inherits its `version` applies all commands that the map applies.
   */
  readonly appliesSince?: number;
  /**
   * Declares that later commands cannot change what the generator of `snapshot` yields. The peer then applies commands
   * while it reads the chunks, and does not hold them all in memory. A subclass inherits it. Default false.
   */
  readonly frozenView?: boolean;
  /**
   * Applies a command and returns its result. It must be synchronous: a promise is reported as an error.
   *
   * An error that it throws is the command's result too, on every peer. The caller finds its `code` and its other plain
   * fields in `cause`. Changes made before the throw stay, so check everything before the first change.
   *
   * A result may hold the same values as a command. The peer encodes it at once, so it may be a part of the state.
   */
  apply(command: Command, context: ApplyContext): Result;
  /**
   * Applies a command without decoding it: the command is the MessagePack in `bytes` from `start` to `end`. The peer
   * calls this first, and `apply` only if it returns undefined. Both must produce the same result and the same state.
   *
   * The bytes belong to the log, which frees them. Do not write to them, and copy what you keep.
   *
   * A subclass that overrides `apply` must override this method too. Otherwise the peer calls only `apply`.
   * @returns the result; or undefined to fall back to `apply`, in which case the state must be unchanged.
   */
  applyEncoded?(bytes: Uint8Array, start: number, end: number, context: ApplyContext): Result | undefined;
  /** Answers a query from the state without changing it. It must be synchronous. */
  query(query: Query): Answer;
  /**
   * Prepares the machine for a query, for example by building an index when it is first needed. The peer calls this
   * before `query`, and takes one step of the iterator at a time, with commands and other queries in between. A step
   * should take a millisecond at most. When the iterator is done, the peer calls `query`.
   *
   * The preparation must not change the answer to any query. If it throws, the peer calls `query` at once.
   *
   * A subclass that overrides `query` must override this method too. Otherwise the peer calls only `query`.
   * @returns undefined if there is nothing to prepare.
   */
  prepareQuery?(query: Query): Iterator<unknown> | undefined;
  /**
   * Returns the whole state as bytes, or as an iterable of chunks. It must be synchronous.
   *
   * The peer copies bytes, and an array of them, at once, so they may be the live state. It reads a generator into memory
   * in steps, and applies no command meanwhile, unless the machine declares {@link StateMachine.frozenView}. A generator
   * may reuse one buffer for its chunks.
   */
  snapshot(): Uint8Array | Iterable<Uint8Array>;
  /**
   * Loads the state of a snapshot into a new instance. Only a machine with `beginRestore` keeps its instance, and so must
   * replace its whole state here.
   *
   * The bytes are those of `snapshot`, but may be split into different chunks, though never within a UTF-8 character.
   * The machine may keep the chunks.
   *
   * It is not called for a snapshot from when the machine was a {@link SimpleStateMachine}. That is assigned to its field
   * `state`, and the start is refused if there is no such field.
   *
   * It must have finished when it returns: a pending promise is an error.
   * @param chunks can be read once. A second pass throws.
   */
  restore(chunks: Iterable<Uint8Array>): void;
  /**
   * Begins to build a new state from a snapshot whose chunks arrive one by one, while the machine still applies
   * commands and answers queries. The new state must be the one that `restore` would build. Without this method, a
   * follower calls `restore` when the whole snapshot has arrived, and reads no messages until it returns.
   *
   * A subclass that overrides `restore` must override this method too. Otherwise the peer calls only `restore`.
   */
  beginRestore?(): Restoration;
}

/**
 * A state machine in memory that has no `snapshot`: flotilla stores its field `state`. The rules for `apply`, `query`
 * and the class are those of a {@link StateMachine}.
 *
 * Nothing else can hold state. After the constructor, flotilla copies `state` and freezes all other fields at every
 * depth, so a change of one throws. A start is refused with `ERR_MACHINE_MODULE` if the class has a `#private` field,
 * or a field that cannot be frozen, such as a `Map`. Move that into `state`, or a constant out of the class.
 *
 * A peer answers no call while it encodes `state`, so beyond about 2 MB a leader hands over before a periodic snapshot.
 * Beyond about 100 MB, use a {@link DurableStateMachine}.
 */
export interface SimpleStateMachine<Command = unknown, Result = unknown, Query = unknown, Answer = unknown>
  extends Pick<StateMachine<Command, Result, Query, Answer>, "version" | "appliesSince" | "apply"> {
  /**
   * The whole state, which may be changed in place or assigned. It may hold what a replicated object may: primitives
   * other than symbols, plain objects, arrays, `Map`, `Set`, `Date`, typed arrays, and instances of the classes in
   * `static classes`, also shared and in cycles. Any other value refuses the start if it is in the initial state. Later
   * it fails each snapshot with its path, and the log is kept.
   *
   * A key that a deploy adds to a plain object of the initial state, at any depth, gets its initial value once, unless
   * the stored object has that key. A key that a command has deleted stays deleted. The items of an array get no keys.
   *
   * Unless `migrate` is about to run, new code is refused with `ERR_MACHINE_MODULE` if an object of the initial state has
   * both lost and gained a key, or is of another kind. If `options` have changed too, only the keys in an object literal count.
   * It is also refused if, after any `migrate`, a stored instance's class is not listed, or initializes a field that the
   * instance lacks.
   */
  state: unknown;
  /**
   * Answers a query from the state without changing it. It must be synchronous. Without it, every query fails. Tests fail on
   * a query that changes `state`; a peer undoes only some such changes.
   */
  query?(query: Query): Answer;
  /**
   * Changes `state` after it was loaded from a snapshot of the lower version `from`, and has got its new keys. It must be
   * synchronous and deterministic. A start tries it on a copy first, and fails if it throws, reads the clock, draws a random
   * number, returns another object than `state`, or is new under the same `version`. Commands that are replayed see the migrated state, and all peers then continue from one peer's state.
   */
  migrate?(from: number): void;
  /**
   * Sets `state` from a snapshot that the machine's own `snapshot` wrote, before that method was deleted. A start that
   * finds such a snapshot is refused without it. See {@link StateMachine.restore}.
   */
  restore?(chunks: Iterable<Uint8Array>): void;
}

/**
 * A new state that is built from the chunks of a snapshot. The machine keeps its old state until `finish`, and the peer
 * may drop the new one at any time. An error thrown here means that the snapshot cannot be restored. `restore` must
 * throw for that snapshot too.
 */
export interface Restoration {
  /** Adds the next chunk, which is split as for `restore` and may be kept. A pending promise is an error. */
  add(chunk: Uint8Array): void;
  /**
   * Replaces the machine's state with the new one. The peer calls this after the last chunk. A throw must change
   * nothing. A pending promise is an error.
   */
  finish(): void;
}

/** Reads a durable state: values under string keys, in the order of the keys' UTF-16 units. */
export interface StateReader {
  /**
   * Returns a copy of the value at `key`; undefined if there is none.
   * @throws Error for a key that cannot be stored, see {@link StateWriter.put}.
   */
  get(key: string): unknown;
  /**
   * Iterates over keys and values in order. If a command writes while it iterates, it sees the writes to the keys that
   * it has not reached yet.
   * @param range the keys to read. Default: all.
   * @throws TypeError if the range is no object, or has an unknown property or a value of a wrong type.
   */
  entries(range?: StateRange): Iterable<readonly [key: string, value: unknown]>;
}

/** A range of keys of a durable state. A key must meet all the conditions that are given. */
export interface StateRange {
  /** Only keys that begin with this string. */
  readonly prefix?: string | undefined;
  /** Only this key and those after it. */
  readonly from?: string | undefined;
  /** Only keys before this one. */
  readonly to?: string | undefined;
  /** Whether to read the keys from the last to the first. Default false. */
  readonly reverse?: boolean | undefined;
}

/** Reads and changes a durable state for one command. Writes throw unless `apply` or `migrate` is running. */
export interface StateWriter extends StateReader {
  /**
   * Stores a value, which is encoded immediately.
   * @param key a string of at most 1,200 bytes in UTF-8, without lone surrogates. It may be empty.
   * @param value anything that a command may hold, except undefined.
   * @throws Error for any other key and for undefined; RaftError `ERR_INVALID_COMMAND` for a value that cannot be
   * encoded.
   */
  put(key: string, value: unknown): void;
  /** Removes the value at `key`. @returns whether there was one. */
  delete(key: string): boolean;
}

/**
 * A state machine whose state is in the peer's store, not in the memory of its thread. The state may be larger than
 * memory, and a restarted peer has it immediately: it replays only the entries since its last write-back. In exchange,
 * reads go to the store, and every value is encoded.
 *
 * `apply` must be as deterministic as that of a {@link StateMachine}. No result may depend on the machine's own fields.
 *
 * The peer buffers the commands' writes in memory for up to about 5 s, and writes them back together. The commands are
 * already in the log, so after a crash the peer replays them on the on-disk state. The peer takes snapshots of the
 * state itself.
 */
export interface DurableStateMachine<Command = unknown, Result = unknown, Query = unknown, Answer = unknown> {
  /** Marks the machine as durable. */
  readonly durable: true;
  /**
   * The version of the machine, a whole number. Default 0. Raise it when the format of the state changes, or as for
   * {@link StateMachine.version}. A state of a higher version is refused; for a lower one see `migrate`.
   */
  readonly version?: number;
  /** See {@link StateMachine.appliesSince}. */
  readonly appliesSince?: number;
  /**
   * Applies a command and returns its result. It must be synchronous. If it throws, the error is the command's result,
   * and everything that it wrote is undone. A returned promise is reported as an error, and its writes are undone too.
   */
  apply(command: Command, context: ApplyContext, state: StateWriter): Result;
  /** Answers a query from the state. It must be synchronous. */
  query(query: Query, state: StateReader): Answer;
  /**
   * Migrates the state from version `from` to the higher version `to`. It must be synchronous and deterministic. All its
   * writes stay in memory until it returns. If it throws, the start fails, and the previous version can be started again.
   *
   * It runs at the log entry where the version changes, with that entry's time and random numbers.
   * Earlier commands see the old state, and queries wait for the new one. A peer that replays several deploys calls it for
   * each, so `to` may be lower than `version`. Without this method, a state from `appliesSince` on is used as it is,
   * and an older one is refused.
   */
  migrate?(from: number, state: StateWriter, to: number): void;
  /**
   * Notifies the machine that its state is now the one after log entry `index`. The peer calls it on startup, when a
   * leader's snapshot has replaced the state, and after a migration at a log entry. Create the machine's in-memory data here, such as a cache.
   * The peer does not wait for a promise, and warns of one.
   */
  opened?(state: StateReader, index: number): void;
}

/** A state machine as a replica runs it. One with only `state` has been given the methods that it lacks. */
export type AnyStateMachine = StateMachine | DurableStateMachine;

/** A state machine as its class declares it. */
export type DeclaredMachine = AnyStateMachine | SimpleStateMachine;

/** The class that the module of a state machine exports by default. */
export type StateMachineClass = new (options?: unknown) => DeclaredMachine;

// TypeScript infers these four from a method's last overload, or from its only signature.
export type LastCommand<M> = M extends { apply(command: infer Command, ...others: never[]): unknown } ? Command : never;
export type LastResult<M> = M extends { apply(...args: never[]): infer Result } ? Result : never;
export type LastQuery<M> = M extends { query(query: infer Query, ...others: never[]): unknown } ? Query : never;
export type LastAnswer<M> = M extends { query(...args: never[]): infer Answer } ? Answer : never;

/** The commands that a state machine accepts, in any overload of `apply`. `Machine` is the type of an instance. */
export type CommandOf<Machine> = LastCommand<Machine> | Inputs<OverloadsOf<Machine, "apply">>;

/** What a state machine's `apply` returns, in any overload. */
export type ResultOf<Machine> = LastResult<Machine> | Outputs<OverloadsOf<Machine, "apply">>;

/** The queries that a state machine accepts, in any overload of `query`. */
export type QueryOf<Machine> = LastQuery<Machine> | Inputs<OverloadsOf<Machine, "query">>;

/** What a state machine's `query` returns, in any overload. */
export type AnswerOf<Machine> = LastAnswer<Machine> | Outputs<OverloadsOf<Machine, "query">>;
