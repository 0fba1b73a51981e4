import { expect, inject, it } from "vitest";
import { command } from "../../built/command.ts";
import { killedTools } from "../../soak/killed-tools.ts";
import { canRecord } from "../../soak/power/recording.ts";

/** Between the copies of `cluster.json` the cluster is first refused, and then runs without its last directory. */
function startsAfter(procedure: string, operation: string): boolean {
  if (procedure === "move, one directory") return true;
  return procedure === "restore, three directories" && /[ab]\/cluster\.json$/.test(operation);
}

it.runIf(canRecord()).each([
  [1, "move, one directory", "0 refused, 1 served"],
  [3, "restore, three directories", "1 refused, 1 served"],
] as const)(
  "the tools finish when they are repeated after a kill, with %i directories",
  async (count, name, starts) => {
    const seed = inject("seed");
    const figures = await killedTools({
      times: 1,
      seed,
      dist: false,
      command: [command()],
      counts: [count],
      startsAfter,
    });
    expect(Object.keys(figures)).toHaveLength(4);
    expect(figures[name]).toContain(starts);
  },
);
