import { unlessThrown } from "../../../base/errors/thrown.ts";
import { isObject } from "../../../base/is-object.ts";
import { readFields } from "../../../encoding/classes/declared-fields.ts";
import { isTypo } from "../../../encoding/classes/typo.ts";
import { inheritsCompatibility, type ObjectClass } from "./class-definition.ts";
import { ignoredHistory, readHistorySetting } from "./history-setting.ts";
import { readIndexes } from "./index-definition.ts";

/** A static field that flotilla reads. A class may use the same words for its own data, so the value must fit too. */
interface Static {
  readonly name: string;
  /** Wrong names that are no typos. */
  readonly synonyms: readonly string[];
  readonly fits: (value: unknown, loaded: ObjectClass) => boolean;
  /** Whether an instance field with this initializer was meant to be static. */
  readonly fitsSource: (source: string, loaded: ObjectClass) => boolean;
}

const STATICS: readonly Static[] = [
  {
    name: "indexes",
    synonyms: ["index", "indices", "indexed"],
    fits: declaresIndexes,
    fitsSource: (source) => /^\{[^[]*:\s*\[\s*["'`]|^\w*(INDEXES|[iI]ndexes)$/.test(source),
  },
  {
    name: "history",
    synonyms: ["histories", "keephistory"],
    fits: (value) => Boolean(readHistorySetting(value)),
    fitsSource: (source) => /^\{\s*keepMs\b/.test(source),
  },
  {
    name: "reads",
    synonyms: ["readonly", "readers", "queries"],
    fits: (value, { methods }) => Array.isArray(value) && value.length > 0 && value.every((name) => methods.has(name)),
    fitsSource: (source, { methods }) => methods.has(/^\[\s*["'`](.+?)["'`]/.exec(source)?.[1] ?? ""),
  },
  {
    name: "classes",
    synonyms: ["class"],
    fits: (value) => isObject(value) && Object.values(value).some((entry) => typeof entry === "function"),
    fitsSource: (source) => /^[[{]\s*[A-Z][a-z]\w*\s*([,\]}]|:\s*([\w.]+\.)?[A-Z][a-z])/.test(source),
  },
  {
    name: "compatibleSince",
    synonyms: ["compatible", "compatiblewith", "compatiblefrom", "compatible_since"],
    fits: (value, { version }) => Number.isInteger(value) && version > 0,
    fitsSource: (source, { version }) => /^\d+$/.test(source) && version > 0,
  },
];

/**
 * Describes the static members of a class that have no effect: misspelt, without `static`, or wrongly with it. Each is a
 * guess, so it names a declaration that shows what is meant.
 */
export function ignoredStatics(loaded: ObjectClass): string[] {
  const statics = staticsOf(loaded.Class);
  return [
    ...STATICS.flatMap((each) => ignoredForms(each, loaded, statics)),
    ...ignoredMigration(loaded, statics),
    ...ignoredHistory(statics.get("history")),
  ];
}

/** Describes the declarations that a correct class may have too. */
export function doubtfulStatics({ Class, fields }: ObjectClass): string[] {
  const doubts = hiddenVersions(Class);
  if (fields.initializers.get("history") === "true" && !("history" in Class))
    doubts.push(lacksStatic("history", Class));
  if (inheritsCompatibility(Class)) {
    doubts.push(
      "the `compatibleSince` of a base class has no effect on another `version`; declare it here, or set it to undefined",
    );
  }
  return doubts;
}

/** Whether a value is a valid `static indexes` with an index. */
export function declaresIndexes(value: unknown): boolean {
  return unlessThrown(() => readIndexes(value).length > 0) ?? false;
}

function ignoredForms(
  { name, synonyms, fits, fitsSource }: Static,
  loaded: ObjectClass,
  statics: ReadonlyMap<string, unknown>,
): string[] {
  const problems = [...statics]
    .filter(([other]) => !statics.has(name) && (isTypo(other, name) || synonyms.includes(other.toLowerCase())))
    .filter(([, value]) => fits(value, loaded))
    .map(([other]) => misspelt(other, name, "undefined"));
  const source = loaded.fields.initializers.get(name);
  if (source === undefined || !fitsSource(source, loaded) || isDeclaredBeside(loaded.Class, name, source))
    return problems;
  return [...problems, lacksStatic(name, loaded.Class)];
}

/** Whether the class that declares a static member also has the instance field of that name, and so means both. */
function isDeclaredBeside(Class: object, name: string, source: string): boolean {
  if (!(name in Class)) return false;
  if (!Object.hasOwn(Class, name)) return isDeclaredBeside(Object.getPrototypeOf(Class), name, source);
  return readFields(Reflect.get(Class, "prototype")).initializers.get(name) === source;
}

function misspelt(other: string, name: string, neutral: string): string {
  return `\`static ${other}\` has no effect; rename it to \`static ${name}\`. ${ifMeant(`static ${name} = ${neutral}`)}`;
}

function lacksStatic(name: string, Class: object): string {
  const neutral = `static ${name} = ${name in Class ? `super.${name}` : "undefined"}`;
  return `\`${name}\` lacks \`static\`, so it is an ordinary field; write \`static ${name}\`. ${ifMeant(neutral)}`;
}

function ifMeant(declaration: string): string {
  return `If the class is right as it is, add \`${declaration}\``;
}

/** Many classes have a `version` or `VERSION` of their own, so only the presence of `migrate` shows what was meant. */
function ignoredMigration({ Class, version, methods, fields }: ObjectClass, statics: ReadonlyMap<string, unknown>) {
  const migrates = "migrate" in Class.prototype;
  if (statics.has("version")) {
    if (migrates || version === 0) return [];
    const accepted = ifMeant("migrate() {}");
    if (statics.has("migrate")) return [`\`static migrate\` is never called; remove \`static\`. ${accepted}`];
    const method = [...methods.keys()].find((name) => isTypo(name, "migrate"));
    if (method === undefined) return [];
    return [`${method}() is not called for a new \`version\`; rename it to migrate(). ${accepted}`];
  }
  const [other] = [...statics].find(([name, value]) => isTypo(name, "version") && Number.isInteger(value)) ?? [];
  if (other !== undefined && (migrates || other !== "VERSION")) return [misspelt(other, "version", "0")];
  if (!migrates) return [];
  const problem = fields.names.has("version")
    ? "`version` lacks `static`, so migrate() never runs; write `static version`"
    : "migrate() never runs without `static version`, and apps cannot call it; add a version, or rename the method";
  return [`${problem}. ${ifMeant("static version = 0")}`];
}

/** An object stores only the version of its own class, so raising that of a base class migrates nothing. */
function hiddenVersions(Class: object): string[] {
  const base = Object.getPrototypeOf(Class);
  if (base?.prototype === undefined) return [];
  const { version: own, name } = Class as { version?: number; name: string };
  const isHidden = Object.hasOwn(Class, "version") && base.version > 0 && (own ?? 0) <= base.version;
  if (!isHidden || !("migrate" in base.prototype)) return hiddenVersions(base);
  const problem = `version ${own} of ${name || "a class"} is not above version ${base.version} of its base class`;
  return [
    `${problem}, so the base's migration may be skipped; ` +
      "raise that `version` above the base's, and raise both from then on",
  ];
}

/** Includes inherited ones. It runs no getter, whose value is thus undefined. */
function staticsOf(Class: object): ReadonlyMap<string, unknown> {
  const base = Object.getPrototypeOf(Class);
  const own = Object.entries(Object.getOwnPropertyDescriptors(Class)).map(
    ([name, { value }]) => [name, value] as const,
  );
  return new Map([...(base?.prototype === undefined ? [] : staticsOf(base)), ...own]);
}
