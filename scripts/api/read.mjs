// Reads the exports of the package. TypeDoc finds them, parses their doc comments and checks their links. Signatures
// are taken from the source, since TypeDoc would expand the aliases in them.
import { fileURLToPath } from "node:url";
import { Application, Converter, ReflectionKind } from "typedoc";
import ts from "typescript";
import { acceptedText, HIDDEN, INTRODUCED, isOpaque, isRedundant, namesIn, unwantedName } from "./accepted.mjs";

/**
 * An export, or a member of one.
 * @typedef {object} Item
 * @property {string} name
 * @property {ts.Node[]} nodes its declarations, by which links and types refer to it.
 * @property {string} code its signatures or its definition. For a property, its type.
 * @property {ts.Node[]} uses the declarations of the types that `code` names.
 * @property {import("typedoc").Comment[]} comments
 * @property {import("typedoc").ParameterReflection[]} parameters those that have a comment.
 * @property {Item[]} members
 * @property {boolean} isProperty
 * @property {boolean} isOptional
 * @property {boolean} isStatic
 */

/**
 * @param {{ name: string, file: string }[]} entryPoints
 * @returns the exports of each entry point by its name, the declarations that a link's target stands for, and whether
 * there were no warnings or errors.
 */
export async function readApi(entryPoints) {
  const app = await Application.bootstrap({
    options: fileURLToPath(new URL("typedoc.json", import.meta.url)),
    entryPoints: entryPoints.map(({ file }) => file),
  });
  const declared = new Map();
  let checker;
  app.converter.on(Converter.EVENT_CREATE_DECLARATION, (context, reflection) => {
    checker = context.checker;
    declared.set(reflection, context.getSymbolFromReflection(reflection)?.declarations ?? []);
  });
  app.converter.on(Converter.EVENT_CREATE_SIGNATURE, (_, reflection, node) => {
    declared.set(reflection, node ? [node] : []);
  });
  const project = await app.convert();
  if (project === undefined) throw new Error("TypeDoc could not read the source");
  app.validate(project);

  const nodesOf = (reflection) => declared.get(reflection.getTargetReflectionDeep?.() ?? reflection) ?? [];
  const exports = new Map();
  for (const { name, file } of entryPoints) {
    const module = project.children.find((child) => nodesOf(child)[0].fileName === file);
    const items = module.children
      .filter((child) => !HIDDEN.includes(child.name))
      .map((child) => itemOf(child.getTargetReflectionDeep?.() ?? child, nodesOf, checker));
    // TypeDoc's own check would demand a comment on every member too.
    for (const item of items) if (item.comments.length === 0) app.logger.warn(`${item.name} has no doc comment`);
    exports.set(name, items);
  }
  const all = [...exports.values()].flat();
  const introduced = new Map(
    all.filter(({ name }) => INTRODUCED.includes(name)).map(({ name, nodes }) => [name, nodes]),
  );
  for (const item of all.flatMap((one) => [one, ...one.members])) {
    item.uses = shownUses(item, introduced);
    const unwanted = unwantedName(item.code);
    if (unwanted) app.logger.error(`${item.name} shows ${unwanted}, which only serves the compiler: see accepted.mjs`);
  }
  return { exports, nodesOf, isValid: !app.logger.hasErrors() && !app.logger.hasWarnings() };
}

/** The declarations of the types that are left in an item's code, or that rewriting has put there, in their order. */
function shownUses({ name: own, code, uses }, introduced) {
  return [...new Set(namesIn(code))].flatMap((name) => {
    const named = uses.filter((node) => node.name?.text === name);
    return named.length > 0 || name === own ? named : (introduced.get(name) ?? []);
  });
}

/** The signatures of a function, without the overloads that only serve the compiler. */
function shownSignatures({ signatures = [] }, nodesOf) {
  if (signatures.length < 2) return signatures;
  const codes = signatures.map((signature) =>
    nodesOf(signature)
      .map((node) => codeOf(node, ""))
      .join(),
  );
  return signatures.filter((_, at) => !isRedundant(codes[at], codes.slice(0, at)));
}

/** The compiler needs a special overload before the usual one, and a reader after it. Its comment begins with "With". */
function usualFirst(comments) {
  const isSpecial = (comment) => comment?.summary[0]?.text.startsWith("With ") === true;
  return [...comments.filter((comment) => !isSpecial(comment)), ...comments.filter(isSpecial)];
}

