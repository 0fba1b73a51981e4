import { importBuilt } from "./measured.mjs";

/** Runs one benchmark with the options of the command line, as `flotilla bench <name>` does. */
export async function runAlone(name: string): Promise<void> {
  const { flotilla } = await importBuilt<typeof import("../../src/cli/commands.ts")>("cli/commands");
  try {
    process.exitCode = await flotilla(["bench", name, ...process.argv.slice(2)]);
  } catch (error) {
    const isUsage = error instanceof Error && error.name === "UsageError";
    console.error(isUsage ? error.message : error);
    process.exitCode = isUsage ? 2 : 1;
  }
}
