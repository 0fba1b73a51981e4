import { BaseSequencer, type TestSpecification } from "vitest/node";

/** After this many slow files, one of the shared processes is replaced. */
const FILES_PER_PROCESS = 10;

interface TestFile {
  readonly moduleId: string;
}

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
    return withRenewals(slowFirst(isolated), shared.flatMap(slowFirst));
  }
}

/** Keeps the given order among the slow files, and among the quick ones. */
export function slowFirst<File extends TestFile>(files: readonly File[]): File[] {
  return [...files.filter(isSlow), ...files.filter((file) => !isSlow(file))];
}

/**
 * Puts the isolated files first, but for a few quick ones, which end a shared process now and then. Such a process
 * otherwise grows to 2 GB, and forking it then takes a seventh of all CPU time.
 */
export function withRenewals<File extends TestFile>(isolated: readonly File[], shared: readonly File[]): File[] {
  const quick = isolated.filter((file) => !isSlow(file));
  let slowCount = 0;
  const later = shared.flatMap((file) => {
    const isDue = isSlow(file) && ++slowCount % FILES_PER_PROCESS === 0;
    return isDue ? [file, ...quick.splice(-1)] : [file];
  });
  return [...isolated.filter(isSlow), ...quick, ...later];
}

function isSlow({ moduleId }: TestFile): boolean {
  return moduleId.endsWith(".slow.test.ts");
}
