import { createHash } from "node:crypto";
import { loadSync, type MethodDefinition } from "@grpc/proto-loader";
import { PROTO, type Reply } from "../client.ts";
import type { Dice } from "./dice.ts";

/* Encodes requests and decodes responses by etcd's own rpc.proto, with no code of the server under test. */

/** A request. Strings are bytes in Latin-1, enums are numbers, and undefined fields are not sent. */
export type Fields = Readonly<Record<string, Reply>>;

interface Descriptor {
  readonly name: string;
  readonly field: readonly { name: string; number: number; type: string; typeName: string }[];
}

const VARINT = 0;
const FIXED_64 = 1;
const LENGTH_DELIMITED = 2;
const FIXED_32 = 5;

const definitions: Record<string, Reply> = loadSync(PROTO, { keepCase: true, longs: String, defaults: true });

function methodOf(method: string): MethodDefinition<object, object> {
  const [service, name = ""] = method.split("/");
  return definitions[`etcdserverpb.${service}`][name];
}

function descriptorOf(typeName: string): Descriptor {
  return (definitions[typeName] ?? definitions[`etcdserverpb.${typeName}`] ?? definitions[`authpb.${typeName}`]).type;
}

/** The key of an entry whose fields are encoded before those of the message, which override them or merge with them. */
export const EARLIER = "(earlier)";

/** Adds encoded fields to a message, at any depth. */
type Extra = (descriptor: Descriptor) => Buffer[];

/** Encodes a request. With `dice`, some of its messages get unknown fields, which do not change its meaning. */
export function encodeRequest(method: string, request: Fields, dice?: Dice): Buffer {
  const extra = () => (dice?.percent(5) ? [anyField(dice, dice.pick([40, 1_000, 2 ** 29 - 1]), WIRE_TYPES)] : []);
  return encodeMessage(methodOf(method).requestType.type as Descriptor, request, extra);
}

/** Encodes a request of which one message is malformed: it has a field of the wrong wire type, or its last field is cut short. */
export function encodeMalformed(method: string, request: Fields, dice: Dice): Buffer {
  const root = methodOf(method).requestType.type as Descriptor;
  let isDone = false;
  return encodeMessage(root, request, (descriptor) => {
    if (isDone || (descriptor !== root && dice.percent(70))) return [];
    isDone = true;
    if (descriptor.field.length === 0 || dice.percent(50)) {
      const whole = anyField(dice, 40, WIRE_TYPES);
      return [whole.subarray(0, 1 + dice.below(whole.length - 1))];
    }
    const { number, type } = dice.pick(descriptor.field);
    const other = ["TYPE_BYTES", "TYPE_STRING", "TYPE_MESSAGE"].includes(type) ? VARINT : LENGTH_DELIMITED;
    return [anyField(dice, number, [other, FIXED_32, FIXED_64])];
  });
}

const WIRE_TYPES = [VARINT, FIXED_64, LENGTH_DELIMITED, FIXED_32];

function anyField(dice: Dice, number: number, wireTypes: readonly number[]): Buffer {
  const wireType = dice.pick(wireTypes);
  if (wireType === VARINT) return field(number, dice.pick([1, 300, -1]));
  if (wireType === LENGTH_DELIMITED) return field(number, Buffer.from("abc"));
  return Buffer.concat([varint(number * 8 + wireType), Buffer.alloc(wireType === FIXED_32 ? 4 : 8, 1)]);
}

function encodeMessage(descriptor: Descriptor, message: Fields, extra: Extra): Buffer {
  const entries = [...Object.entries(message[EARLIER] ?? {}), ...Object.entries(message)];
  const fields = entries.flatMap(([name, value]) => {
    if (name === EARLIER || value === undefined) return [];
    const found = descriptor.field.find((one) => one.name === name);
    if (found === undefined) throw new Error(`${descriptor.name} has no field ${name}`);
    return [value].flat().map((item) => {
      if (found.type === "TYPE_MESSAGE") {
        return field(found.number, encodeMessage(descriptorOf(found.typeName), item, extra));
      }
      return field(found.number, typeof item === "string" ? Buffer.from(item, "latin1") : item);
    });
  });
  return Buffer.concat([...fields, ...extra(descriptor)]);
}

function field(number: number, value: Buffer | bigint | number | boolean): Buffer {
  if (typeof value !== "object") return Buffer.concat([varint(number * 8 + VARINT), varint(value)]);
  return Buffer.concat([varint(number * 8 + LENGTH_DELIMITED), varint(value.length), value]);
}

function varint(value: bigint | number | boolean): Buffer {
  const bytes: number[] = [];
  let rest = BigInt.asUintN(64, BigInt(value));
  for (; rest > 127n; rest >>= 7n) bytes.push(Number(rest & 127n) | 128);
  return Buffer.from([...bytes, Number(rest)]);
}

/** Decodes a response into plain data without cluster ids, member ids and terms. Long values are replaced by their hash. */
export function decodeResponse(method: string, pieces: readonly Buffer[]): Reply {
  return plain(methodOf(method).responseDeserialize(Buffer.concat(pieces)));
}

function plain(value: Reply): Reply {
  if (Buffer.isBuffer(value)) {
    return value.length > 64 ? createHash("sha1").update(value).digest("hex") : value.toString("latin1");
  }
  if (Array.isArray(value)) return value.map(plain);
  if (typeof value !== "object" || value === null) return value;
  const entries = Object.entries(value).filter(([name]) => !["cluster_id", "member_id", "raft_term"].includes(name));
  return Object.fromEntries(entries.map(([name, item]) => [name, plain(item)]));
}

/** A request as one line, for the message of a failure. */
export function describe(request: unknown): string {
  return JSON.stringify(request, (_, value) => {
    if (typeof value === "bigint") return String(value);
    return typeof value === "string" && value.length > 64 ? `(${value.length} bytes)` : value;
  });
}
