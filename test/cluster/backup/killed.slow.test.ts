import { expect, inject, it } from "vitest";
import { command } from "../../built/command.ts";
import { isSoak } from "../../built/seed.ts";
import { killedTools } from "../../soak/killed-tools.ts";
import { canRecord } from "../../soak/power/recording.ts";

/** Between the copies of `cluster.json` the cluster is first refused, and then runs without its last directory. */
function startsAfter(procedure: string, operation: string): boolean {
  if (procedure === "move, one directory") return true;
  return procedure === "restore, three directories" && /[ab]\/cluster\.json$/.test(operation);
}

/** CI kills each tool with one number of directories, and `rebuild`, whose damage differs, with both. */
const only = isSoak() ? /./ : /^(rebuild|move, one|restore, three|move --back, three)/;

it.runIf(canRecord()).each([
  [1, "move, one directory", "0 refused, 1 served", isSoak() ? 4 : 2],
  [3, "restore, three directories", "1 refused, 1 served", isSoak() ? 4 : 3],
] as const)(
  "the tools finish when they are repeated after a kill, with %i directories",
  async (count, name, starts, procedures) => {
    const seed = inject("seed");
    const figures = await killedTools({
      times: 1,
      seed,
      dist: false,
      command: [command()],
      counts: [count],
      only,
      startsAfter,
    });
    expect(Object.keys(figures)).toHaveLength(procedures);
    expect(figures[name]).toContain(starts);
  },
);
