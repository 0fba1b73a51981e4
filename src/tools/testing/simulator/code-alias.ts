/** The parts of a `hashOfCode`: the source, the options and the imports. The last may be missing. */
const PARTS = [0, 1, 2];

/**
 * What a world's logs record in place of a `hashOfCode`. The bytes of a log shape the run, which must stay the same when
 * the machine gets a comment or a fix. So each part becomes the number of the first release that has had it, and two
 * aliases differ in the same parts as their hashes.
 * @param codes the hashes of the world's releases, in order. The alias is that of the last.
 */
export function aliasOfLast(codes: readonly string[]): string {
  const releases = codes.map((code) => code.split("-"));
  const last = releases.at(-1) ?? [];
  return PARTS.map((at) => releases.findIndex((parts) => parts[at] === last[at])).join("-");
}
