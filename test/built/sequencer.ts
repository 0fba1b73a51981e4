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

/**
 * The lab's tests, directly in `test/lab`, have strict time limits and mostly wait, so they are spread among the other
 * slow files, which can use the CPU meanwhile. The given order is kept among the lab's files, the other slow files, and
 * the quick ones.
 */
export function slowFirst<File extends { readonly moduleId: string }>(files: readonly File[]): File[] {
  const slow = files.filter(({ moduleId }) => moduleId.endsWith(".slow.test.ts"));
  const lab = slow.filter(({ moduleId }) => /\/test\/lab\/[^/]+$/.test(moduleId));
  const order = slow.filter((file) => !lab.includes(file));
  const gap = Math.floor(order.length / lab.length) + 1;
  for (const [at, file] of lab.entries()) order.splice(at * gap, 0, file);
  return [...order, ...files.filter((file) => !slow.includes(file))];
}
