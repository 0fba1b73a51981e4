import { DurableState } from "../../../../cluster/replica/durable-state.ts";
import { Replica } from "../../../../cluster/replica/replica.ts";
import { construct, setCommandSecret } from "../../../../machine/clock/command-clock.ts";
import { isDurable } from "../../../../machine/loading/load.ts";
import type { AnyStateMachine, StateMachine } from "../../../../machine/state-machine.ts";
import { type Batch, EntryReader } from "../../../../raft/entry.ts";
import type { PeerStore } from "../../../../storage/store.ts";
import { Pulse } from "../pulse.ts";
import { withSnapshotPrefix } from "../snapshot-prefix.ts";
import { NO_CALLS } from "./no-calls.ts";

/** Where the replays of a deployed machine begin. It may be unable to apply the log from its beginning. */
export interface Origin {
  /** The first entry of the release. Nothing up to it is compared. Infinity while that entry is not known. */
  readonly index: number;
  /** The last entry of the old state that `start` reads. It replays the old commands after that. */
  readonly restoredAt: number;
  /** Brings a new instance into the state after the entry `index`. @param name names it in errors. */
  start(name: string, machine: AnyStateMachine): StateMachine | DurableState;
}

/** A store as a deploy has found it. */
export interface FoundStore {
  /** Opens a copy that no peer uses. */
  readonly open: () => PeerStore;
  /** The last entry of its snapshot or on-disk state. 0 if it has neither. */
  readonly restoredAt: number;
  /** See `DriverOptions.previousVersion`. */
  readonly previousVersion: number | undefined;
  /** See `Plan.ownBytes`. */
  readonly ownBytes: boolean;
  /** The secret of all commands in the run. */
  readonly secret: string;
}

/** Starts a machine as a peer does after a deploy: from a store, and with the committed entries that follow its state. */
export class StoredOrigin implements Origin {
  index = Number.POSITIVE_INFINITY;
  readonly restoredAt: number;
  readonly #store: FoundStore;
  readonly #batches: Batch[];

  /** @param committed the entries so far, at least from the one after the store's state. */
  constructor(store: FoundStore, committed: readonly Batch[]) {
    this.restoredAt = store.restoredAt;
    this.#store = store;
    this.#batches = [...committed];
  }

  /** Adds the next committed entries, up to the release's first one. */
  add(batch: Batch): void {
    this.#batches.push(batch);
  }

  start(name: string, machine: AnyStateMachine): StateMachine | DurableState {
    return this.startReplica(name, machine).machine;
  }

  /** @throws RaftError as `Replica.start` does, and if the migration fails. */
  startReplica(name: string, inner: AnyStateMachine) {
    const { open, previousVersion: assumed, ownBytes, secret } = this.#store;
    const store = open();
    const machine = isDurable(inner) ? new DurableState(inner, store.machine) : inner;
    const held = ownBytes && !isDurable(inner) ? (withSnapshotPrefix(inner, 0) as StateMachine) : machine;
    const from = (index: number) => this.#batches.filter(({ lastIndex }) => lastIndex >= index);
    const replica = new Replica(name, held, NO_CALLS, undefined, assumed === undefined ? undefined : { assumed, from });
    construct(() => replica.start(store.state, () => store.readSnapshot()));
    for (const batch of from(replica.lastApplied + 1)) {
      Pulse.current.progress();
      replica.apply(new EntryReader(batch, replica.lastApplied + 1), batch.lastIndex);
    }
    // A replay goes on without the replica, and so reads no marks.
    setCommandSecret(secret);
    return { replica, machine };
  }
}
