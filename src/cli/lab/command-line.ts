/** The command that tests a solution, for a shell. */
export function gradeCommand(file: string, ...args: readonly string[]): string {
  return ["npx flotilla lab --raft", quoted(file.startsWith("-") ? `./${file}` : file), ...args.map(quoted)].join(" ");
}

function quoted(word: string): string {
  if (/^[\w./:@+-]+$/.test(word)) return word;
  return process.platform === "win32" ? `"${word}"` : `'${word.replaceAll("'", "'\\''")}'`;
}
