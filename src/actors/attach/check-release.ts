import { join } from "node:path";
import { errorTagOf } from "../../base/error-data.ts";
import type { RaftError } from "../../base/errors.ts";
import { withAdvice } from "../../directory/advice.ts";
import { withStallLimit } from "../../directory/stall-limit.ts";
import type { ParsedOptions } from "../../options/supervisor-options.ts";
import { probeMachine } from "../../replica/probe-machine.ts";
import { questionStore } from "../../storage/inspection/question-store.ts";
import { skipStore } from "../../storage/inspection/reading-child.ts";
import type { VersionReport } from "../shared/protocol.ts";
import type { Welcome } from "./messages.ts";
import { surveyAll } from "./survey.ts";

/** A store is left out if its disk is silent for this long. */
const STALL_MS = 15_000;

const WITH_ATTACH = "With attach, the previous release still serves, and its owner has `cluster.supervisor.snapshot()`";

/**
 * Checks that this process's state machine could take over from the owner now. It reads the stores themselves, so the owner
 * may run any version of flotilla. A store that cannot be read is left out, as it is at a start.
 * @throws RaftError as `probeMachine` does.
 */
export async function checkRelease(
  { machine, stuckMs }: Pick<ParsedOptions, "machine" | "stuckMs">,
  directories: readonly string[],
  { peers, voters = peers }: Welcome,
): Promise<void> {
  const present = await surveyAll(directories);
  const describe = async (name: string) => {
    const home = present.find(({ names }) => names.includes(name));
    const versions = home && (await readVersions(join(home.directory, name)).catch(skipStore));
    return versions ? [{ ...versions, name, catchesUp: voters.includes(name), isRunning: true }] : [];
  };
  const stores = (await Promise.all(peers.map(describe))).flat();
  await probeMachine({ machine, stores }, stuckMs).catch((error: RaftError) => {
    throw errorTagOf(error) === "needs-snapshot" ? withAdvice(error, WITH_ATTACH) : error;
  });
}

async function readVersions(path: string): Promise<Omit<VersionReport, "machine"> | undefined> {
  const answerer = { module: "actors/attach/versions-answerer", options: undefined };
  const outcome = await withStallLimit(`reading the store at ${path}`, STALL_MS, undefined, ({ signal, onProgress }) =>
    questionStore(path, answerer, signal, (ask) => ask("versions"), onProgress),
  );
  return "result" in outcome ? (outcome.result as Omit<VersionReport, "machine">) : undefined;
}
