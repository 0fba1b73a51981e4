import {
  commandsOf,
  type Kinds,
  otherKind,
  otherWritersOfLog,
  otherWritersOfState,
  overlap,
} from "../../machine/release/kind-rules.ts";
import type { StateMachineKind } from "../../machine/release/kinds.ts";
import type { RecordStore } from "../../storage/tables/record-store.ts";

/*
 * Another kind of state machine would apply the log in its own way, and its next snapshot would replace the data.
 *
 * A store records the kinds of the machine that opens it while it has no data. One that has data but no record is from
 * an earlier version, and is judged by its commands at each start. It never gets a record, since a wrong guess would
 * lock the right machine out.
 */

type KindStore = Pick<RecordStore, "state" | "read" | "readMachineKinds">;

/** About how many bytes of the log are read at a time. The first command usually decides. */
const LOG_BYTES = 16 << 10;

/** How to open the data of each kind. */
const ADVICE: Readonly<Record<StateMachineKind, string>> = {
  map: "use Supervisor.start without the option machine",
  "durable-map": "pass machine: durableKeyValueMap to Supervisor.start",
  objects: "it holds objects, so use open() or replicate()",
  etcd: "use startEtcd() or `flotilla etcd`",
  own: "pass its module to Supervisor.start as the option machine",
};

/**
 * Checks that a state machine of these kinds may use a store. It changes nothing.
 * @param path the store's folder, for errors.
 * @returns whether the store must record the kinds, before the peer votes, appends or applies.
 * @throws RaftError `ERR_MACHINE_MODULE` if the store has the data of another kind; what the store throws.
 */
export function admitKinds(store: KindStore, kinds: Kinds, path: string): boolean {
  const recorded = store.readMachineKinds();
  if (recorded?.join() === kinds.join()) return false;
  const isEmpty = store.state.snapshot === undefined && commandsIn(store).next().done;
  if (isEmpty || (recorded !== undefined && overlap(recorded, kinds))) return true;
  const [writer] = recorded ?? otherWriters(store, kinds);
  if (writer === undefined) return false;
  throw otherKind(path, writer, kinds, ADVICE, "directory");
}

/** The kinds that may have written a store without a record. None if a machine of `kinds` may have. */
function otherWriters(store: KindStore, kinds: Kinds): Kinds {
  const { snapshot, applied } = store.state;
  const byVersion = otherWritersOfState((snapshot ?? applied)?.version ?? 0, kinds);
  return byVersion ?? otherWritersOfLog(commandsIn(store), snapshot === undefined, kinds) ?? [];
}

/** Decodes the commands of the log lazily. */
function* commandsIn(store: KindStore): Generator<unknown> {
  for (let next = store.state.firstIndex; next <= store.state.lastIndex;) {
    for (const batch of store.read(next, LOG_BYTES)) {
      yield* commandsOf(batch, next);
      next = batch.lastIndex + 1;
    }
  }
}
