import type { LabColumns, Scenario } from "../../testing/lab/index.ts";
import { quantile } from "../quantiles.ts";

/** A run of a scenario: its figures, or why it failed. */
export type LabRun = { readonly seed: number } & (
  | { readonly columns: LabColumns }
  | { readonly error: Pick<Error, "message"> }
);

const NAME_WIDTH = 60;
const COUNT_WIDTH = 8;
const FIGURE_WIDTH = 10;

const COLUMNS = ["seconds", "rpcs", "bytes", "commands"] as const;

/** The two lines above the rows. */
export const HEADING: readonly string[] = [
  line("", "", "", ["seconds", ""], ["rpcs", ""], ["bytes", ""], ["commands", ""]),
  line("", "passed", "peers", ...COLUMNS.map(() => ["here", "MIT"] as const)),
];

/** A row of the table: the medians of the runs that passed, each beside MIT's figure. */
export function row({ name, peers, mit }: Pick<Scenario, "name" | "peers" | "mit">, runs: readonly LabRun[]): string {
  const passed = runs.flatMap((run) => ("columns" in run ? [run.columns] : []));
  const cells = COLUMNS.map((column) => {
    const values = passed.map((columns) => columns[column]);
    // Not the mean of two middle values, so that counts stay whole numbers.
    const median = values.length === 0 ? undefined : quantile(values, 0.5);
    return [cell(column, median), cell(column, mit?.[column])] as const;
  });
  return line(name, `${passed.length}/${runs.length}`, String(peers), ...cells);
}

function cell(column: keyof LabColumns, value: number | undefined): string {
  if (value === undefined) return "-";
  return column === "seconds" ? value.toFixed(1) : String(value);
}

function line(name: string, passed: string, peers: string, ...pairs: readonly (readonly [string, string])[]): string {
  const figures = pairs.map((pair) => pair.map((text) => text.padStart(FIGURE_WIDTH)).join(""));
  return `${name.padEnd(NAME_WIDTH)}${passed.padStart(COUNT_WIDTH)}${peers.padStart(COUNT_WIDTH)}${figures.join("")}`;
}
