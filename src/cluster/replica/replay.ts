import { fitted } from "../../base/system/memory-limit.ts";
import type { DurableStateMachine } from "../../machine/state-machine.ts";
import { EMPTY_SAVE } from "../../raft/effects.ts";
import { type Batch, type Configuration, EntryReader } from "../../raft/entry.ts";
import type { BackupState } from "../../storage/backup/backup-format.ts";
import type { BackupPart, OpenBackup } from "../../storage/backup/read-backup.ts";
import { hardStateAfter, type RestoredStore } from "../../storage/backup/restore-store.ts";
import { ensureFolder } from "../../storage/files/owner.ts";
import { noGate } from "../../storage/gate.ts";
import { LmdbStore } from "../../storage/lmdb.ts";
import type { AppliedState } from "../../storage/store.ts";
import { corrupt } from "../../storage/tables/codec.ts";
import { nextIteration, performance } from "../../timers.ts";
import { DurableState } from "./durable-state.ts";
import { IncomingState } from "./incoming-state.ts";
import { Replica } from "./replica.ts";

/** The size at which changes are written back. A key that changes again before that costs nothing more. */
const DIRTY_BYTES = fitted(16 << 20);
/** How long entries are applied before the event loop gets a turn. */
const SLICE_MS = 50;

/**
 * Creates a peer's store from a backup by applying its log, so that the peers which get a copy have nothing to replay. The
 * store then has the state of the last entry as its snapshot, and an empty log.
 *
 * It runs in the caller's thread, with the real clock and no seed. So the state machine must be built in, and use neither.
 */
export class Replay {
  readonly #newMachine: () => DurableStateMachine;
  readonly #store: LmdbStore;
  readonly #configuration: Configuration;
  readonly #state: DurableState;
  readonly #replica: Replica;
  /** The backup's state, until all its parts have arrived. */
  #incoming: IncomingState | undefined;
  #lastTerm = 0;
  #snapshotIndex = 0;

  /** Creates the store. Call `run` next, which closes it. @throws RaftError as `LmdbStore.open` does. */
  static async open(newMachine: () => DurableStateMachine, target: RestoredStore): Promise<Replay> {
    ensureFolder(target.path);
    const store = await LmdbStore.open({ ...target, born: false, mustExist: true, durability: "disk", gate: noGate });
    return new Replay(newMachine, store, target);
  }

  private constructor(newMachine: () => DurableStateMachine, store: LmdbStore, target: RestoredStore) {
    this.#newMachine = newMachine;
    this.#store = store;
    this.#configuration = target.configuration;
    this.#state = new DurableState(newMachine(), store.machine);
    this.#replica = new Replica(target.identity.peer, this.#state, { enter() {}, leave() {} });
  }

  /**
   * Reads the backup to its end. The store is durable on return. If this throws, its folder is unusable.
   * @throws RaftError as `restoreStore` does; `ERR_MACHINE_MODULE` if the state machine cannot use the data.
   */
  async run(backup: OpenBackup): Promise<void> {
    const { machineKinds, state } = backup.header;
    try {
      if (machineKinds !== undefined) this.#store.saveMachineKinds(machineKinds);
      this.#beginState(state);
      for await (const part of backup.parts) await this.#add(part);
      this.#writeBack();
      this.#store.save({ ...EMPTY_SAVE, hardState: hardStateAfter(backup.header) });
    } finally {
      await this.#store.close();
    }
  }

  /**
   * A second state machine on the state so far, whose changes stay in its own memory. Call it while `run` waits for a part,
   * after the backup's state, and use the result only until that part arrives.
   */
  fork(): DurableState {
    this.#writeBack();
    const fork = new DurableState(this.#newMachine(), this.#store.machine);
    fork.open({ index: this.#replica.lastApplied, version: this.#replica.version });
    return fork;
  }

  async #add(part: BackupPart): Promise<void> {
    if (part.kind === "log") return this.#apply(part.batches);
    if (this.#incoming === undefined) throw corrupt("the backup continues with the state after the log has begun");
    this.#incoming.add(part.data);
    await nextIteration();
  }

  #beginState(state: BackupState | null): void {
    if (state === null || state.index === 0) {
      this.#start(undefined);
      return;
    }
    const { index, term, time, version } = state;
    const info = { ...state, configuration: this.#configuration, chunks: 0 };
    this.#incoming = new IncomingState(info, this.#state.beginReplacement({ index, time, version }));
    this.#lastTerm = term;
  }

  #endState(): void {
    const incoming = this.#incoming;
    if (incoming === undefined) return;
    this.#incoming = undefined;
    incoming.finish();
    this.#start(incoming.info);
  }

  #start(applied: AppliedState | undefined): void {
    this.#replica.start({ applied, snapshot: undefined }, () => []);
  }

  async #apply(batches: readonly Batch[]): Promise<void> {
    this.#endState();
    let until = performance.now() + SLICE_MS;
    for (const batch of batches) {
      this.#replica.apply(new EntryReader(batch, batch.firstIndex), batch.lastIndex);
      this.#lastTerm = batch.term;
      if ((this.#replica.dirtyBytes ?? 0) >= DIRTY_BYTES) this.#writeBack();
      if (performance.now() < until) continue;
      await nextIteration();
      until = performance.now() + SLICE_MS;
    }
  }

  /** Saves the changes, and makes the on-disk state the snapshot after which the log begins. */
  #writeBack(): void {
    this.#endState();
    const { lastApplied: index, lastTime: time, version } = this.#replica;
    if (index === this.#snapshotIndex) return;
    const info = {
      index,
      term: this.#lastTerm,
      time,
      version,
      configuration: this.#configuration,
      chunks: 0,
      bytes: 0,
    };
    this.#store.save({ ...EMPTY_SAVE, snapshot: info, resetTo: info }, this.#replica.change());
    this.#replica.writtenBack();
    this.#snapshotIndex = index;
  }
}
