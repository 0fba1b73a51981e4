import { randomBytes } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { forEachIndex, runClients } from "../../src/tools/bench/harness/clients.ts";
import { LONG_TIMEOUT } from "../../src/tools/bench/harness/key-value.ts";
import { loadBuild } from "../helpers/build.ts";
import { serveSubject } from "../helpers/subject.ts";

// An app that changes its objects without a break and notes how long each call takes.

export interface Setup {
  /** The entry point of a build of flotilla. */
  readonly build: string;
  readonly directory: string;
  readonly objects: number;
  readonly attach: boolean;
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

async function openApp({ build, directory, objects, attach }: Setup) {
  const { open } = await loadBuild(build);
  const openedAt = performance.now();
  const shared = attach ? await open({ Note }, { directory, attach }) : undefined;
  const app = shared ?? (await open({ Note }, { directory }));
  const write = (at: number) =>
    app.Note.get(`n${at}`, LONG_TIMEOUT).write(randomBytes(OBJECT_BYTES / 2).toString("hex"));
  const writeAny = () => write(Math.floor(Math.random() * objects));
  async function longestCallMs(): Promise<number> {
    let longest = 0;
    let left = CALLS_AFTER;
    await runClients(writeAny, {
      outstanding: 1,
      now: () => performance.now(),
      isOver: () => left === 0,
      onDone(ms) {
        longest = Math.max(longest, ms);
        if (shared?.cluster.supervisor !== undefined) left--;
      },
    });
    return longest;
  }
  let measured: Promise<number> | undefined;
  return {
    fill: () => forEachIndex(objects, 1_000, write),
    change: (count: number) => forEachIndex(count, 500, writeAny),
    /** Writes once. @returns the time since `open` was called. */
    async firstWriteMs() {
      await writeAny();
      return performance.now() - openedAt;
    },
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
