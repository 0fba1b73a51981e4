import { randomBytes } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { forEachIndex } from "../../src/cli/bench/harness/clients.ts";
import { LONG_TIMEOUT } from "../../src/cli/bench/harness/key-value.ts";
import { loadBuild } from "../build.ts";
import { serveSubject } from "../subject.ts";

// An app with `attach`, which changes its objects without a break and notes how long each call takes.

export interface Setup {
  /** The entry point of a build of flotilla. */
  readonly build: string;
  readonly directory: string;
  readonly objects: number;
}

export type App = Awaited<ReturnType<typeof openApp>>;

const OBJECT_BYTES = 1_000;
/** How many calls follow the takeover. They would show a second pause. */
const CALLS_AFTER = 50;

class Note {
  text = "";
  write(text: string) {
    this.text = text;
  }
}

async function openApp({ build, directory, objects }: Setup) {
  const { open } = await loadBuild(build);
  const app = await open({ Note }, { directory, attach: true });
  const write = (at: number) =>
    app.Note.get(`n${at}`, LONG_TIMEOUT).write(randomBytes(OBJECT_BYTES / 2).toString("hex"));
  const writeAny = () => write(Math.floor(Math.random() * objects));
  async function longestCallMs(): Promise<number> {
    let longest = 0;
    for (let left = CALLS_AFTER; left > 0; ) {
      const began = performance.now();
      await writeAny();
      longest = Math.max(longest, performance.now() - began);
      if (app.cluster.supervisor !== undefined) left--;
    }
    return longest;
  }
  let measured: Promise<number> | undefined;
  return {
    fill: () => forEachIndex(objects, 1_000, write),
    change: (count: number) => forEachIndex(count, 500, writeAny),
    /** Begins to call, and resolves after the warm-up. The calls go on until this process is the owner. */
    async begin(warmUpMs: number) {
      measured = longestCallMs();
      await sleep(warmUpMs);
    },
    longestCallMs: async () => measured,
    stop: () => app.stop(),
  };
}

await serveSubject(openApp);
