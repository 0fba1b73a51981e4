import type { Cell } from "cli-table3";
import { quantile } from "../../base/quantiles.ts";
import type { LabColumns, Scenario } from "../../tools/lab/scenarios/index.ts";
import { alignRows } from "../../tools/text/table.ts";
import { outputWidth } from "../output.ts";

/** A run of a scenario: its figures, or why it failed. */
export type LabRun = { readonly seed: number } & (
  | { readonly columns: LabColumns }
  | { readonly error: Pick<Error, "message"> }
);

type Listed = Pick<Scenario, "name" | "peers" | "mit">;

const COLUMNS = ["seconds", "rpcs", "bytes", "commands"] as const;
const HEADING = [
  ["", "", "", ...COLUMNS.map((content) => ({ content, colSpan: 2 }))],
  ["", "passed", "peers", ...COLUMNS.flatMap(() => ["here", "MIT"])],
];

/** The widest usual values. A row is printed before the next is known, so each is aligned with these. */
const WIDEST = ["passed", "peers", "999.9", "999.9", "999999", "99999", "999999999", "99999999", "99999", "9999"];

/** The table of these tests. A name that does not fit within `maxWidth` beside its figures stands above them. */
export function tableOf(tests: readonly Listed[], maxWidth = outputWidth()) {
  const room = Math.max(1, maxWidth - ` ${WIDEST.join(" ")}`.length);
  const nameWidth = Math.min(room, Math.max(...tests.map(({ name }) => name.length)));
  const linesOf = (rows: readonly Cell[][]) =>
    alignRows([[" ".repeat(nameWidth), ...WIDEST], ...rows], "left", " ").slice(1);
  return {
    heading: linesOf(HEADING),

    /**
     * The medians of the runs that passed, each beside MIT's figure.
     * @param undecided how many of those runs had no verdict. The row then says so instead.
     */
    row({ name, peers, mit }: Listed, runs: readonly LabRun[], undecided = 0): string {
      const passed = runs.flatMap((run) => ("columns" in run ? [run.columns] : []));
      const figures = COLUMNS.flatMap((column) => {
        const values = passed.map((columns) => columns[column]);
        // Not the mean of two middle values, so that counts stay whole numbers.
        const median = values.length === 0 ? undefined : quantile(values, 0.5);
        return [cell(column, median), cell(column, mit?.[column])];
      });
      const content = `  no verdict${undecided < runs.length ? ` in ${undecided} of ${runs.length} runs` : ""}`;
      const remark: Cell = { content, colSpan: figures.length, hAlign: "left" };
      const count =
        undecided > 0 && undecided === runs.length ? "-" : `${passed.length - undecided}/${runs.length - undecided}`;
      const cells = [count, peers, ...(undecided > 0 ? [remark] : figures)];
      const lines = name.length > nameWidth ? [name, ...linesOf([["", ...cells]])] : linesOf([[name, ...cells]]);
      return lines.join("\n");
    },
  };
}

function cell(column: keyof LabColumns, value: number | undefined): string {
  if (value === undefined) return "-";
  return column === "seconds" ? value.toFixed(value < 1_000 ? 1 : 0) : String(value);
}
