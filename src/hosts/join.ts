import { randomUUID } from "node:crypto";
import { type Clock, sleep } from "../base/clock.ts";
import { tagged } from "../base/error-data.ts";
import { RaftError } from "../base/errors.ts";
import { OBJECT_VERSIONS } from "../machine/offers.ts";
import { is } from "./etcd.ts";
import { asText, type Code, decodeJson, encodeJson, type Guard, isSameCode, type Manifest } from "./layout.ts";
import { type KeyValue, type Outline, type PrefixClient, readOutline } from "./stored-log.ts";

/** How long hosts running the old code may take for each chunk of their final snapshot, in milliseconds. */
const HAND_OVER_MS = 60_000;
const POLL_MS = 200;

/** Where a host starts reading. */
export interface StartPoint {
  readonly outline: Outline;
  readonly guard: Guard;
  /** The revision of the guard. */
  readonly generation: number;
  /** Undefined if no snapshot has been written yet. */
  readonly manifest: Manifest | undefined;
}

interface JoinOptions extends PrefixClient {
  readonly clock: Clock;
  readonly host: string;
  /** The code of this host. */
  readonly code: Code;
  /** The id of the replicated state machine, if this host was up before. */
  readonly cluster: string | undefined;
}

/**
 * Finds the log, or creates it.
 *
 * New code must not apply commands written for old code, as it might reach a different state. So a host with newer code
 * closes the log, waits until a host with the old code has written a final snapshot, and starts from that.
 * @throws RaftError `ERR_INVALID_OPTION` if the prefix holds something else; `ERR_MACHINE_MODULE` if this code is older
 * than the log's, or no host with the log's code is up to write the final snapshot; `ERR_STORAGE_LOST` for the format
 * of a newer flotilla.
 */
export async function join(options: JoinOptions): Promise<StartPoint> {
  const { requests, layout, clock, code } = options;
  let progress = { chunks: -1, at: 0 };
  for (;;) {
    const outline = await readOutline(options);
    const found = outline.guard;
    if (found === undefined) {
      if (options.cluster !== undefined) throw lost();
      await create(options).catch(async (error) => {
        // A full etcd can still be read, so continue if the guard exists by now.
        if (!is(error, "noSpace") || (await readOutline(options)).guard === undefined) throw error;
      });
      continue;
    }
    const guard = decodeJson<Guard>(found.key, found.value);
    if (options.cluster !== undefined && options.cluster !== guard.cluster) throw lost();
    if (guard.isFilling) {
      throw new RaftError(
        "ERR_INVALID_OPTION",
        "etcd.prefix: a directory is being moved there; if the move was interrupted, run it again",
      );
    }
    if (guard.code === null) {
      await put(options, found, { ...guard, code });
      continue;
    }
    const manifest = outline.manifest && decodeJson<Manifest>(layout.manifest, outline.manifest.value);
    if (isSameCode(guard.code, code)) {
      if (!guard.isClosing) return { outline, guard, generation: found.mod_revision, manifest };
      // A host with newer code is waiting for the final snapshot, or has died. Reopen the log for this host.
      await put(options, found, { ...guard, isClosing: false });
      continue;
    }
    refuseOtherKind(guard.code, code);
    const isLogEmpty = (outline.head?.mod_revision ?? 0) <= (manifest?.generation ?? 0);
    const { count: hosts } = await requests.call("Range", { ...layout.hosts, count_only: true });
    // A deploy that ended without writing a command or a snapshot can be rolled back.
    const isUnused = isLogEmpty && hosts === 0 && manifest !== undefined && manifest.version < guard.code.version;
    refuseOlder(isUnused ? manifest.version : guard.code.version, guard.former, code);
    if (isLogEmpty) {
      const former = guard.code.hash === "" ? guard.former : [...guard.former, guard.code.hash];
      await put(options, found, { ...guard, code, former, isClosing: false }, outline.head?.mod_revision ?? 0);
      continue;
    }
    const { count: chunks } = await requests.call("Range", { ...layout.chunks(0), count_only: true });
    if (chunks !== progress.chunks) progress = { chunks, at: clock.now() };
    if (hosts === 0 || clock.now() - progress.at > HAND_OVER_MS) {
      // The last host may have written the snapshot and stopped since the outline was read.
      if ((await readOutline(options)).manifest?.mod_revision !== outline.manifest?.mod_revision) continue;
      if (guard.isClosing) await put(options, found, { ...guard, isClosing: false });
      const message =
        "the log in etcd has commands from another version of the state machine, and no host with that version is up. " +
        "Start the app once more with the previous version, and stop it with stop(); then start it with this one";
      throw tagged(new RaftError("ERR_MACHINE_MODULE", message), "no-former-host");
    }
    if (!guard.isClosing) await put(options, found, { ...guard, isClosing: true });
    await sleep(clock, POLL_MS);
  }
}

