import type { Figures } from "./figures.ts";
import type { Evidence } from "./verdict.ts";

const MAX_PROBLEMS = 20;

/** The last lines of the demo: the figures, what was checked, and the verdict. */
export function report(
  { peers }: Pick<Evidence, "peers">,
  figures: Figures,
  seconds: number,
  problems: readonly string[],
): string {
  const { acked, unknown, elections, crashes, failovers, medianFailoverMs } = figures;
  const rate = Math.round(acked / seconds);
  const slowest = Math.max(...failovers);
  const failover =
    medianFailoverMs === undefined
      ? "no failover"
      : `${failovers.length} failovers; from the death of the leader's thread to the next acknowledged command ` +
        `${medianFailoverMs.toFixed(1)} ms at the median, ${slowest.toFixed(1)} at most`;
  const figureLines = [
    `${acked} commands acknowledged in ${seconds.toFixed(1)} s, ${rate} a second; ${unknown} with unknown outcome`,
    `${elections} elections, ${crashes} killed threads`,
    failover,
  ];
  const [first] = peers;
  const verdict =
    problems.length === 0
      ? [
          "every acknowledged command was applied exactly once and in order; no command was applied twice",
          `the logs of all ${peers.length} peers on disk agree; all have applied ${first?.lastApplied} entries ` +
            `and have the same state, with the digest ${first?.digest.slice(0, 16)}`,
          "PASSED",
        ]
      : [
          ...problems.slice(0, MAX_PROBLEMS).map((problem) => `wrong: ${problem}`),
          ...(problems.length > MAX_PROBLEMS ? [`and ${problems.length - MAX_PROBLEMS} more`] : []),
          "FAILED",
        ];
  return `\n${[...figureLines, ...verdict].join("\n")}\n`;
}
