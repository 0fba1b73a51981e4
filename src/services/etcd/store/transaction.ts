import { reportProgress } from "../../../machine/clock/command-clock.ts";
import type { StateWriter } from "../../../machine/state-machine.ts";
import { encode } from "../proto/protobuf.ts";
import type { Position, Version } from "./key-history.ts";
import type { KeyIndex } from "./key-index.ts";
import type { NewVersions } from "./versions.ts";
import { View } from "./view.ts";

const NO_VALUE = new Uint8Array();

/** The keys as one command reads and changes them. All its changes share the next revision. */
export class Transaction extends View {
  declare readonly index: KeyIndex;
  declare readonly state: StateWriter;
  readonly #newVersions: NewVersions;
  #changes = 0;

  /** @param newVersions the versions that this log entry has created so far. */
  constructor(index: KeyIndex, state: StateWriter, inlineBytes: number, newVersions: NewVersions) {
    super(index, state, inlineBytes);
    this.#newVersions = newVersions;
  }

  /** The revision of the pending changes, once there are any. */
  override get revision(): number {
    return this.index.revision;
  }

  override get position(): Position {
    return this.#changes === 0 ? super.position : { revision: this.index.revision, change: this.#changes };
  }

  override message(version: Version): Uint8Array {
    return this.#newVersions.read(version) ?? super.message(version);
  }

  /** Writes all versions that this log entry has created so far to the store. */
  write(): void {
    this.#newVersions.write(this.state);
    reportProgress();
  }

  /** @param before the key's current version, if it has one. */
  put(key: string, value: Uint8Array, lease: bigint, before: Version | undefined): void {
    this.#add(key, (before?.version ?? 0) + 1, before?.create_revision, value, lease);
  }

  delete(key: string): void {
    this.#add(key, 0, 0, NO_VALUE, 0n);
  }

  #add(key: string, version: number, created: number | undefined, value: Uint8Array, lease: bigint): void {
    const change = this.#changes++;
    const mod_revision = this.index.revision + (change === 0 ? 1 : 0);
    const create_revision = created ?? mod_revision;
    const message = encode("KeyValue", { key, create_revision, mod_revision, version, value, lease });
    const bytes = message.length;
    const added = { key, create_revision, mod_revision, version, lease, bytes, change, record: "", place: 0 };
    this.#newVersions.add(added, message, change);
    if (this.#newVersions.isFull) this.write();
    this.index.add(added);
  }
}
