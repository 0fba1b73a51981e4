// Writes the pages of the API reference in Markdown.
import { headingOf, isInherited } from "./layout.mjs";

const TAGS = { "@returns": "Returns", "@throws": "Throws", "@yields": "Yields" };

/** @returns {Map<string, string>} the text of each page by its file name. */
export function writePages({ pages, places }, nodesOf) {
  const texts = pages.map((page) => [page.file, pageText(page, pages, { file: page.file, places, nodesOf })]);
  return new Map([["README.md", indexText(pages)], ...texts]);
}

function indexText(pages) {
  const rows = pages.map(({ title, file, from, about }) => [`[${title}](${file})`, about, `\`${from}\``]);
  const introduction = "Generated from the doc comments, which your editor shows too. The most used pages come first.";
  return `${paragraphs("# API reference", introduction, table(["page", "what it describes", "import from"], rows))}\n`;
}

/** `context` has the page's `file`, the `places` of declarations, and `nodesOf` for the targets of links. */
function pageText(page, pages, context) {
  const [first] = page.items;
  const elsewhere = pages
    .filter((other) => other !== page)
    .map(({ title, items }) => [
      title,
      items.filter((item) => page.all.some(({ nodes }) => nodes[0] === item.nodes[0])),
    ])
    .filter(([, items]) => items.length > 0)
    .map(([title, items]) => [title, linksTo(items, context)]);
  const text = paragraphs(
    `# ${page.title}`,
    `${page.about}. Import from \`${page.from}\`. [All pages](README.md).`,
    page.example && [page.example.about, `\`\`\`ts\n${page.example.code}\`\`\``],
    page.items.length > 1 && `On this page: ${linksTo(page.items, context)}.`,
    page.items.map((item, at) => {
      const hasHeading = item.name !== (at === 0 ? page.title : page.items[at - 1].name);
      return paragraphs(hasHeading && `## ${item.name}`, exportText(item, item === first && !hasHeading, context));
    }),
    elsewhere.length > 0 && ["## Exports on other pages", table(["page", "exports"], elsewhere)],
  );
  return `${text}\n`;
}

function exportText(item, isTitle, context) {
  const inherited = item.members.filter((member) => isInherited(member, item, context.places));
  const own = item.members.filter((member) => !inherited.includes(member));
  const properties = own.filter(({ isProperty }) => isProperty);
  const methods = own.filter(({ isProperty }) => !isProperty);
  return paragraphs(
    description(item, context),
    properties.length > 0 &&
      table(
        ["property", "type", "description"],
        properties.map((row) => propertyRow(row, context)),
      ),
    methods.length > 5 && `Methods: ${linksTo(methods, context)}.`,
    inherited.length > 0 && `Inherited: ${linksTo(inherited, context)}.`,
    methods.map((method) => [`${isTitle ? "##" : "###"} ${headingOf(method, item)}`, description(method, context)]),
  );
}

/** The code, the comments and the parameters of an item. Overloads often share a comment, which is shown once. */
function description({ code, comments, parameters, uses }, context) {
  const types = new Set(uses.filter((node) => context.places.has(node)).map((node) => linkTo([node], context)));
  const items = parameters.map(({ name, comment }) => `- \`${name}\`: ${prose(comment.summary, context)}`);
  return paragraphs(
    // The heading already says as much as `class Name`.
    !/^(class|interface) \w+$/.test(code) && `\`\`\`ts\n${code.replace(/\{@link ([^}]+)\}/g, "`$1`")}\n\`\`\``,
    ...new Set(comments.map(({ summary }) => prose(summary, context))),
    [...new Set(items)].join("\n"),
    ...new Set(comments.flatMap((comment) => tags(comment, context))),
    types.size > 0 && `Types: ${[...types].join(", ")}.`,
  );
}

function propertyRow({ name, isOptional, isStatic, code, uses, comments }, context) {
  const flat = code.replace(/\/\*\*.*?\*\/|\breadonly (?=\w+\??:)/gs, "").replace(/\s+/g, " ");
  const type = isOptional ? flat.replace(/ \| undefined$/, "") : flat;
  const linked = new Map(uses.map((node) => [context.places.get(node)?.name, node]));
  // Code cannot contain a link, so the type is split at each name that has one.
  const parts = type
    .split(/(\w+)/)
    .map((part) => (linked.has(part) ? `\0${part}\0` : part))
    .join("")
    .split("\0");
  const cell = parts.map((part, at) =>
    at % 2 ? linkTo([linked.get(part)], context) : part.replace(/\S(.*\S)?/, "`$&`"),
  );
  const text = comments.flatMap((comment) => [prose(comment.summary, context), ...tags(comment, context)]);
  return [`\`${isStatic ? "static " : ""}${name}${isOptional ? "?" : ""}\``, cell.join(""), text.join(" ")];
}

function tags({ blockTags }, context) {
  return blockTags.map(({ tag, content }) => `**${TAGS[tag] ?? tag.slice(1)}** ${prose(content, context)}`);
}

function prose(parts, context) {
  const texts = parts.map(({ kind, text, target }) =>
    kind === "inline-tag" ? linkTo(context.nodesOf(target ?? {}), context, text) : text,
  );
  return texts.join("").trim();
}

/** A link to the place of a declaration, or only its name if it has none. */
function linkTo(nodes, { places, file }, name) {
  const place = places.get(nodes[0]);
  const label = `\`${name ?? place.name}\``;
  return place ? `[${label}](${place.file === file ? "" : place.file}#${place.anchor})` : label;
}

function linksTo(items, context) {
  return [...new Set(items.map(({ nodes, name }) => linkTo(nodes, context, name)))].join(", ");
}

function table(header, rows) {
  const cell = (text) =>
    text
      .replaceAll("|", "\\|")
      .replaceAll("\n- ", "<br>- ")
      .replace(/\s*\n\s*/g, " ");
  return [header, header.map(() => "---"), ...rows].map((row) => `| ${row.map(cell).join(" | ")} |`).join("\n");
}

function paragraphs(...parts) {
  return parts.flat(2).filter(Boolean).join("\n\n");
}
