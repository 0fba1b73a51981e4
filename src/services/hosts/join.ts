import { randomUUID } from "node:crypto";
import { RaftError } from "../../base/errors/errors.ts";
import { sleep } from "../../base/time/clock.ts";
import { overlap } from "../../machine/release/kind-rules.ts";
import { is } from "./connection/etcd.ts";
import { newPast } from "./constructor-seed.ts";
import {
  asText,
  decodeJson,
  encodeJson,
  type Guard,
  isSameCode,
  type Layout,
  type Manifest,
  PREFIX_FORMAT,
} from "./layout.ts";
import { Replaced, readOutline, type StartPoint } from "./log/stored-log.ts";
import { admitKinds } from "./prefix-kinds.ts";
import { EXPIRY_MS, EXPIRY_POLL_MS, readHosts } from "./presence.ts";
import { claim, replaceGuard, Takeover, type TakeoverOptions } from "./takeover.ts";

interface JoinOptions extends TakeoverOptions {
  /** The id of the replicated state machine, if this host was up before. */
  readonly cluster: string | undefined;
}

/**
 * Finds the log, or creates it. A log of other code is taken over; see {@link Takeover}.
 *
 * A guard of an earlier format is raised once its hosts are gone, and a start from its data has been rehearsed. So a
 * refused start leaves the prefix to the build that wrote it. One of that build's hosts may have lost its key, or be just
 * starting. The new guard fences off its writes, and it stops since it cannot read that guard.
 * @returns a start point whose guard has the current format.
 * @throws RaftError `ERR_INVALID_OPTION` if the prefix holds something else, or hosts of an earlier format stay up;
 * `ERR_STORAGE_LOST` for a later format; as {@link admitKinds} and {@link Takeover.step} do.
 */
export async function join(options: JoinOptions): Promise<StartPoint> {
  const { code, release, clock, layout } = options;
  const takeover = new Takeover(options);
  /** When the keys of the earlier format's hosts have expired, if those were killed. */
  let expiredAt: number | undefined;
  for (;;) {
    const start = await findOrCreate(options);
    const { guard } = start;
    try {
      const hosts = await readHosts(options);
      const kinds = await admitKinds(options, start, hosts.length > 0);
      const isEarlier = guard.format < PREFIX_FORMAT;
      if (isEarlier && hosts.length > 0) {
        expiredAt ??= clock.now() + EXPIRY_MS;
        if (clock.now() >= expiredAt) throw usedByEarlierBuild(layout, guard);
        await sleep(clock, EXPIRY_POLL_MS);
      } else if (!isSameCode(guard.code, code)) await takeover.step(start, hosts, kinds);
      else if (isEarlier || guard.codeHash !== release?.machine.code) await takeover.stepInVersion(start);
      // A host with newer code is waiting for the final snapshot, or has died. Reopen the log for this host.
      else if (guard.isClosing) await replaceGuard(options, start, { isClosing: false });
      else if (kinds !== undefined && !overlap(kinds, guard.kinds ?? [])) await claim(options, start, { kinds });
      else return start;
    } catch (error) {
      if (!(error instanceof Replaced)) throw error;
    }
  }
}

function usedByEarlierBuild({ prefix }: Layout, { format }: Guard): RaftError {
  return new RaftError(
    "ERR_INVALID_OPTION",
    `etcd.prefix: ${JSON.stringify(asText(prefix))} is in use by an earlier version of flotilla with format ${format}, ` +
      `and this one has ${PREFIX_FORMAT}; stop its hosts first, or use the same version`,
  );
}

async function findOrCreate(options: JoinOptions): Promise<StartPoint> {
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
    const manifest = outline.manifest && decodeJson<Manifest>(outline.manifest.key, outline.manifest.value);
    return { outline, guard, generation: found.mod_revision, manifest };
  }
}

/** The history that this host knows was replaced by another. The app must decide whether to continue with it. */
export function lost(): RaftError {
  return new RaftError(
    "ERR_STORAGE_LOST",
    "the log of this state machine is no longer in etcd: the keys were deleted, or etcd was restored from an older backup",
  );
}

async function create({ requests, layout, host, code, release, kinds }: JoinOptions): Promise<void> {
  const owner = { code, codeHash: release?.machine.code, kinds };
  const guard = { cluster: randomUUID(), past: newPast(), ...owner, former: [], isClosing: false, by: host };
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
