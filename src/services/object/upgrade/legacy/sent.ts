import { types } from "node:util";
import { MAX_DEPTH } from "../../../../machine/codec/codec.ts";
import { copyValue, type Form } from "./values.ts";

// Values in transit: arguments, results and snapshots. The command codec supports plain data, Date, Uint8Array and
// 64-bit bigints. Everything else is sent as an object whose field TAG names its kind.

const TAG = "\0";

const SENT: Form = {
  array: (items) => items,
  object: (fields) => (TAG in fields ? { [TAG]: "Object", of: Object.entries(fields) } : fields),
  map: (entries) => ({ [TAG]: "Map", of: entries }),
  set: (items) => ({ [TAG]: "Set", of: items }),
  date: (time) => new Date(time),
  bytes: (bytes) => {
    const kind = bytes[Symbol.toStringTag];
    const plain = new Uint8Array(bytes.buffer, bytes.byteOffset, bytes.byteLength).slice();
    return kind === "Uint8Array" ? plain : { [TAG]: kind, of: plain };
  },
  bigint: (value) => (BigInt.asIntN(64, value) === value ? value : { [TAG]: "BigInt", of: String(value) }),
};

/** The maximum nesting depth of a result. */
const MAX_LEVELS = MAX_DEPTH - 16;

/** A copy of a value, which the codec can encode. @throws TypeError for a value that cannot be sent, see `copyValue`. */
export function send(value: unknown, name: string): unknown {
  return copyValue(value, name, SENT);
}

/** A call whose result could not be sent has failed, and must fail again. @throws TypeError for such a result. */
export function checkResult(value: unknown, name: string): void {
  if (isDeeper(send(value, name), MAX_LEVELS)) throw new TypeError(`${name}: a value nested too deep cannot be sent`);
}

/** Whether the output of `send` is nested deeper than this. A `Map` takes three levels. */
function isDeeper(sent: unknown, levels: number): boolean {
  if (typeof sent !== "object" || sent === null || types.isUint8Array(sent)) return false;
  return levels === 0 || Object.values(sent).some((inner) => isDeeper(inner, levels - 1));
}

/**
 * Restores a value from the decoded output of `send`. It modifies the decoded objects, which must not be used
 * afterwards.
 */
export function receive(sent: unknown): unknown {
  if (typeof sent !== "object" || sent === null) return sent;
  if (Array.isArray(sent)) {
    for (let at = 0; at < sent.length; at++) sent[at] = receive(sent[at]);
    return sent;
  }
  if (types.isUint8Array(sent) || types.isDate(sent)) return sent;
  const fields = sent as Record<string, unknown>;
  for (const key of Object.keys(fields)) fields[key] = receive(fields[key]);
  return TAG in fields ? revive(fields[TAG], fields["of"]) : fields;
}

function revive(kind: unknown, of: unknown): unknown {
  switch (kind) {
    case "Object":
      return Object.fromEntries(of as [string, unknown][]);
    case "Map":
      return new Map(of as [unknown, unknown][]);
    case "Set":
      return new Set(of as unknown[]);
    case "BigInt":
      return BigInt(of as string);
    default: {
      const Kind = Reflect.get(globalThis, kind as string) as typeof Uint8Array;
      return new Kind((of as Uint8Array<ArrayBuffer>).slice().buffer);
    }
  }
}
