import type { Search } from "./searches.ts";
import type { Turn } from "./turn.ts";

/**
 * Gives the searches their turns, round robin and `jobs` at once, until the signal aborts. A search that has failed gets
 * no further turn, so that one bug cannot fill the summary and the disk.
 */
export async function playRounds(
  searches: readonly Search[],
  { jobs, signal }: { readonly jobs: number; readonly signal: AbortSignal },
  play: (search: Search) => Promise<Turn>,
): Promise<Turn[]> {
  const turns: Turn[] = [];
  let queue = [...searches];
  const work = async () => {
    while (!signal.aborted) {
      const search = queue.shift();
      if (search === undefined) return;
      queue.push(search);
      const turn = await play(search);
      turns.push(turn);
      if (turn.verdict === "failed") queue = queue.filter((other) => other !== search);
    }
  };
  await Promise.all(Array.from({ length: jobs }, work));
  return turns;
}
