/** The symbol is registered, since a peer and its state machine may be bundled separately. */
const FROZEN = Symbol.for("flotilla.frozenView");

/** Marks chunks that later commands cannot change, and that do not share a buffer which is written again. */
export function asFrozen<View extends object>(view: View): View {
  return Object.defineProperty(view, FROZEN, { value: true });
}

export function isFrozenView(view: unknown): view is Iterable<Uint8Array> {
  return FROZEN in Object(view);
}
