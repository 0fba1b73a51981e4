import type { Durability } from "../storage/store.ts";
import type { Logger } from "./logger.ts";
import { KNOWN_OPTIONS, optionsSchema } from "./options-schema.ts";
import { invalidOption, parseStrictly } from "./parse-strictly.ts";
import type { Settings, Trace, Verify } from "./shared/settings.ts";

/** A state machine whose constructor takes options; see {@link SupervisorOptions.machine}. */
export interface MachineOptions {
  /** The module whose default export is the class of the state machine: a `file:` or `data:` URL, or a path. */
  readonly module: URL | string;
  /** The argument for the constructor of the class, in each peer's thread. It is copied as by `structuredClone`. */
  readonly options?: unknown;
}

/** When a crashed peer is started again, in the manner of OTP's supervisors. */
export interface RestartOptions {
  /**
   * How many crashes within `periodMs` are tolerated. After one more the peer is given up, so that a peer that always
   * crashes does not slow down the others for ever. 0 gives it up after the first crash, and Infinity never. Default
   * 10.
   */
  readonly intensity?: number | undefined;
  /** The time over which crashes are counted, in milliseconds. Default 10,000. */
  readonly periodMs?: number | undefined;
  /**
   * The shortest and the longest delay before a restart, in milliseconds. The delay doubles with each crash in the
   * period. Default [10, 1000].
   */
  readonly backoffMs?: readonly [number, number] | undefined;
}

/** The options of `Supervisor.start`. All are optional. */
export interface SupervisorOptions {
  /**
   * The number of peers, from 1 to 64, or their names. Numbered peers are called p1, p2, and so on.
   *
   * A cluster works as long as a majority of its peers does: 3 tolerate the loss of one, 5 of two. Every peer writes
   * every command. A name is also the name of a folder: up to 64 letters, digits, `_`, `-` and `.`, with no dot at the
   * beginning. A directory that holds a cluster must be opened with the same peers. Default 3.
   */
  readonly peers?: number | readonly string[] | undefined;
  /**
   * The folder of the cluster, in which each peer has a folder of its own. It is created if it does not exist. A
   * relative path starts at the working directory. One supervisor at a time can have it open. Default: a temporary
   * folder, which `stop()` removes.
   */
  readonly directory?: string | undefined;
  /**
   * The state machine of the peers: the module whose default export is a {@link StateMachineClass}, as a `file:` or
   * `data:` URL or as a path. A relative path starts at the working directory. It is a module and not a class because
   * each peer's thread loads it for itself. Default: the key-value map.
   */
  readonly machine?: URL | string | MachineOptions | undefined;
  /**
   * What an acknowledged command survives. "disk": a power failure, since peers wait until the disk has the data.
   * "process": the end of the process, but not that of the machine, since peers do not wait for the disk. Default
   * "disk".
   */
  readonly durability?: Durability | undefined;
  /**
   * The time between two heartbeats of a leader, in milliseconds. At most half of the shortest election timeout, so
   * that one late heartbeat causes no election. Default 50.
   */
  readonly heartbeatMs?: number | undefined;
  /**
   * The bounds of the random election timeout (§5.2), in milliseconds. The lower bound is the shortest time after which
   * followers replace a silent leader. Choose it longer than any stall of a thread or of the disk. A wider range makes
   * split votes rarer. Default [150, 300].
   */
  readonly electionMs?: readonly [number, number] | undefined;
  /**
   * How far the clocks of two peers may drift apart, as a part of the time that passes: 0 or more, and less than 1. It
   * shortens the lease by which a leader answers queries. The peers read the clock of one machine, which does not drift.
   * Choose a larger value only if you doubt that. Default 0.05.
   */
  readonly maxClockDrift?: number | undefined;
  /** When crashed peers are started again. false: only by `peer.start()`. */
  readonly restart?: RestartOptions | false | undefined;
  /**
   * The seed of the random timeouts and faults, an integer. The same seed gives the same random numbers, but not the
   * same run, since threads and disks take varying time. Default: a random one.
   */
  readonly seed?: number | undefined;
  /**
   * The largest encoded command or query in bytes, up to 64 MiB. Others wait behind a large one, since it is written
   * and sent as a whole. Default 1 MiB.
   */
  readonly maxCommandBytes?: number | undefined;
  /**
   * How many bytes of calls may wait for their answers in the app. Each call counts with its encoded size and 256 bytes
   * more. Further calls are rejected with `ERR_OVERLOADED`. This bounds memory when commands come faster than a
   * majority can write them. A waiting call takes 1 to 2 KB of the heap beside its data.
   *
   * The same limit holds at each peer, separately for commands, for queries, and for calls that the app gave up and the
   * peer has not answered. At least `maxCommandBytes`. Default 64 MiB.
   */
  readonly maxPendingBytes?: number | undefined;
  /**
   * The most entries that a peer applies between two snapshots of its state machine. The peers take turns. 0: only
   * `peer.snapshot()` takes snapshots.
   *
   * It bounds the log: up to twice as many entries are kept, and are applied again after a restart. A snapshot writes
   * the whole state, so choose a larger number for a larger state. Default 10,000.
   *
   * Unless it is 0, a snapshot is also due when the log since the last one exceeds both 64 MiB and four times the size of
   * that snapshot.
   */
  readonly snapshotEvery?: number | undefined;
  /**
   * How much of a used store is read before its peer starts for the first time. A process of its own reads it, because
   * a damaged file can end the process that reads it. A peer with a damaged store is given up with
   * `ERR_STORAGE_CORRUPT`, and the others start.
   * - "full": reads all pages and records, and makes one write. This takes some seconds for a million entries. `verify`
   *   events report the progress.
   * - "ends": reads only what a peer needs to start, and makes one write. This takes the same time for any size. Damage
   *   elsewhere is found later, and may then end the app.
   * - false: nothing.
   *
   * Default "full".
   */
  readonly verify?: Verify | undefined;
  /**
   * How long one call of the state machine may take, in milliseconds. 0: any time. After that the peer's thread is
   * ended with `ERR_MACHINE_STUCK` and started again. After the third time in a row at the same entry the peer is given
   * up.
   *
   * One call is one `apply`, one `query`, or the work of `snapshot` from one chunk to the next. `restore`, `migrate` and
   * `opened` begin anew with each chunk or record that they read, and may then take this time for each that they have
   * read, up to 60 times. Loading the module may always take 10 seconds. Choose a time far above the longest call on the busiest machine, and 0 when
   * you stop threads at breakpoints. Default 10,000.
   */
  readonly stuckMs?: number | undefined;
  /**
   * What each peer reports of its work, for tests and tools. "applied": an event `applied` with every command that it
   * applies. true: also an event `trace` with every step of the algorithm: messages received and sent, changes of role,
   * term and vote, writes and commits. Both reduce throughput. Default false.
   */
  readonly trace?: Trace | undefined;
  /**
   * A folder for recordings, which `flotilla/testing` can replay and check. Each start of a peer writes a file with
   * everything that its algorithm was given and did, commands included. The folder is created if it does not exist. A
   * relative path starts at the working directory.
   *
   * A file ends at 256 MiB. An existing file is never overwritten: a peer that finds its file there does not start.
   * Default: no recordings.
   */
  readonly record?: string | undefined;
  /**
   * How many bytes of the end of the log each peer keeps in memory. A follower that lags behind by less is served
   * without reading the disk. Default 16 MiB.
   */
  readonly cacheBytes?: number | undefined;
  /**
   * Takes a line for each event that an operator may want to read, in the thread that called `Supervisor.start`:
   * `error` when a peer is given up or hangs, or its disk is full; `warn` when a peer crashed or could not take a
   * snapshot; `info` for starts, stops and leaders; `debug` for snapshots. Default: none, and nothing is printed.
   */
  readonly logger?: Logger | undefined;
}

