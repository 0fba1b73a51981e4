import { equalBytes } from "../../base/bytes/bytes.ts";

/**
 * The first bytes of a snapshot of the field `state`, which tell it from one that a machine has written itself. They
 * begin no text, and no value in MessagePack, so a client cannot imitate them by choosing a key.
 */
export const SIGNATURE: Uint8Array = Buffer.from("\xc1flotilla/state/1\n", "latin1");

/** Whether these bytes begin with the {@link SIGNATURE}. */
export function isStoredState(bytes: Uint8Array): boolean {
  return equalBytes(SIGNATURE, bytes.subarray(0, SIGNATURE.byteLength));
}
