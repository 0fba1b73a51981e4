import { BaseSequencer, type TestSpecification } from "vitest/node";

/**
 * Runs the files that need their own process first, since each of them ends a shared process. Within both groups the
 * slow files come first, so that none is left running alone at the end. A shared process also ends with a change of
 * the project, so the files of each project stay together.
 */
export class SlowFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const sorted = await super.sort(files);
    const isolated = sorted.filter(({ project }) => project.config.isolate);
    const sharing = new Set(sorted.map(({ project }) => project).filter(({ config }) => !config.isolate));
    const shared = Array.from(sharing, (one) => sorted.filter(({ project }) => project === one));
    return [isolated, ...shared].flatMap(slowFirst);
  }
}

/** Keeps the given order among the slow files, and among the quick ones. */
export function slowFirst<File extends { readonly moduleId: string }>(files: readonly File[]): File[] {
  const slow = files.filter(({ moduleId }) => moduleId.endsWith(".slow.test.ts"));
  return [...slow, ...files.filter((file) => !slow.includes(file))];
}
