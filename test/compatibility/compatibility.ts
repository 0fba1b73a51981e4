import {
  isMethodDeclaration,
  isMethodSignatureDeclaration,
  isParameterDeclaration,
  isTypeParameterDeclaration,
} from "typescript/unstable/ast/is";
import {
  type Checker,
  type ConditionalType,
  type Signature,
  SignatureKind,
  SymbolFlags,
  type Type,
  TypeFlags,
  type TypeReference,
} from "typescript/unstable/sync";

/** `given`: programs get values of the type from flotilla. `taken`: programs pass values of the type to flotilla. */
export type Direction = "given" | "taken";

/** A reason why a program that was written for a former type does not compile with today's. */
interface Break {
  /** The path from the innermost named type, such as `SupervisorOptions.peers`. */
  readonly path: string;
  readonly what: string;
  /** Whether the path begins with a type's name. */
  readonly isNamed?: boolean;
  /** The id of a former type. If programs get such values from flotilla, this is no break, since they pass these back. */
  readonly unlessGiven?: number;
}

interface Member {
  readonly type: Type;
  readonly isOptional: boolean;
}

const STRUCTURED = TypeFlags.Object | TypeFlags.Intersection;
const NOTHING = TypeFlags.Undefined | TypeFlags.Null | TypeFlags.Void;
const ANYTHING = TypeFlags.Any | TypeFlags.Unknown;
/** Types that depend on type parameters. They are compared by their constraints. */
const DEPENDENT =
  TypeFlags.TypeParameter | TypeFlags.IndexedAccess | TypeFlags.Conditional | TypeFlags.Index | TypeFlags.Substitution;

/**
 * Compares the types of a former version with today's. Additions are no breaks: new members, new optional options, and
 * new cases of unions whose cases programs already distinguish, such as events.
 */
export class Compatibility {
  readonly #checker: Checker;
  /** The breaks by pair of types and direction. While a pair is compared it has none, since types may be recursive. */
  readonly #compared = new Map<string, readonly Break[]>();
  readonly #members = new Map<number, ReadonlyMap<string, Member>>();
  readonly #literals = new Map<number, ReadonlyMap<string, unknown>>();
  /** The ids of the former types whose values flotilla makes. */
  readonly #given = new Set<number>();
  #isBothWays = false;
  readonly #met = new Set<string>();
  readonly #found: Break[] = [];

  constructor(checker: Checker) {
    this.#checker = checker;
  }

  /** Whether a former type with this name was compared. */
  hasMet(name: string): boolean {
    return this.#met.has(name);
  }

  /** @param name the name to report for types without a name. */
  compare(name: string, former: Type | undefined, today: Type | undefined, direction: Direction): void {
    if (former === undefined || today === undefined) throw new Error(`${name} has no type`);
    this.#found.push(...under(name, this.#compare(former, today, direction)));
  }

  /**
   * Compares exported types in both directions, since a program may read its own options, and make a mock of a result.
   * Call it last: from here on, a direction no longer says which side makes a value.
   */
  compareBothWays(types: readonly (readonly [name: string, former: Type, today: Type])[]): void {
    this.#isBothWays = true;
    for (const [name, former, today] of types) {
      for (const direction of ["given", "taken"] as const) this.compare(name, former, today, direction);
    }
  }

  /** The breaks so far, without repetitions. */
  get breaks(): readonly string[] {
    const lasting = this.#found.filter(({ unlessGiven = -1 }) => !this.#given.has(unlessGiven));
    return [...new Set(lasting.map(({ path, what }) => `${path} ${what}`))];
  }

  #compare(former: Type, today: Type, direction: Direction): readonly Break[] {
    if (former.id === today.id) return [];
    const pair = `${former.id} ${today.id} ${direction}`;
    const known = this.#compared.get(pair);
    if (known !== undefined) return known;
    this.#compared.set(pair, []);
    if (direction === "given" && !this.#isBothWays) this.#given.add(former.id);
    const names = [former.getAliasSymbol(), former.getSymbol()].flatMap((symbol) => symbol?.name ?? []);
    for (const name of names) this.#met.add(name);
    if (former.isErrorType() || today.isErrorType()) throw new Error(`TypeScript does not find the type of ${names}`);
    const found = this.#compareInstances(former, today, direction);
    // Names of TypeScript's own library tell less than the path to them.
    const name = names.find((one) => /^[A-Z]/.test(one) && !/^(Readonly)?Array$|^Promise$|Iter|Generator/.test(one));
    const breaks = name === undefined ? found : under(name, found).map((one) => ({ ...one, isNamed: true }));
    this.#compared.set(pair, breaks);
    return breaks;
  }

