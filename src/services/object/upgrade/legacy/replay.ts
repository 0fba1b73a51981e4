import { errorTagOf } from "../../../../base/errors/error-data.ts";
import { RaftError } from "../../../../base/errors/errors.ts";
import type { MachineOptions } from "../../../../cluster/options/supervisor-options.ts";
import { ownModule } from "../../../../home.ts";
import { withSource } from "../../../../machine/loading/typescript.ts";
import { OLD_CALLS, SEE_MANUAL } from "../store/format-errors.ts";
import type { Upgrade } from "../upgrade-options.ts";
import type { ObjectSpec } from "./object-class.ts";

/** The state machine that replays the calls. @throws RaftError `ERR_MACHINE_MODULE` if the old class is unknown. */
export function replayMachine({ class: href, ...rest }: Upgrade, posesAs?: ObjectSpec["posesAs"]): MachineOptions {
  if (href === undefined) {
    const message =
      `${OLD_CALLS}, or commands of another state machine, such as the key-value map. ` +
      "If it is not the data of replicate(), give the objects a directory or prefix of their own. " +
      `If it is, give the module of the class that made the calls as \`upgrade.module\`. ${SEE_MANUAL}`;
    throw new RaftError("ERR_MACHINE_MODULE", message);
  }
  const options: ObjectSpec = { ...rest, class: withSource(href), posesAs };
  return { module: ownModule("services/object/upgrade/legacy/object-machine"), options };
}

/** Adds advice on how to recover to a replay error, unless it is a refusal of the old machine, which has its own. */
export function explainReplay(error: unknown): unknown {
  const tag = errorTagOf(error);
  if (!(error instanceof RaftError) || tag === "needs-replay" || tag === "not-an-object") return error;
  const [, index] = /applying the entry at index (\d+)/.exec(error.message) ?? [];
  if (index !== undefined) {
    const message =
      `${OLD_CALLS}, and the call in entry ${index} does not return. If it is only slow, raise \`stuckMs\`. ` +
      `To drop the calls of that entry, add ${index} to \`upgrade.skipEntries\`. ${SEE_MANUAL}`;
    return new RaftError("ERR_MACHINE_STUCK", message, { cause: error });
  }
  if (error.code !== "ERR_MACHINE_MODULE") return error;
  const message =
    `${OLD_CALLS}, which cannot be replayed: ${error.message}. ` +
    `Give the module of the class that made them as \`upgrade.module\`. ${SEE_MANUAL}`;
  return new RaftError(error.code, message, { cause: error });
}
