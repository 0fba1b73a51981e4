import { join } from "node:path";

// The objects in `lottery.*`; see README.md. Stored data depends on this file, so only add to it.

/** Its random numbers depend on the cluster that has drawn them. */
export class Lottery {
  numbers: number[] = [];

  draw(): number[] {
    this.numbers.push(Math.random());
    return this.numbers;
  }

  list(): number[] {
    return this.numbers;
  }
}

/** The numbers that the archive's writer had at a time. */
export interface Moment {
  readonly at: string;
  readonly numbers: number[];
}

/** The archive, the directory of its last writer, and a JSON file of moments. */
export function lotteryIn(folder: string) {
  return { url: join(folder, "archive"), directory: join(folder, "directory"), moments: join(folder, "moments.json") };
}
