import type { StateWriter } from "../../machine/state-machine.ts";
import { encodeKeyValue } from "../proto/frequent-messages.ts";
import { decode } from "../proto/protobuf.ts";
import type { KeyIndex, Version } from "./key-index.ts";
import { type NewVersions, readVersion } from "./versions.ts";

const NO_VALUE = new Uint8Array();

/** The keys as one command or query sees and changes them. All its changes have one revision, the next. */
export class Transaction {
  readonly index: KeyIndex;
  readonly state: StateWriter;
  readonly #made: NewVersions;
  #changes = 0;

  /** @param made the versions that this log entry has made so far. */
  constructor(index: KeyIndex, state: StateWriter, made: NewVersions) {
    this.index = index;
    this.state = state;
    this.#made = made;
  }

  /** A version as a message KeyValue. */
  message(version: Version): Uint8Array {
    return this.#made.read(version) ?? readVersion(this.state, version);
  }

  value(version: Version): Uint8Array {
    return decode("KeyValue", this.message(version)).value;
  }

  /** Writes all versions that this log entry has made so far to the store. */
  write(): void {
    this.#made.write(this.state);
  }

  /** @param before the present version of the key, if it has one. */
  put(key: string, value: Uint8Array, lease: bigint, before: Version | undefined): void {
    // The versions of a key share one string.
    if (before === undefined) this.#add(key, 1, undefined, value, lease);
    else this.#add(before.key, before.version + 1, before.create_revision, value, lease);
  }

  delete(key: string): void {
    this.#add(key, 0, 0, NO_VALUE, 0n);
  }

  #add(key: string, version: number, created: number | undefined, value: Uint8Array, lease: bigint): void {
    const mod_revision = this.index.revision + (this.#changes === 0 ? 1 : 0);
    const create_revision = created ?? mod_revision;
    const message = encodeKeyValue({ key, create_revision, mod_revision, version, value, lease });
    const added = { key, create_revision, mod_revision, version, lease, bytes: message.length, record: "", place: 0 };
    this.#made.add(added, message, this.#changes++);
    if (this.#made.isFull) this.write();
    this.index.add(added);
  }
}