/** @returns {Item} */
function itemOf(reflection, nodesOf, checker) {
  const nodes = nodesOf(reflection);
  const signatures = shownSignatures(reflection, nodesOf);
  const isProperty = reflection.kindOf(ReflectionKind.Property | ReflectionKind.Accessor);
  // A type and a constant may share a name, and then they share their declarations.
  const isAlias = reflection.kindOf(ReflectionKind.TypeAlias);
  const own = nodes.find((node) => ts.isTypeAliasDeclaration(node) === isAlias);
  const declarations = signatures.length > 0 ? signatures.flatMap(nodesOf) : [own ?? []].flat();
  // Not the constructor that an error class inherits from the standard library.
  const shown = declarations.filter((node) => !ts.isConstructSignatureDeclaration(node));
  const inferred = (reflection.getSignature ?? signatures[0] ?? reflection).type?.toString();
  const members = reflection.kindOf(ReflectionKind.ClassOrInterface) ? (reflection.children ?? []) : [];
  return {
    name: reflection.name,
    nodes,
    code: shown
      .map((node) => (isProperty ? (node.type ? textOf(node.type) : inferred) : codeOf(node, inferred)))
      .join("\n"),
    uses: shown.flatMap((node) => typesIn(node, checker)),
    comments: [
      reflection.getSignature?.comment ?? reflection.comment,
      ...usualFirst(signatures.map(({ comment }) => comment)),
    ].filter((comment) => comment?.hasVisibleComponent()),
    parameters: signatures.flatMap(({ parameters = [] }) => parameters).filter(({ comment }) => comment),
    members: members.map((member) => itemOf(member, nodesOf, checker)).filter(({ code }) => code),
    isProperty,
    isOptional: reflection.flags.isOptional,
    isStatic: reflection.flags.isStatic,
  };
}

/** The rewritten source of a node, without the indentation of its first line. */
function textOf(node) {
  const { text } = node.getSourceFile();
  const [indentation] = /^ */.exec(text.slice(text.lastIndexOf("\n", node.getStart()) + 1));
  return acceptedText(node).replaceAll("\r\n", "\n").replaceAll(`\n${indentation}`, "\n");
}

/** A declaration without its body. `inferred` is its type or return type, for when the source states none. */
function codeOf(node, inferred) {
  const typeParameters = (node.typeParameters ?? []).map((parameter) => textOf(parameter));
  const generics = typeParameters.length > 0 ? `<${typeParameters.join(", ")}>` : "";
  if (ts.isTypeAliasDeclaration(node)) {
    return isOpaque(node) ? `type ${node.name.text}${generics}` : textOf(node).replace(/^export /, "");
  }
  const type = node.type ? textOf(node.type) : inferred;
  if (ts.isVariableDeclaration(node)) return `const ${node.name.text}: ${type};`;
  if (ts.isClassDeclaration(node) || ts.isInterfaceDeclaration(node)) {
    const keyword = ts.isClassDeclaration(node) ? "class" : "interface";
    const heritage = (node.heritageClauses ?? []).map((clause) => textOf(clause));
    return [keyword, node.name.text + generics, ...heritage].join(" ");
  }
  const parameters = node.parameters.map((parameter) => parameterOf(parameter));
  const [start, end] = ts.isConstructorDeclaration(node)
    ? [`new ${node.parent.name.text}(`, ");"]
    : [`${keywordOf(node)}${node.name?.getText() ?? ""}${node.questionToken ? "?" : ""}${generics}(`, `): ${type};`];
  const line = start + parameters.join(", ") + end;
  if (line.length <= 110 || parameters.length === 0) return line;
  return `${start}\n${parameters.map((parameter) => `  ${parameter},\n`).join("")}${end}`;
}

function keywordOf(node) {
  if (ts.isFunctionDeclaration(node)) return "function ";
  return ts.getCombinedModifierFlags(node) & ts.ModifierFlags.Static ? "static " : "";
}

/** A default value is shown if it is a literal. Others are names that mean nothing outside the source. */
function parameterOf({ dotDotDotToken, name, questionToken, type, initializer }) {
  const named = `${dotDotDotToken ? "..." : ""}${ts.isIdentifier(name) ? name.text : "options"}`;
  const typed = type ? `: ${textOf(type)}` : "";
  const value = initializer?.getText();
  if (value !== undefined && (!type || /^([\d"]|true$|false$)/.test(value))) return `${named}${typed} = ${value}`;
  return `${named}${questionToken || initializer ? "?" : ""}${typed}`;
}

/** The declarations of the types that a declaration names outside its body. */
function typesIn(declaration, checker) {
  const found = [];
  const visit = (node) => {
    const name = ts.isExpressionWithTypeArguments(node) ? node.expression : node.typeName;
    const symbol = name && checker.getSymbolAtLocation(name);
    if (symbol) {
      const target = symbol.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(symbol) : symbol;
      found.push(...(target.declarations ?? []));
    }
    ts.forEachChild(node, visit);
  };
  const { typeParameters = [], heritageClauses = [], parameters = [], type } = declaration;
  for (const node of [...typeParameters, ...heritageClauses, ...parameters.map(({ type }) => type), type]) {
    if (node) visit(node);
  }
  return found;
}
