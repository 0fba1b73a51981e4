import * as v from "valibot";
import { RaftError } from "../../base/errors/errors.ts";

const peer = v.string();
const hold = v.literal("hold");
const match = v.strictObject({ from: v.optional(peer), to: v.optional(peer) });
const chance = v.optional(v.number());
const disk = v.strictObject({ delayMs: v.optional(v.number()), fail: v.optional(v.picklist(["full", "error"])) });

const schema = v.variant("kind", [
  v.strictObject({ kind: v.picklist(["crash", "stop", "start", "pause", "resume"]), peer }),
  v.strictObject({ kind: v.picklist(["promote", "remove", "transfer"]), peer }),
  v.strictObject({ kind: v.literal("destroy"), peer }),
  v.strictObject({ kind: v.literal("disk"), peer, disk }),
  v.strictObject({ kind: v.literal("add"), learner: v.boolean() }),
  v.strictObject({ kind: v.literal("link"), from: peer, to: peer, blocked: v.boolean() }),
  v.strictObject({ kind: v.literal("partition"), groups: v.array(v.array(peer)) }),
  v.strictObject({
    kind: v.literal("all"),
    rule: v.strictObject({
      drop: chance,
      duplicate: chance,
      reorder: chance,
      delayMs: v.optional(v.tuple([v.number(), v.number()])),
    }),
  }),
  v.strictObject({ kind: v.literal("heal") }),
  v.strictObject({ kind: v.literal("command") }),
  v.strictObject({ kind: hold, action: v.literal("start"), match }),
  v.strictObject({ kind: hold, action: v.picklist(["release", "discard"]) }),
  v.strictObject({ kind: hold, action: v.picklist(["deliver", "drop"]), hold: v.number(), message: v.number() }),
]);

/** A request from the page to inject or remove a fault, to change the members, or to send a command. */
export type ManualFault = v.InferOutput<typeof schema>;

/** Starts or ends the page's hold, or decides on a message. */
export type HoldAction = Extract<ManualFault, { kind: "hold" }>;

/** Reads a fault from JSON. @throws RaftError `ERR_INVALID_OPTION` */
export function parseFault(json: string): ManualFault {
  let value: unknown;
  try {
    value = JSON.parse(json);
  } catch {
    throw new RaftError("ERR_INVALID_OPTION", "the fault is not valid JSON");
  }
  const { success, output, issues } = v.safeParse(schema, value);
  if (success) return output;
  throw new RaftError("ERR_INVALID_OPTION", `no such fault: ${issues[0].message}`);
}