/** The history that this host knows was replaced by another. The app must decide whether to continue with it. */
export function lost(): RaftError {
  return new RaftError(
    "ERR_STORAGE_LOST",
    "the log of this state machine is no longer in etcd: the keys were deleted, or etcd was restored from an older backup",
  );
}

/** Objects and plain state machines never take over from each other. Old objects have a hash. */
function refuseOtherKind(current: Code, code: Code): void {
  const isObject = ({ version, hash }: Code) => version >= OBJECT_VERSIONS || hash !== "";
  const problem =
    current.version >= OBJECT_VERSIONS && !isObject(code)
      ? "it holds a replicated object; open that with replicate(), or give the state machine a prefix of its own"
      : code.version >= OBJECT_VERSIONS && !isObject(current)
        ? "it holds a state machine that is not a replicated object; give the object a prefix of its own"
        : undefined;
  if (problem !== undefined) throw new RaftError("ERR_INVALID_OPTION", `etcd.prefix: ${problem}`);
}

function refuseOlder(version: number, former: readonly string[], code: Code): void {
  const wasReplaced = code.hash !== "" && former.includes(code.hash);
  if (code.version >= version && !wasReplaced) return;
  throw new RaftError(
    "ERR_MACHINE_MODULE",
    `a newer version of the state machine has taken over in etcd: it has version ${version}, but this is version ` +
      `${code.version}. To go back to this code, raise its version`,
  );
}

async function create({ requests, layout, host, code }: JoinOptions): Promise<void> {
  const guard = { cluster: randomUUID(), code, former: [], isClosing: false, by: host };
  const { succeeded, responses } = await requests.call("Txn", {
    compare: [{ target: "CREATE", result: "EQUAL", ...layout.everything, create_revision: 0 }],
    success: [{ request_put: { key: layout.guard, value: encodeJson(guard) } }],
    failure: [
      { request_range: { key: layout.guard, keys_only: true } },
      { request_range: { ...layout.everything, limit: 1, keys_only: true } },
    ],
  });
  const [created, other] = responses.map(({ response_range }) => response_range?.kvs[0]);
  if (!succeeded && created === undefined) throw occupied(other?.key ?? "");
}

/** The error for a prefix that holds something else. @param key one of its keys. */
export function occupied(key: string): RaftError {
  return new RaftError(
    "ERR_INVALID_OPTION",
    `etcd.prefix: expected a prefix without other keys, but found the key ${asText(key)}`,
  );
}

/** Replaces the guard, unless another host already has. @param head the revision that the head must still have. */
async function put(
  { requests, layout, host }: JoinOptions,
  { mod_revision }: KeyValue,
  guard: Guard,
  head?: number,
): Promise<void> {
  await requests.call("Txn", {
    compare: [
      { target: "MOD", result: "EQUAL", key: layout.guard, mod_revision },
      ...(head === undefined
        ? []
        : [{ target: "MOD", result: "EQUAL", key: layout.head, mod_revision: head } as const]),
    ],
    success: [{ request_put: { key: layout.guard, value: encodeJson({ ...guard, by: host }) } }],
  });
}
