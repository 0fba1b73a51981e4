/** Allocates a buffer without clearing it. The caller must write to all of it. */
export function unfilledBytes(byteLength: number): Uint8Array<ArrayBuffer> {
  return new Uint8Array(Buffer.allocUnsafeSlow(byteLength).buffer as ArrayBuffer);
}
