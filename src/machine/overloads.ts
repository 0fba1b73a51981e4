// Reads the overloads of a state machine's `apply` or `query`, so that each input gets the output of its own signature.

/** A method's overloads in their order, each as `[input, output]`. Empty if it has only one signature. */
export type OverloadsOf<Machine, Name extends string> =
  Machine extends Record<Name, infer Method> ? IfSeveral<Signatures<Method>> : [];

/** TypeScript can infer only a fixed number of signatures. It takes the last ones, and pads them with the first. */
type Signatures<Method> = Method extends {
  (...args: infer P1): infer R1;
  (...args: infer P2): infer R2;
  (...args: infer P3): infer R3;
  (...args: infer P4): infer R4;
  (...args: infer P5): infer R5;
  (...args: infer P6): infer R6;
  (...args: infer P7): infer R7;
  (...args: infer P8): infer R8;
  (...args: infer P9): infer R9;
  (...args: infer P10): infer R10;
  (...args: infer P11): infer R11;
  (...args: infer P12): infer R12;
  (...args: infer P13): infer R13;
  (...args: infer P14): infer R14;
  (...args: infer P15): infer R15;
  (...args: infer P16): infer R16;
  (...args: infer P17): infer R17;
  (...args: infer P18): infer R18;
  (...args: infer P19): infer R19;
  (...args: infer P20): infer R20;
  (...args: infer P21): infer R21;
  (...args: infer P22): infer R22;
  (...args: infer P23): infer R23;
  (...args: infer P24): infer R24;
}
  ? Pairs<
      [P1, P2, P3, P4, P5, P6, P7, P8, P9, P10, P11, P12, P13, P14, P15, P16, P17, P18, P19, P20, P21, P22, P23, P24],
      [R1, R2, R3, R4, R5, R6, R7, R8, R9, R10, R11, R12, R13, R14, R15, R16, R17, R18, R19, R20, R21, R22, R23, R24]
    >
  : [];

type Pairs<Args extends unknown[][], Results> = { [At in keyof Args]: [Args[At][0], Results[At & keyof Results]] };

type IfSeveral<List extends unknown[]> = Same<List[0], List[23]> extends true ? [] : List;

type Same<A, B> = (<T>() => T extends A ? 1 : 2) extends <T>() => T extends B ? 1 : 2 ? true : false;

/** The union of the inputs of these overloads. */
export type Inputs<List> = List extends [unknown, unknown][] ? List[number][0] : never;

/** The union of their outputs. */
export type Outputs<List> = List extends [unknown, unknown][] ? List[number][1] : never;

type KeysOf<Union> = Union extends unknown ? keyof Union : never;

/**
 * For each member of the union `Input`, the output of the first overload that accepts it, or else `Otherwise`.
 * An overload that lacks one of the input's properties yields to a later one.
 */
export type OutputFor<List, Input, Otherwise> = [Input] extends [never]
  ? Otherwise
  : List extends [[infer Accepted, infer Output], ...infer Rest]
    ? Input extends Accepted
      ? keyof Input extends KeysOf<Accepted>
        ? Output
        : OutputFor<Rest, Input, Output>
      : OutputFor<Rest, Input, Otherwise>
    : Otherwise;

/** The input and the output of the overload at position `N`. */
export type InputAt<List, N extends number> = List extends Record<`${N}`, [infer Input, unknown]> ? Input : never;
export type OutputAt<List, N extends number> = List extends Record<`${N}`, [unknown, infer Output]> ? Output : unknown;

/** `Input` if `T` is a subtype of `Output`. A constraint on `T` would instead refuse `typeof cluster.query<T>`. */
export type IfNarrows<T, Output, Input> = [T] extends [Output] ? Input : never;

/**
 * A parameter that accepts the inputs that `Given` matches. TypeScript infers `Given` from the branch that is never
 * taken, and checks the argument against the other, so it still finds misspelt properties.
 */
export type Matching<List, Given> = [Given] extends [unknown] ? Covering<Inputs<List>, Writable<Given>> : Given;
type Covering<Input, Given> = Input extends unknown ? ([Extract<Given, Input>] extends [never] ? never : Input) : never;

/**
 * The output for a parameter of the type {@link Matching}. The condition always holds, but lets a program's declarations
 * name this type instead of expanding the recursive `Writable`.
 */
export type MatchingOutput<List, Given> = [Given] extends [unknown] ? OutputFor<List, Writable<Given>, unknown> : never;

/** Undoes the `readonly` that a `const` type parameter adds to literals. */
type Writable<T> = T extends NoLiteral ? T : T extends readonly unknown[] ? WritableList<T> : WritableRecord<T>;

/** A mapped type would erase methods, turn a branded primitive into an object, and never end for a recursive tuple. */
type NoLiteral = Primitive | Date | ArrayBufferView | Collection | CallableFunction | unknown[];
type Primitive = string | number | bigint | boolean | symbol;
type Collection = ReadonlyMap<unknown, unknown> | ReadonlySet<unknown>;

/** Only a tuple is mapped. Mapping an array is eager, and so never ends for a recursive type such as that of JSON. */
type WritableList<T extends readonly unknown[]> = T[number][] extends T ? Writable<T[number]>[] : WritableMembers<T>;

/** An instance with private members is left alone, since a mapped type would drop them. */
type WritableRecord<T> = { [Key in keyof T]: T[Key] } extends T ? WritableMembers<T> : T;
type WritableMembers<T> = { -readonly [Key in keyof T]: Writable<T[Key]> };
