import { ENUMS, MESSAGES, type MessageName, ONEOFS, type Scalars, UNSIGNED } from "../proto/messages.ts";

/* The messages of `messages.ts`, indexed for JSON. Names are looked up in maps, so "__proto__" is not special. */

export interface Field {
  readonly name: string;
  readonly number: number;
  readonly isRepeated: boolean;
  readonly kind: keyof Scalars | "enum" | "message";
  /** The name of the type, for an enum or a message. */
  readonly type: string;
  /** The names of the values of an enum; otherwise empty. */
  readonly names: readonly string[];
  /** The type in rpc.proto, for an integer. */
  readonly integer: "int64" | "uint64" | "uint32";
  /** Whether it belongs to the message's `oneof`. No message has two. */
  readonly isOneof: boolean;
}

export interface Schema {
  readonly fields: readonly Field[];
  /** By the name in rpc.proto, and in camel case. */
  readonly byName: ReadonlyMap<string, Field>;
  readonly byNumber: ReadonlyMap<number, Field>;
}

type Table = Readonly<Record<string, readonly [number, string | readonly [string]]>>;

const schemas = new Map<MessageName, Schema>();

/** The schema of a message, built on first use. */
export function schemaOf(message: MessageName): Schema {
  return schemas.getOrInsertComputed(message, () => {
    const fields = Object.entries(MESSAGES[message] as Table).map(([name, entry]) => fieldOf(message, name, entry));
    const byName = new Map(
      fields.flatMap((field) => [field.name, camelCase(field.name)].map((name) => [name, field] as const)),
    );
    return { fields, byName, byNumber: new Map(fields.map((field) => [field.number, field])) };
  });
}

function fieldOf(message: MessageName, name: string, [number, declared]: Table[string]): Field {
  const isRepeated = typeof declared !== "string";
  const type = isRepeated ? declared[0] : declared;
  const names = (ENUMS as Readonly<Record<string, readonly string[]>>)[type] ?? [];
  const kind = type in MESSAGES ? "message" : type in ENUMS ? "enum" : (type as keyof Scalars);
  const integer = UNSIGNED[`${message}.${name}`] ?? "int64";
  return {
    name,
    number,
    isRepeated,
    kind,
    type,
    names,
    integer,
    isOneof: (ONEOFS[message] as readonly string[] | undefined)?.includes(name) ?? false,
  };
}

function camelCase(name: string): string {
  return name.replace(/_([a-z])/g, (_, letter: string) => letter.toUpperCase());
}
