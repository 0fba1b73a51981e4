import type { Warn } from "../../base/errors/errors.ts";
import { checksOf } from "../../cluster/deploy/checks.ts";
import { DurableState } from "../../cluster/replica/durable-state.ts";
import { Replica } from "../../cluster/replica/replica.ts";
import type { MachineCalls } from "../../cluster/threads/machine-calls.ts";
import { CODE, isDurable } from "../../machine/loading/load.ts";
import type { Kinds } from "../../machine/release/kind-rules.ts";
import { declarationOf } from "../../machine/release/versions.ts";
import type { AnyStateMachine } from "../../machine/state-machine.ts";
import { EMPTY_SAVE } from "../../raft/effects.ts";
import { MemoryDisk, MemoryStore } from "../../storage/memory.ts";
import type { Code } from "./layout.ts";
import { LogVersions } from "./log/log-versions.ts";

/** A state machine as a host holds it. */
export interface MachineReplica {
  readonly replica: Replica;
  /** What the replica knows of the versions in the log. Undefined for a built-in state machine. */
  readonly versions: LogVersions | undefined;
  /** The instance with which the replica began. */
  readonly instance: AnyStateMachine;
  readonly code: Code;
  readonly kinds: Kinds;
  /** Writes back the changes of a durable state machine. */
  readonly writeBack: () => void;
}

/**
 * Even a durable state machine keeps its state in memory here, since etcd provides the durability.
 * @param createMachine see {@link Replica}.
 */
export function replicaOf(
  name: string,
  machine: AnyStateMachine,
  kinds: Kinds,
  calls: Pick<MachineCalls, "enter" | "leave">,
  warn?: Warn,
  createMachine?: () => AnyStateMachine,
  checks = checksOf(true),
): MachineReplica {
  const identity = { cluster: "", peer: name, store: "" };
  const store = MemoryStore.open({ disk: new MemoryDisk(), identity, configuration: { voters: [name] }, born: false });
  const versions = kinds.includes("own") ? new LogVersions({ machine: declarationOf(machine), checks }) : undefined;
  const held = isDurable(machine) ? new DurableState(machine, store.machine) : machine;
  const replica = new Replica(name, held, calls, warn, versions, createMachine);
  replica.start({ applied: undefined, snapshot: undefined }, () => []);
  const code: Code = {
    version: replica.version,
    hash: (machine as { readonly [CODE]?: string })[CODE] ?? "",
    migratesInLog: (replica.tracksVersions && replica.declaration.canMigrate) || undefined,
  };
  const writeBack = () => {
    const change = replica.change();
    if (change === undefined) return;
    store.save(EMPTY_SAVE, change);
    replica.writtenBack();
  };
  return { replica, instance: machine, versions, code, kinds, writeBack };
}
