import { errorTagOf } from "../../../base/errors/error-data.ts";
import type { RaftError } from "../../../base/errors/errors.ts";
import { type Admission, admit } from "../../../cluster/deploy/admit.ts";
import { checksOf } from "../../../cluster/deploy/checks.ts";
import type { Release } from "../../../cluster/deploy/release.ts";
import { reviewStore } from "../../../cluster/deploy/review-store.ts";
import { checkShape } from "../../../cluster/deploy/shape-check.ts";
import type { StoredVersions } from "../../../cluster/deploy/version-check.ts";
import type { LogAhead } from "../../../cluster/deploy/version-tracker.ts";
import { withAdvice } from "../../../cluster/directory/advice.ts";
import { drawSecret } from "../../../machine/release/secret.ts";
import {
  type Declaration,
  formatVersionMark,
  lastCommandIn,
  markIn,
  VersionScanner,
} from "../../../machine/release/versions.ts";
import { splitContent } from "../../../machine/snapshot-content.ts";
import type { AnyStateMachine } from "../../../machine/state-machine.ts";
import { type Batch, EntryKind, packEntries } from "../../../raft/entry.ts";
import type { Guard, Manifest } from "../layout.ts";

/*
 * The versions of a user's state machine in the log of a prefix; see machine/release/versions.ts.
 *
 * A host puts a version mark before its commands, in the same put, unless the mark in force has its version and
 * its hash. Earlier builds have stored logs without marks, and manifests without the version in force. The commands
 * after such a manifest are unrecorded up to the next mark, and the guard tells their version.
 *
 * A host that has replayed commands of other code, with `checkReplay: false`, writes its mark before it is up. That mark
 * accepts them, so later starts of its code need no option, on etcd or after a move.
 */

const ON_ETCD =
  "On etcd, the stop() of the last host takes the place of snapshot(), once its version has accepted a command";
const BESIDE_HOSTS =
  "On etcd, the stop() of the last host takes that snapshot. While hosts of the previous code are up, any higher " +
  "version can take over from them";

/** The version of the unrecorded commands after the snapshot of a generation. Undefined if the guard has no code yet. */
export function unrecordedVersion({ code, unrecorded }: Guard, generation = 0): number | undefined {
  if (unrecorded?.generation === generation) return unrecorded.version;
  return code === null ? undefined : Number(code.version) || 0;
}

/**
 * Checks that a state machine may start from a snapshot and the log after it.
 * @returns also whether it would replay commands of other code, which needs a release that does not check that.
 * @throws RaftError as `admit` does.
 */
export function checkLog(
  { machine, checks }: Release,
  guard: Guard,
  manifest: Manifest | undefined,
  log: readonly Batch[],
): Admission & { readonly hasOtherCode: boolean } {
  const known = unrecordedVersion(guard, manifest?.generation);
  const stores = [storeOf(machine, guard, manifest, log)];
  const { previous, warning } = admitVersions(machine, stores);
  const refusal = refusalOfCode(machine, stores);
  if (refusal !== undefined && checks.code) throw withAdvice(refusal, BESIDE_HOSTS);
  return { previous: known ?? previous, warning: warning && onEtcd(warning), hasOtherCode: refusal !== undefined };
}

/**
 * Checks that a state machine fits the snapshot of its field `state`.
 * @param instance a new one of that machine.
 * @throws RaftError as `checkShape` does.
 */
export function checkSnapshot(
  release: Release,
  instance: AnyStateMachine,
  found: { guard: Guard; manifest: Manifest; log: readonly Batch[]; chunks: readonly Uint8Array[] },
): void {
  const store = storeOf(release.machine, found.guard, found.manifest, found.log);
  // A machine's own `restore` may change its chunks.
  const read = () => splitContent(found.chunks.map((chunk) => new Uint8Array(chunk))).machine;
  checkShape(release, [{ ...store, objections: reviewStore(instance, release.machine, store, read) }]);
}

function storeOf(
  machine: Declaration,
  guard: Guard,
  manifest: Manifest | undefined,
  log: readonly Batch[],
): StoredVersions {
  const known = unrecordedVersion(guard, manifest?.generation);
  const runs = [...log.reduce((scanner, batch) => scanner.add(batch), new VersionScanner()).runs];
  // This stands for the mark that the next command will follow.
  const index = Number.MAX_SAFE_INTEGER;
  if (known !== undefined) runs.push({ index, mark: { version: machine.version, previous: known }, lastCommand: 0 });
  return { name: "the prefix in etcd", state: manifest, runs };
}

