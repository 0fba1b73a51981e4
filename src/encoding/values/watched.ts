/** By instance, the `FieldWatch` whose accessors stand in for its fields while a method runs. */
export const watches = new WeakMap<object, object>();
