// What a type argument such as `typeof Counter` says about a state machine. No class is refused: one that is not
// recognised leaves the calls untyped.

/** The instances of a state machine's class, in memory or durable. `never` for any other type. */
export type InstanceOf<Class> = unknown extends Class
  ? never
  : Class extends abstract new (
        options: never,
      ) => infer Machine
    ? unknown extends Machine
      ? never
      : Extract<Machine, { apply: unknown }>
    : never;

/**
 * The options of a constructor that is not known. Unlike `unknown`, it lets options that were declared without a class be
 * passed to a function that names one.
 */
// biome-ignore lint/suspicious/noExplicitAny: see above.
export type AnyOptions = any;

/** {@link AnyOptions} in place of a parameter's type that says nothing. */
export type Known<Options> = unknown extends Options ? AnyOptions : [Options] extends [never] ? AnyOptions : Options;

/** The argument of a class's constructor. */
export type OptionsOf<Class> = Class extends abstract new (
  options: infer Options,
) => unknown
  ? Known<Options>
  : AnyOptions;

/** The class of a state machine that names its own file, with `static module = import.meta.url`, and is its default export. */
export interface ModuleClass {
  // biome-ignore lint/suspicious/noExplicitAny: no class is refused for its members, but it must fit a simulated cluster.
  new (options: any): any;
  readonly module: URL | string;
}

/** Lets a function infer its type argument from a class in the option `machine`. It admits every value of that option. */
export type Inferred<Class> =
  Class | ModuleClass | URL | string | { readonly module: Class | ModuleClass | URL | string } | undefined;
