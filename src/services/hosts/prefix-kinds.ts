import { RaftError } from "../../base/errors/errors.ts";
import { OBJECT_VERSIONS } from "../../machine/offers.ts";
import {
  commandsOf,
  type Kinds,
  otherKind,
  otherWritersOfLog,
  otherWritersOfState,
  overlap,
} from "../../machine/release/kind-rules.ts";
import type { StateMachineKind } from "../../machine/release/kinds.ts";
import { INITIAL_STATE } from "../../storage/backup/backup-format.ts";
import { asText, type Code } from "./layout.ts";
import { type PrefixReader, readPages, type StartPoint, stampLog } from "./log/stored-log.ts";

/*
 * A prefix belongs to one kind of state machine, by the rules for a directory: see cluster/deploy/kind-check.ts. The guard
 * has the record. A prefix that has hosts counts as having data.
 */

/** How to open the data of each kind. */
const ADVICE: Readonly<Record<StateMachineKind, string>> = {
  map: "use Host.start without the option machine",
  "durable-map": "pass machine: durableKeyValueMap to Host.start",
  objects: "it holds objects, so use open() or replicate()",
  etcd: "move it to a directory, and use startEtcd() or `flotilla etcd`",
  own: "pass its module to Host.start as the option machine",
};

/**
 * Checks that a state machine may use a prefix.
 * @param hasHosts whether any host is up.
 * @returns the kinds that the guard is to record.
 * @throws RaftError `ERR_INVALID_OPTION` if only one of the two is the store of objects, `ERR_MACHINE_MODULE` for
 * another kind; Replaced; EtcdError
 */
export async function admitKinds(
  place: PrefixReader & { readonly code: Code; readonly kinds: Kinds },
  start: StartPoint,
  hasHosts: boolean,
): Promise<Kinds | undefined> {
  const { layout, code, kinds } = place;
  const { guard, manifest } = start;
  if (guard.code !== null) keepObjectsApart(guard.code, code);
  if (guard.kinds !== undefined && overlap(guard.kinds, kinds)) return kinds;
  const guessed = await otherWriters(place, start, kinds);
  if (guessed === undefined && manifest === undefined && !hasHosts) return kinds;
  const [writer] = guard.kinds ?? guessed ?? [];
  if (writer === undefined) return undefined;
  throw otherKind(`the prefix ${JSON.stringify(asText(layout.prefix))} in etcd`, writer, kinds, ADVICE, "prefix");
}

/** The kinds that may have written the data; none if a machine of `kinds` may have. Undefined if nothing tells. */
async function otherWriters(
  place: PrefixReader,
  { outline, manifest }: StartPoint,
  kinds: Kinds,
): Promise<Kinds | undefined> {
  let first = otherWritersOfState(manifest?.version ?? 0, kinds);
  if (first !== undefined) return first;
  for await (const page of readPages(place, outline, manifest?.generation ?? 0)) {
    for (const batch of stampLog(page, INITIAL_STATE, place.layout)) {
      const writers = otherWritersOfLog(commandsOf(batch), manifest === undefined, kinds);
      if (writers?.length === 0) return writers;
      first ??= writers;
    }
  }
  return first;
}

/** Objects and plain state machines never take over from each other. Old objects have a hash. */
function keepObjectsApart(current: Code, code: Code): void {
  const isObject = ({ version, hash }: Code) => version >= OBJECT_VERSIONS || hash !== "";
  const problem =
    current.version >= OBJECT_VERSIONS && !isObject(code)
      ? "it holds a replicated object; open that with replicate(), or give the state machine a prefix of its own"
      : code.version >= OBJECT_VERSIONS && !isObject(current)
        ? "it holds a state machine that is not a replicated object; give the object a prefix of its own"
        : undefined;
  if (problem !== undefined) throw new RaftError("ERR_INVALID_OPTION", `etcd.prefix: ${problem}`);
}
