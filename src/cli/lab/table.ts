import type { LabColumns, Scenario } from "../../tools/lab/scenarios/index.ts";
import { quantile } from "../quantiles.ts";
import { fold, outputWidth, transpose } from "../table.ts";

/** A run of a scenario: its figures, or why it failed. */
export type LabRun = { readonly seed: number } & (
  | { readonly columns: LabColumns }
  | { readonly error: Pick<Error, "message"> }
);

type Listed = Pick<Scenario, "name" | "peers" | "mit">;

/** The width that a name shares with its count of passes. The table then has 100 columns. */
const LABEL_WIDTH = 39;
const PEERS_WIDTH = 6;

/** The widths of each figure, and of MIT's beside it. */
const COLUMNS = [
  ["seconds", 6, 6],
  ["rpcs", 7, 6],
  ["bytes", 10, 9],
  ["commands", 6, 5],
] as const;

/** The table of these tests. A name that does not fit within `maxWidth` beside its figures stands above them. */
export function tableOf(tests: readonly Listed[], maxWidth = outputWidth()) {
  const wanted = Math.max(LABEL_WIDTH, ...tests.map(({ name }) => `${name} 10/10`.length));
  const room = COLUMNS.reduce((left, [, here, mit]) => left - here - mit, maxWidth - PEERS_WIDTH);
  const width = Math.max(Math.min(wanted, room), " passed".length);
  const lines = (name: string, passed: string, peers: string, rest: readonly string[]): string[] =>
    name !== "" && `${name} ${passed}`.length > width
      ? [name, ...lines("", passed, peers, rest)]
      : fold([name + aligned(passed, width - name.length), aligned(peers, PEERS_WIDTH), ...rest], maxWidth);
  const titles = COLUMNS.map(([column, here, mit]) => aligned(column, here + mit));
  const sources = COLUMNS.map(([, here, mit]) => aligned("here", here) + aligned("MIT", mit));
  return {
    heading: transpose([lines("", "", "", titles), lines("", "passed", "peers", sources)]).flat(),

    /**
     * The medians of the runs that passed, each beside MIT's figure.
     * @param undecided how many of those runs had no verdict. The row then says so instead.
     */
    row({ name, peers, mit }: Listed, runs: readonly LabRun[], undecided = 0): string {
      const passed = runs.flatMap((run) => ("columns" in run ? [run.columns] : []));
      const cells = COLUMNS.map(([column, hereWidth, mitWidth]) => {
        const values = passed.map((columns) => columns[column]);
        // Not the mean of two middle values, so that counts stay whole numbers.
        const median = values.length === 0 ? undefined : quantile(values, 0.5);
        return aligned(cell(column, median), hereWidth) + aligned(cell(column, mit?.[column]), mitWidth);
      });
      const remark = `   no verdict${undecided < runs.length ? ` in ${undecided} of ${runs.length} runs` : ""}`;
      const count =
        undecided > 0 && undecided === runs.length ? "-" : `${passed.length - undecided}/${runs.length - undecided}`;
      return lines(name, count, String(peers), undecided > 0 ? [remark] : cells).join("\n");
    },
  };
}

function cell(column: keyof LabColumns, value: number | undefined): string {
  if (value === undefined) return "-";
  return column === "seconds" ? value.toFixed(value < 1_000 ? 1 : 0) : String(value);
}

/** Text that is too wide still keeps a space before it. */
function aligned(text: string, width: number): string {
  return ` ${text}`.padStart(width);
}
