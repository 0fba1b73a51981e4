import { surveyAll } from "../../../actors/attach/survey.ts";
import {
  forReading,
  type ParsedOptions,
  parseOptions,
  type SupervisorOptions,
} from "../../../cluster/options/supervisor-options.ts";
import { refuseEarlierFormat } from "../upgrade/refuse-earlier.ts";
import { nothingToRead } from "../upgrade/store/format-errors.ts";

// What precedes the start of a cluster with `readOnly`. That start writes no marker.

/** A read-only owner needs its archive only for the commits of attached processes, and for `wait: "all"`. It never takes one over. */
export function clusterOptions(options: SupervisorOptions): SupervisorOptions {
  const { archive, attach } = parseOptions(forReading(options));
  return forReading({
    ...options,
    archive: archive !== undefined && (attach || archive.wait === "all") ? { ...archive, restore: false } : undefined,
  });
}

/** Those of the directories that hold a cluster. @throws RaftError `ERR_READ_ONLY` if a start would create one in them. */
export async function findDirectories({ directory, directories }: ParsedOptions): Promise<readonly string[]> {
  const paths = directories ?? (directory === undefined ? [] : [directory]);
  const found = (await surveyAll(paths)).filter(({ hasIdentity }) => hasIdentity).map((survey) => survey.directory);
  if (found.length === 0 && paths.length > 0) throw nothingToRead(paths.join(", "));
  return found;
}

/** @throws RaftError as {@link findDirectories} and {@link refuseEarlierFormat} do. */
export async function checkFormat(options: ParsedOptions): Promise<void> {
  await refuseEarlierFormat(await findDirectories(options));
}
