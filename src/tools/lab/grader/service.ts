import { unlessThrown } from "../../../base/errors/thrown.ts";
import { isEqual } from "../../../base/is-equal.ts";
import { inspectShort } from "../../testing/inspect-short.ts";
import { Failure } from "./failure.ts";

const IN_ORDER = "§5.3, Figure 2: a server applies each committed entry once, in the order of the log";
const SAFETY = "§5.4.3, Figure 3, State Machine Safety: no two servers apply different commands at the same index";
const SNAPSHOT =
  "§7, Figure 13: a snapshot holds the state up to its last included index, and only moves a service forward";

/** The snapshot of a service that has applied these commands, from index 1. */
export function snapshotOf(commands: readonly unknown[]): Uint8Array {
  return new TextEncoder().encode(JSON.stringify(commands));
}

/** The last index that a snapshot covers. Undefined if no service has made these bytes. */
export type SnapshotIndex = (snapshot: Uint8Array) => number | undefined;

/** The service above one incarnation of a peer. Its state is the list of commands. Its methods throw a Failure. */
export class Service {
  /** The command of index 1 comes first. */
  commands: unknown[] = [];
  readonly #peer: number;
  readonly #indexOf: SnapshotIndex | undefined;
  readonly #agreed: { peer: number; command: unknown }[];
  /** The index of the snapshot that was on the disk at a restart, or 0. Undefined if nothing had been saved. */
  #restartedAt: number | undefined;

  /**
   * @param agreed what was first applied at each index, shared by all services of a run.
   * @param indexOf finds the index of a snapshot that does not come from {@link snapshotOf}.
   */
  constructor(peer: number, agreed: { peer: number; command: unknown }[], indexOf?: SnapshotIndex) {
    this.#indexOf = indexOf;
    this.#peer = peer;
    this.#agreed = agreed;
  }

  apply(index: number, command: unknown): void {
    const peer = this.#peer;
    const next = this.commands.length + 1;
    if (index !== next) {
      const advice = index > next && this.#restartedAt === next - 1 ? restartAdvice(next - 1) : "";
      throw this.#failure(`applied index ${index}, but its service expects ${next} next${advice}`, IN_ORDER);
    }
    const first = this.#agreed[index - 1] ?? { peer, command };
    this.#agreed[index - 1] = first;
    if (!isEqual(first.command, command)) {
      const other = `peer ${first.peer} has applied ${inspectShort(first.command)}`;
      throw this.#failure(`applied ${inspectShort(command)} at index ${index}, where ${other}`, SAFETY);
    }
    this.commands.push(command);
  }

  /** Continues from the snapshot of the peer's last save. */
  restart(snapshot: Uint8Array | undefined): void {
    if (snapshot !== undefined && snapshot.length > 0) this.restore(snapshot);
    this.#restartedAt = this.commands.length;
  }

  /** @param index undefined for the saved snapshot, at a restart. */
  restore(snapshot: Uint8Array, index?: number): void {
    const commands = this.#commandsIn(snapshot);
    const did = index === undefined ? "saved a snapshot" : `applied a snapshot with index ${index}`;
    if (!Array.isArray(commands)) throw this.#failure(`${did} whose bytes are not those of a service`, SNAPSHOT);
    const { length } = commands;
    if (length !== (index ?? length)) throw this.#failure(`${did} whose bytes end at index ${length}`, SNAPSHOT);
    const reached = this.commands.length;
    if (length < reached) throw this.#failure(`${did}, although it had applied index ${reached}`, SNAPSHOT);
    for (const command of commands.slice(reached)) this.apply(this.commands.length + 1, command);
  }

  #commandsIn(snapshot: Uint8Array): unknown {
    if (this.#indexOf === undefined) return unlessThrown(() => JSON.parse(new TextDecoder().decode(snapshot)));
    const index = this.#indexOf(snapshot);
    return index === undefined ? undefined : this.#agreed.slice(0, index).map(({ command }) => command);
  }

  #failure(did: string, rule: string): Failure {
    return new Failure(`Peer ${this.#peer} ${did}.`, { rule, peer: this.#peer });
  }
}

function restartAdvice(index: number): string {
  const found = index === 0 ? "no snapshot" : `a snapshot up to index ${index}`;
  return `.\nThe peer has restarted, and its last save had ${found}. It must apply all later entries again.\nSo a save that shortens the log must include the new snapshot`;
}
