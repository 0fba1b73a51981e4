/**
 * Whether a string has no lone surrogates, which UTF-8 cannot encode. The TypeScript library that the source is
 * compiled against does not declare this method.
 */
export function isWellFormed(text: string): boolean {
  return (text as string & { isWellFormed(): boolean }).isWellFormed();
}
