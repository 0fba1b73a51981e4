import { types } from "node:util";
import { asFrozen, isFrozenView } from "../../../machine/frozen-view.ts";
import { isDurable } from "../../../machine/loading/load.ts";
import {
  acceptsEncoded,
  type EncodedMachine,
  type GradualMachine,
  restoresGradually,
} from "../../../machine/offers.ts";
import { restoreMachine } from "../../../machine/state-field/restore.ts";
import type { AnyStateMachine, Restoration, StateMachine } from "../../../machine/state-machine.ts";
import { applierOf } from "../../../machine/sweeps.ts";
import { withDeclarationsOf } from "./wrapped-declarations.ts";

/** The maximum length of the prefix, in bytes. It is less than the smallest chunk size. */
const MAX_PREFIX_BYTES = 100;

/**
 * Wraps a machine so that its snapshots begin with a prefix whose length differs between peers. Two peers' snapshots of
 * the same state then differ byte for byte, as those of a user's machine may, so their chunks cannot be mixed. A
 * durable machine is returned unchanged, because the store creates its snapshots.
 *
 * @param share the length of the prefix, as a fraction of {@link MAX_PREFIX_BYTES}.
 */
export function withSnapshotPrefix(machine: AnyStateMachine, share: number): AnyStateMachine {
  if (isDurable(machine)) return machine;
  return withDeclarationsOf(machine, new PrefixedMachine(machine, Math.floor(share * MAX_PREFIX_BYTES)));
}

class PrefixedMachine implements StateMachine {
  readonly #inner: StateMachine;
  readonly #count: number;
  readonly beginRestore?: () => Restoration;

  constructor(inner: StateMachine, count: number) {
    this.#inner = inner;
    this.#count = count;
    if (restoresGradually(inner)) this.beginRestore = () => this.#beginRestore(inner);
  }

  get version(): number {
    return this.#inner.version ?? 0;
  }

  apply(...[command, context]: Parameters<StateMachine["apply"]>): unknown {
    return applierOf(this.#inner, command).apply(command, context);
  }

  applyEncoded(...[bytes, start, end, context]: Parameters<EncodedMachine["applyEncoded"]>): unknown {
    return acceptsEncoded(this.#inner) ? this.#inner.applyEncoded(bytes, start, end, context) : undefined;
  }

  query(query: unknown): unknown {
    return this.#inner.query(query);
  }

  snapshot(): Iterable<Uint8Array> {
    const view = this.#inner.snapshot();
    const chunks = withPrefix(this.#count, types.isUint8Array(view) ? [view] : view);
    return isFrozenView(view) ? asFrozen(chunks) : chunks;
  }

  restore(chunks: Iterable<Uint8Array>, version?: number): void {
    restoreMachine(this.#inner, withoutPrefix(chunks), version);
  }

  #beginRestore(inner: GradualMachine): Restoration {
    const restoration = inner.beginRestore();
    const remover = new PrefixRemover();
    return {
      add: (chunk) => {
        const rest = remover.remove(chunk);
        if (rest.byteLength > 0) restoration.add(rest);
      },
      finish: () => restoration.finish(),
    };
  }
}

function* withPrefix(count: number, chunks: Iterable<Uint8Array>): Iterable<Uint8Array> {
  yield new Uint8Array(1 + count).fill(count);
  yield* chunks;
}

/** The chunks that the wrapped machine has written. */
export function* withoutPrefix(chunks: Iterable<Uint8Array>): Iterable<Uint8Array> {
  const remover = new PrefixRemover();
  for (const chunk of chunks) {
    const rest = remover.remove(chunk);
    if (rest.byteLength > 0) yield rest;
  }
}

/** Removes the prefix from the chunks of a snapshot. The first byte says how many bytes follow it in the prefix. */
class PrefixRemover {
  #left: number | undefined;

  /** The part of the next chunk that comes after the prefix. */
  remove(chunk: Uint8Array): Uint8Array {
    if (chunk.byteLength === 0) return chunk;
    this.#left ??= 1 + (chunk[0] ?? 0);
    const rest = chunk.subarray(this.#left);
    this.#left -= chunk.byteLength - rest.byteLength;
    return rest;
  }
}