  /** Compares two types as a program sees them that specifies no new type argument. */
  #compareInstances(former: Type, today: Type, direction: Direction): readonly Break[] {
    if (direction === "taken" && casesOf(today).some(isWidened)) {
      const [before = [], now = []] = [former, today].map((type) =>
        casesOf(type)
          .flatMap((one) => (isWidened(one) ? [one.getTrueType(), one.getFalseType()] : one))
          .flatMap((one) => casesOf(this.#boundOf(one))),
      );
      return this.#compareCases(before, now, direction);
    }
    if (this.#isBothWays && !isDependent(former) && isDependent(today)) {
      const now = casesOf(today).flatMap((one) => casesOf(this.#defaultOf(one) ?? one));
      if (!now.some(isDependent)) return this.#compareCases(casesOf(former), now, direction);
    }
    return this.#compareKinds(this.#boundOf(former), this.#boundOf(today), direction);
  }

  /** Undefined unless the type is a type parameter with a default. */
  #defaultOf(type: Type): Type | undefined {
    const declaration = type.flags & TypeFlags.TypeParameter ? type.getSymbol()?.declarations[0]?.resolve() : undefined;
    const node = declaration && isTypeParameterDeclaration(declaration) ? declaration.defaultType : undefined;
    return node && this.#checker.getTypeFromTypeNode(node);
  }

  #boundOf(type: Type): Type {
    if (!isDependent(type)) return type;
    return this.#checker.getBaseConstraintOfType(type) ?? this.#checker.getUnknownType();
  }

  #compareKinds(former: Type, today: Type, direction: Direction): readonly Break[] {
    const isAnything = ((former.flags | today.flags) & ANYTHING) !== 0;
    if (!isAnything && (former.isUnionType() || today.isUnionType()))
      return this.#compareCases(casesOf(former), casesOf(today), direction);
    const areStructured = [former, today].every(({ flags }) => (flags & STRUCTURED) !== 0);
    if (areStructured) return this.#compareObjects(former, today, direction);
    return this.#compareWhole(former, today, direction);
  }

  #compareWhole(former: Type, today: Type, direction: Direction): readonly Break[] {
    if (this.#fits(former, today, direction)) return [];
    return [
      { path: "", what: `was ${this.#checker.typeToString(former)}, and is ${this.#checker.typeToString(today)}` },
    ];
  }

