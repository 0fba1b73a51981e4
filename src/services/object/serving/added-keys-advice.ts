import type { Description } from "../classes/description.ts";
import type { InitialRecord } from "../classes/initial-records.ts";

/** A key that a record of the initial values has gained, and that an object lacks. */
export interface LackingKey {
  readonly path: string;
  readonly key: string;
  /** The keys that the record has lost meanwhile. */
  readonly lost: readonly string[];
  /** Whether the object still has one of those, whose value may belong to this key. */
  readonly hasLostKey: boolean;
  /** The only lost key, if this is the only gained one, and the object still has the value. */
  readonly renamedFrom: string | undefined;
}

/**
 * The refusal of keys that stored objects lack, with the step of `migrate` that adds them.
 * @param isOpened whether this version has been opened before. Objects may then have it, so the step needs the next one.
 */
export function addedKeysMessage(
  name: string,
  { version, compatibleSince = version, records, fields }: Description,
  lacking: readonly LackingKey[],
  isOpened: boolean,
): string {
  const gained = lacking.map(({ path, key }) => `${path}.${key}`).join(", ");
  const lost = [...new Set(lacking.flatMap(({ path, lost }) => lost.map((key) => `${path}.${key}`)))].join(", ");
  const hasMigrate = fields.members.has("migrate");
  const next = isOpened ? version + 1 : version;
  const step = lacking.map((one) => statementOf(one, records.get(one.path) as InitialRecord));

  const change = `${name || "the class"} has gained ${gained}${lost && ` and lost ${lost}`} under version ${version}`;
  const problem = `a stored record gets no new keys${hasMigrate && !isOpened ? ", and migrate() leaves one without them" : ""}`;
  // The previous release would not keep a renamed key current.
  const compatible = lost === "" ? ` and \`static compatibleSince = ${compatibleSince}\`` : "";
  const action = isOpened ? `Declare \`static version = ${next}\`${compatible}, and add` : "Add";
  const migrate = `migrate(from) { if (from < ${next}) { ${step.join(" ")} } }`;
  const advice = `${action} this step${hasMigrate ? " after the others" : ""}: \`${migrate}\``;
  const check = lost && ". Check that each renamed key gets its stored value, and any other its initial value";
  return `${change}, but ${problem}. ${advice}${check}`;
}

/** Without the code of the value it is a comment, so the class is refused until the user has written that. */
function statementOf(
  { path, key, hasLostKey, renamedFrom }: LackingKey,
  { keys, isExtensible }: InitialRecord,
): string {
  const record = `this.${path}`;
  if (hasLostKey && renamedFrom === undefined) return `/* set ${record}.${key} to its stored value, if it has one */`;
  const value = renamedFrom === undefined ? keys.get(key)?.code : `${record}.${renamedFrom}`;
  if (value === undefined) return `/* set ${record}.${key} as the constructor does */`;
  const assignment = isExtensible ? `${record}.${key} ??= ${value}` : `${record} = { ${key}: ${value}, ...${record} }`;
  // A method may have removed the record from some objects.
  return `if (this.${path.replaceAll(".", "?.")}) ${assignment};`;
}
