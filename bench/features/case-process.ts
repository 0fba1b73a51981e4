import { loadBuild } from "../helpers/build.ts";
import { serveSubject } from "../helpers/subject.ts";
import { CASES } from "./cases.ts";
import { Trial, type TrialSetup } from "./trial.ts";

export interface Setup extends TrialSetup {
  readonly name: string;
}

export type CaseSubject = Awaited<ReturnType<typeof openCase>>;

async function openCase(setup: Setup) {
  const trial = new Trial(await loadBuild(setup.build), setup);
  return {
    async run() {
      await CASES[setup.name]?.(trial);
      return trial.measurements;
    },
    async stop() {},
  };
}

await serveSubject(openCase);
