import { invalidOption } from "../../../base/options/invalid-option.ts";
import type {
  AllObjects,
  ClassInfo,
  ClassObjects,
  IndexPage,
  IndexValue,
  ObjectCallOptions,
  ObjectHandle,
  PageOptions,
  RangeOptions,
} from "../../../index.ts";
import { codeOf, HttpError } from "../http/errors.ts";
import { required } from "../http/params.ts";

export type Fields = Record<string, unknown>;

/** The objects of a class that is known only by its name. */
export interface AnyObjects
  extends Pick<
    ClassObjects<new () => Fields>,
    "list" | "loaded" | "release" | "declares" | "history" | "erase" | "patch" | "exists" | "pendingMigration"
  > {
  get(
    id: string,
    options: ObjectCallOptions & { storeResult: false },
  ): Record<string, (...args: unknown[]) => Promise<unknown>>;
  fields(id: string, options: ObjectCallOptions): Promise<Fields | undefined>;
  find(index: string, options: PageOptions & ObjectCallOptions): Promise<IndexPage<Fields>>;
  findStep: AnyObjects["find"];
  count(index: string, options: RangeOptions & ObjectCallOptions): Promise<number>;
  groups(
    index: string,
    options: RangeOptions & { signal: AbortSignal; by: readonly string[] },
  ): Promise<{ key: IndexValue[]; count: number }[]>;
}

/** The app's API. That of `replicate` has no classes. */
export type App = AllObjects & { objects(className: string): AnyObjects };

/** Limits a read that is ordered with calls, and would otherwise wait for as long as a method runs. */
export const READ = { timeoutMs: 5_000 } as const;

/** Takes the methods from the prototype, since a class may have the name of one and hide it. */
export function appOf(handle: ObjectHandle): App {
  const methods = Object.getPrototypeOf(handle ?? {});
  if (typeof methods?.health !== "function")
    throw invalidOption("dashboard: app", "the awaited result of open() or replicate()", handle?.constructor?.name);
  const defaults = { classes: () => [], objects: (name: string) => withoutStoredValues(Reflect.get(handle, name)) };
  return new Proxy(defaults, {
    get: (own, name) => methods[name]?.bind(handle) ?? Reflect.get(own, name),
  }) as unknown as App;
}

/** Keeps the hash of a patch's values out of the store, where it would outlive an erasure. */
function withoutStoredValues(objects: AnyObjects): AnyObjects {
  const patch: AnyObjects["patch"] = (id, changes, options) => {
    const once = { ...options, storeResult: false };
    return objects.patch(id, changes, once).catch((error: unknown) => {
      if (!isRepetition(error)) throw error;
    });
  };
  return new Proxy(objects, {
    get: (_, name) => (name === "patch" ? patch : Reflect.get(objects, name)?.bind(objects)),
  });
}

/** Whether a call with `storeResult: false` was refused because its form has already taken effect. */
export function isRepetition(error: unknown): boolean {
  return codeOf(error) === "ERR_IDEMPOTENCY_CONFLICT";
}

export function classOf(app: App, name: string): ClassInfo {
  const info = app.classes().find((one) => one.name === name);
  if (info === undefined) throw new HttpError(404, `This process has no class ${JSON.stringify(name)}.`);
  return info;
}

/** The object that the parameters `class` and `id` name. It need not exist. */
export function objectIn({ app, params }: { readonly app: App; readonly params: URLSearchParams }) {
  const info = classOf(app, required(params, "class"));
  const id = required(params, "id");
  return { info, id, objects: app.objects(info.name), address: { class: info.name, id }, title: `${info.name} ${id}` };
}

/** The parameter `id`. A pasted one often has spaces around it, which count only if that object exists. That of a link is exact. */
export async function intendedId(context: Parameters<typeof objectIn>[0]): Promise<string> {
  const { objects, id } = objectIn(context);
  return context.params.has("typed") && id !== id.trim() && !(await objects.exists(id, READ)) ? id.trim() : id;
}