  /** Whether the receiver of a value accepts its type. */
  #fits(former: Type, today: Type, direction: Direction): boolean {
    const [source, target] = direction === "given" ? [today, former] : [former, today];
    if ((target.flags & (ANYTHING | TypeFlags.Void)) !== 0) return true;
    if ((source.flags & target.flags & TypeFlags.UniqueESSymbol) !== 0) {
      return source.getSymbol()?.name === target.getSymbol()?.name;
    }
    return (source.flags & ANYTHING) === 0 && this.#checker.isTypeAssignableTo(source, target);
  }

  #compareCases(before: readonly Type[], now: readonly Type[], direction: Direction): readonly Break[] {
    const unmet = new Set(now);
    const breaks: Break[] = [];
    const tell = (type: Type, what: string) =>
      breaks.push({ path: "", what: `${what} ${this.#checker.typeToString(type)}` });
    for (const one of before) {
      const counterparts = now.filter((other) => this.#isCounterpart(one, other, direction));
      for (const other of counterparts) unmet.delete(other);
      if (counterparts.length > 0) {
        breaks.push(...fewest(counterparts.map((other) => this.#compare(one, other, direction))));
      } else if (direction === "taken") tell(one, "may not be");
      else if ((one.flags & NOTHING) === 0) tell(one, "is never");
    }
    for (const other of direction === "given" ? unmet : []) {
      // A program that distinguishes several cases ignores a new one.
      const alike = before.filter((one) => (one.flags & other.flags & ~NOTHING) !== 0);
      if (alike.length < 2) tell(other, "may also be");
    }
    return breaks;
  }

  /** Whether two cases correspond. Objects do, unless a literal distinguishes them, such as the `type` of an event. */
  #isCounterpart(former: Type, today: Type, direction: Direction): boolean {
    if ((former.flags & today.flags & DEPENDENT) !== 0) return true;
    if ((former.flags & today.flags & STRUCTURED) === 0) return this.#fits(former, today, direction);
    const literals = this.#literalsOf(today);
    for (const [name, value] of this.#literalsOf(former)) if ((literals.get(name) ?? value) !== value) return false;
    return this.#checker.isArrayLikeType(former) === this.#checker.isArrayLikeType(today);
  }

  /** The members with a single possible value. */
  #literalsOf(type: Type): ReadonlyMap<string, unknown> {
    const known = this.#literals.get(type.id);
    if (known !== undefined) return known;
    const literals = new Map<string, unknown>();
    for (const [name, { type: member, isOptional }] of this.#membersOf(type)) {
      const present = isOptional ? this.#checker.getNonNullableType(member) : member;
      if (present?.isLiteralType()) literals.set(name, present.value);
    }
    this.#literals.set(type.id, literals);
    return literals;
  }

  #compareObjects(former: Type, today: Type, direction: Direction): readonly Break[] {
    if (areOfOneKind(former, today)) {
      const others = this.#checker.getTypeArguments(today as TypeReference);
      return this.#checker.getTypeArguments(former as TypeReference).flatMap((one, at) => {
        const other = others[at];
        return other === undefined ? [] : this.#compare(one, other, direction);
      });
    }
    // Between an array and a tuple, each method would report the same difference.
    if (isTuple(former) !== isTuple(today) && [former, today].every((type) => this.#checker.isArrayLikeType(type))) {
      return this.#compareWhole(former, today, direction);
    }
    // Programs cannot create objects with private members. They can only pass back those of flotilla.
    const isPrivate = this.#checker.getPropertiesOfType(former).some(({ name }) => name.includes("#"));
    if (direction === "taken" && isPrivate) return [];
    return [
      ...this.#compareCalls(former, today, direction, SignatureKind.Call),
      ...this.#compareCalls(former, today, direction, SignatureKind.Construct),
      ...this.#compareMembers(former, today, direction),
      ...this.#compareIndexes(former, today, direction),
    ];
  }

  #compareMembers(former: Type, today: Type, direction: Direction): readonly Break[] {
    const breaks: Break[] = [];
    const before = this.#membersOf(former);
    const now = this.#membersOf(today);
    for (const [name, member] of before) {
      const other = now.get(name);
      if (other === undefined)
        breaks.push({ path: `.${name}`, what: "is gone", ...(direction === "taken" && { unlessGiven: former.id }) });
      else breaks.push(...under(`.${name}`, this.#compare(member.type, other.type, direction)));
    }
    for (const [name, { isOptional }] of direction === "taken" ? now : []) {
      if (isOptional || before.get(name)?.isOptional === false) continue;
      breaks.push({ path: `.${name}`, what: "is required", unlessGiven: former.id });
    }
    return breaks;
  }

  #membersOf(type: Type): ReadonlyMap<string, Member> {
    const known = this.#members.get(type.id);
    if (known !== undefined) return known;
    const symbols = this.#checker.getPropertiesOfType(type).filter(({ name }) => !/#|^prototype$/.test(name));
    const types = this.#checker.getTypeOfSymbol(symbols);
    const members = symbols.flatMap(({ name, flags }, at) => {
      const member = types[at];
      return member === undefined
        ? []
        : [[name, { type: member, isOptional: (flags & SymbolFlags.Optional) !== 0 }] as const];
    });
    // Of a widened part, the compiler lists only the narrow members.
    const widened = type.isIntersectionType() ? type.getTypes().filter(isWidened) : [];
    const found = new Map([...members, ...widened.flatMap((part) => [...this.#membersOf(part.getFalseType())])]);
    this.#members.set(type.id, found);
    return found;
  }

  #compareIndexes(former: Type, today: Type, direction: Direction): readonly Break[] {
    const infos = this.#checker.getIndexInfosOfType(today);
    return this.#checker.getIndexInfosOfType(former).flatMap(({ keyType, valueType }) => {
      const other = infos.find((info) => info.keyType.id === keyType.id);
      if (other === undefined) return [{ path: "[]", what: "is gone" }];
      return under("[]", this.#compare(valueType, other.valueType, direction));
    });
  }

  #compareCalls(former: Type, today: Type, direction: Direction, kind: SignatureKind): readonly Break[] {
    const signatures = this.#checker.getSignaturesOfType(today, kind).filter(isPublic);
    const formerOnes = this.#checker.getSignaturesOfType(former, kind).filter(isPublic);
    return formerOnes.flatMap((signature, at) => {
      if (signatures.length === 0) return [{ path: "()", what: "is gone" }];
      // An overload usually keeps its position. Comparing all pairs of the typed calls would take minutes.
      const inPlace = signatures[at];
      if (inPlace !== undefined && this.#compareSignatures(signature, inPlace, direction).length === 0) return [];
      return fewest(signatures.map((other) => this.#compareSignatures(signature, other, direction)));
    });
  }

  #compareSignatures(former: Signature, today: Signature, direction: Direction): readonly Break[] {
    const breaks: Break[] = [];
    const before = former.getParameters();
    const now = today.getParameters();
    // Arguments pass in the opposite direction of the function.
    const against = direction === "given" ? "taken" : "given";
    // The compiler accepts a mock whose method takes less than the real one, so methods may come to take more.
    const isMock = this.#isBothWays && direction === "taken" && isMethod(today);
    for (const [at, { name }] of isMock ? [] : before.entries()) {
      const one = this.#checker.getParameterType(former, at);
      const other = this.#checker.getParameterType(today, at);
      if (at >= now.length && !today.hasRestParameter) breaks.push({ path: `(${name})`, what: "is gone" });
      else if (one && other) breaks.push(...under(`(${name})`, this.#compare(one, other, against)));
    }
    for (const [at, { name }] of direction === "given" ? now.entries() : []) {
      const isNew = at >= before.length || mayBeLeftOut(former, at);
      if (isNew && !mayBeLeftOut(today, at)) breaks.push({ path: `(${name})`, what: "is required" });
    }
    if (today.getTypeParameters().length < former.getTypeParameters().length) {
      breaks.push({ path: "<>", what: "takes fewer types" });
    }
    const one = this.#checker.getReturnTypeOfSignature(former);
    const other = this.#checker.getReturnTypeOfSignature(today);
    if (one && other) breaks.push(...under("()", this.#compare(one, other, direction)));
    return breaks;
  }
}

function casesOf(type: Type): readonly Type[] {
  return type.isUnionType() ? type.getTypes() : [type];
}

function isDependent(type: Type): boolean {
  return casesOf(type).some(({ flags }) => (flags & DEPENDENT) !== 0);
}

/** Whether a parameter accepts both branches in a call, although its constraint is only the first; see `Widened`. */
function isWidened(type: Type): type is ConditionalType {
  const constraint = type.isConditionalType() ? type.getExtendsType() : undefined;
  return constraint?.isLiteralType() === true && constraint.value === "declared";
}

function under(path: string, breaks: readonly Break[]): readonly Break[] {
  return breaks.map((one) => (one.isNamed ? one : { ...one, path: path + one.path }));
}

function fewest(candidates: readonly (readonly Break[])[]): readonly Break[] {
  return candidates.reduce((best, other) => (other.length < best.length ? other : best));
}

/** Whether both are arrays, or both promises, and so on, so that only their elements can differ. */
function areOfOneKind(former: Type, today: Type): boolean {
  if (!former.isTypeReference() || !today.isTypeReference()) return false;
  const [one, other] = [former.getTarget(), today.getTarget()];
  if (!one.isTupleType() || !other.isTupleType()) return one.id === other.id;
  return one.readonly === other.readonly && `${one.elementFlags}` === `${other.elementFlags}`;
}

function isTuple(type: Type): boolean {
  return type.isTypeReference() && type.getTarget().isTupleType();
}

function isMethod(signature: Signature): boolean {
  const declaration = signature.declaration?.resolve();
  return declaration !== undefined && (isMethodDeclaration(declaration) || isMethodSignatureDeclaration(declaration));
}

function mayBeLeftOut(signature: Signature, at: number): boolean {
  const parameter = signature.getParameters()[at];
  if (parameter === undefined || (signature.hasRestParameter && at === signature.getParameters().length - 1))
    return true;
  const declaration = parameter.valueDeclaration?.resolve();
  if (declaration === undefined || !isParameterDeclaration(declaration)) return false;
  return declaration.questionToken !== undefined || declaration.initializer !== undefined;
}

/** Whether programs may call a signature. Constructors may be private or marked `@internal`. */
function isPublic(signature: Signature): boolean {
  return !/@internal|^\s*private\s/m.test(signature.declaration?.resolve()?.getFullText() ?? "");
}
