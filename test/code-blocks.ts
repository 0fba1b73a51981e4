/** The code of a page's blocks in these languages. */
export function codeBlocks(markdown: string, languages = /^ts$/): string[] {
  const blocks = [...markdown.matchAll(/^ *```(\w*)\n(.*?)^ *```$/gms)];
  return blocks.flatMap(([, language = "", code = ""]) => (languages.test(language) ? [code] : []));
}
