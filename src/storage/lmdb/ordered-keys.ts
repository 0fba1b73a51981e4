import { equalBytes } from "../../base/bytes/bytes.ts";

/*
 * The keys of all tables but `machine` as bytes, in the ordered encoding in which the `lmdb` package writes them. The
 * names in `meta` are ASCII, and are stored as they are. A number that is not negative is the half byte 1, followed by
 * its float64 in big-endian order, and cut to 4, 6, 8 or 9 bytes where the rest is zero.
 */

const float = new DataView(new ArrayBuffer(8));

/** A negative number is never stored, and yields bytes that come before all keys. */
export function orderedBytes(key: string | number): Buffer {
  if (typeof key === "string") return Buffer.from(key, "latin1");
  if (key < 0) return Buffer.alloc(0);
  float.setFloat64(0, Math.abs(key));
  const high = float.getUint32(0);
  const low = float.getUint32(4);
  const second = (low >>> 4) | (high << 28);
  const bytes = Buffer.allocUnsafe(low & 0xf ? 9 : second & 0xffff ? 8 : second ? 6 : 4);
  bytes.writeInt32BE((high >>> 4) | 0x1000_0000, 0);
  for (let at = 4; at < bytes.length; at++) bytes[at] = at < 8 ? second >>> (56 - 8 * at) : low << 4;
  return bytes;
}

/** The number that these bytes encode. Undefined if {@link orderedBytes} yields them for none. */
export function orderedNumber(bytes: Buffer): number | undefined {
  for (let at = 0; at < 8; at++) float.setUint8(at, ((bytes[at] ?? 0) << 4) | ((bytes[at + 1] ?? 0) >> 4));
  const key = float.getFloat64(0);
  return key >= 0 && equalBytes(orderedBytes(key), bytes) ? key : undefined;
}
