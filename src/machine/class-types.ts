// What a type argument such as `typeof Counter` says about a state machine. No class is refused: one that is not
// recognised leaves the calls untyped.

/** The instances of a state machine's class, in memory or durable. `never` for any other type. */
export type InstanceOf<Class> = unknown extends Class
  ? never
  : Class extends abstract new (
        options: never,
      ) => infer Machine
    ? Extract<Machine, { apply: unknown; query: unknown }>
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