function admitVersions(machine: Declaration, stores: readonly StoredVersions[]): Admission {
  try {
    return admit({ machine, checks: checksOf(false) }, stores);
  } catch (error) {
    throw onEtcd(error as RaftError);
  }
}

/** Why a state machine whose versions are admitted is refused if its code is checked too. Undefined if it is not. */
function refusalOfCode(machine: Declaration, stores: readonly StoredVersions[]): RaftError | undefined {
  try {
    admit({ machine, checks: checksOf(true) }, stores);
    return undefined;
  } catch (error) {
    return error as RaftError;
  }
}

function onEtcd(error: RaftError): RaftError {
  return errorTagOf(error) === "needs-snapshot" ? withAdvice(error, ON_ETCD) : error;
}

/** What a replica needs to know of the versions in the log, and the mark that its host has to write. */
export class LogVersions implements LogAhead {
  readonly release: Release;
  readonly #machine: Declaration;
  /** See {@link unrecordedVersion}. */
  assumed = 0;
  /** Whether a command of the state machine's own version was applied. */
  hasOwnCommands = false;
  /** Whether the start has found commands of other code, and no mark of this code has accepted them yet. */
  owesAcceptance = false;
  /** The version of the next command. */
  #inForce = 0;
  /** The log as it was at the start, until that is applied. No later entry changes the meaning of an earlier one. */
  #ahead: readonly Batch[] = [];
  /** Whether the last mark or snapshot has the state machine's version and hash. */
  #isMarked = false;

  constructor(release: Release) {
    this.release = release;
    this.#machine = release.machine;
  }

  /**
   * The replica is about to apply the log after a snapshot.
   * @returns a warning for the operator. @throws RaftError as {@link checkLog} does.
   */
  begin(guard: Guard, manifest: Manifest | undefined, log: readonly Batch[]): RaftError | undefined {
    const { previous, warning, hasOtherCode } = checkLog(this.release, guard, manifest, log);
    this.owesAcceptance = hasOtherCode;
    this.assumed = previous;
    this.#ahead = log;
    this.#inForce = manifest?.commandVersion ?? previous;
    this.#isMarked = this.#isOwn(manifest?.commandVersion, manifest?.commandCode);
    return warning;
  }

  /** The replica has applied that log. */
  caughtUp(): void {
    this.#ahead = [];
  }

  *from(index: number): Generator<Batch> {
    for (const batch of this.#ahead) if (batch.lastIndex >= index) yield batch;
  }

  /** A batch was applied. */
  seen(batch: Batch): void {
    const mark = markIn(batch);
    if (mark === undefined) {
      this.hasOwnCommands ||= this.#inForce === this.#machine.version && lastCommandIn(batch) > 0;
      return;
    }
    this.#inForce = mark === "unrecorded" ? this.assumed : mark.version;
    this.#isMarked = mark !== "unrecorded" && this.#isOwn(mark.version, mark.code);
    // An acceptance in the log of the start did not cover all of its commands, or none would be owed.
    const isNew = this.#ahead.length === 0;
    if (isNew && this.#isMarked && mark !== "unrecorded" && mark.accepts) this.owesAcceptance = false;
  }

  #isOwn(version: number | undefined, code: string | undefined): boolean {
    return version === this.#machine.version && code === this.#machine.code;
  }

  /** A snapshot has replaced the commands that this host may have taken over. */
  snapshotted(guard: Guard, { generation }: Manifest): void {
    this.assumed = unrecordedVersion(guard, generation) ?? this.assumed;
  }

  /** The mark that must precede this host's next commands, unless the log has it. */
  missingMark(): Uint8Array | undefined {
    return this.#isMarked ? undefined : this.mark();
  }

  /** Packs a mark of the state machine, with a new secret. */
  mark(): Uint8Array {
    const data = formatVersionMark(this.#machine, this.assumed, drawSecret(), this.owesAcceptance);
    return packEntries(EntryKind.noop, [Buffer.from(data)]);
  }
}