/** {@link SupervisorOptions}, checked and with all defaults. */
export interface ParsedOptions extends Settings {
  readonly peers: readonly string[];
  /** An absolute path. Undefined: a temporary directory. */
  readonly directory: string | undefined;
  readonly maxCommandBytes: number;
  readonly logger: Logger | undefined;
}

/** The part of the options that the cluster's threads need. The logger cannot be sent to a thread. */
export function settingsOf(options: ParsedOptions): Settings {
  const { peers: _peers, directory: _directory, maxCommandBytes: _bytes, logger: _logger, ...settings } = options;
  return settings;
}

/**
 * Checks the options and fills in the defaults.
 * @throws RaftError `ERR_INVALID_OPTION`. Its message names the option, what was expected and what was given. For an
 * unknown name it suggests the most similar option.
 */
export function parseOptions(options: unknown = {}): ParsedOptions {
  const output = parseStrictly(optionsSchema, KNOWN_OPTIONS, options);
  const { heartbeatMs, electionMs, maxCommandBytes, maxPendingBytes } = output;
  if (heartbeatMs * 2 > electionMs[0]) {
    throw invalidOption("heartbeatMs", `at most half of the shortest election timeout, ${electionMs[0]}`, heartbeatMs);
  }
  if (maxPendingBytes < maxCommandBytes) {
    throw invalidOption("maxPendingBytes", `at least maxCommandBytes, ${maxCommandBytes}`, maxPendingBytes);
  }
  return {
    ...output,
    directory: output.directory,
    record: output.record,
    logger: output.logger,
    machine: output.machine ?? { module: undefined, options: undefined },
  };
}
