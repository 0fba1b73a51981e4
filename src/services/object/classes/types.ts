// The types derived from a replicated class. For an overloaded method, the last signature is used.

/** A class that can be replicated. */
export type Replicable = new (argument: never) => object;

/** A class or the URL of its module, and its constructor's argument. */
export interface ClassSource {
  readonly source: Replicable | string;
  readonly argument: unknown;
}

/** A class whose static field `reads`, if present, lists only its own methods. */
export interface WithReads<Class extends Replicable> {
  readonly reads?: readonly MethodName<InstanceType<Class>>[];
}

/** The names of the methods that an app can call. */
export type MethodName<Instance> = Exclude<
  { [Name in keyof Instance]: Instance[Name] extends (...args: never[]) => unknown ? Name : never }[keyof Instance],
  "then" | "migrate" | symbol | number
>;

/** The names of the methods that are listed in `reads`. */
export type ReadName<Class extends Replicable> = Class extends { readonly reads: readonly (infer Name)[] }
  ? Name & MethodName<InstanceType<Class>>
  : never;

/** The methods of a replicated object as an app calls them. */
export type Methods<Instance, Names extends keyof Instance = MethodName<Instance>> = {
  readonly [Name in Names]: Instance[Name] extends (...args: infer Args) => infer Result
    ? (...args: Args) => Promise<Returned<Result>>
    : never;
};

/** What a call resolves with. A method that yields events is a generator. */
type Returned<Result> = Result extends Generator<unknown, infer Value, unknown> ? Value : Result;

/** What the methods of a class yield; unknown if none is a generator. */
export type EventOf<Instance> = [Yielded<Instance>] extends [never] ? unknown : Yielded<Instance>;

type Yielded<Instance> = {
  [Name in MethodName<Instance>]: Instance[Name] extends (...args: never[]) => Generator<infer Event, unknown, unknown>
    ? Event
    : never;
}[MethodName<Instance>];

/** Classes by the names under which their objects are stored. */
export type ClassesByName = Readonly<Record<string, Replicable>>;

/** Classes whose constructors accept an id, and whose `reads` list only their own methods. */
export type Openable<Classes extends ClassesByName> = {
  readonly [Name in keyof Classes]: (new (id: string) => object) & WithReads<Classes[Name]>;
};

/** The methods of an object as another object's methods call them. */
export type InnerMethods<Instance> = {
  readonly [Name in MethodName<Instance>]: Instance[Name] extends (...args: infer Args) => infer Result
    ? (...args: Args) => Returned<Result>
    : never;
};

/**
 * The public members of an object. Within a class the type of `this` is generic, so the types of its methods cannot be
 * examined. Inference through this mapped type yields concrete ones.
 */
export type Members<Target> = { [Name in keyof Target]: Target[Name] };

/** The parameters of a method. */
export type ArgumentsOf<Target, Name extends keyof Target> = Target[Name] extends (...args: infer Args) => unknown
  ? Args
  : never;
