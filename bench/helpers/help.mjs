/** Prints the text and exits if the command line asks for help. For the scripts that do not use `runScript`. */
export function answerHelp(text) {
  if (!process.argv.some((arg) => arg === "--help" || arg === "-h")) return;
  console.log(text);
  process.exit(0);
}
