import type {
  RaftRecord,
  RecordedCall,
  RecordedEffects,
  RecordedMessage,
  RecordedOutgoing,
  RecordedState,
  RecordedStep,
} from "../../../src/actors/recording/record.ts";

/** A step, with the peer's state after it and before it. */
export interface Moment {
  readonly step: RecordedStep;
  readonly state: RecordedState;
  readonly before: RecordedState;
  readonly record: RaftRecord;
  readonly at: number;
}

/** Returns what to record instead of a step: another step, several, or none. Returns undefined to leave it as it is. */
export type Tampering = (moment: Moment) => RecordedStep | readonly RecordedStep[] | undefined;

/** The records with one tampered step, and the position of that step. */
export interface Planted {
  readonly records: RaftRecord[];
  readonly peer: string;
  readonly incarnation: number;
  readonly step: number;
}

/** For each step to which `tamper` applies, yields the records with only that step changed. */
export function* plantings(records: readonly RaftRecord[], tamper: Tampering): Generator<Planted> {
  for (const record of records) {
    let before = record.start.state;
    for (const [at, step] of record.steps.entries()) {
      const state = { ...before, ...step.changed };
      const tampered = tamper({ step, state, before, record, at });
      before = state;
      if (tampered === undefined) continue;
      const steps = record.steps.toSpliced(at, 1, ...("call" in tampered ? [tampered] : tampered));
      const { id, incarnation = 0 } = record.start.options;
      yield {
        records: records.map((each) => (each === record ? { ...each, steps } : each)),
        peer: id,
        incarnation,
        step: at,
      };
    }
  }
}

/** The step, with these changes to the peer's state. */
export function showing(step: RecordedStep, changed: Partial<RecordedState>): RecordedStep {
  return { ...step, changed: { ...step.changed, ...changed } };
}

type Kind = RecordedCall["kind"];
type CallOf<Wanted extends Kind> = RecordedCall & { readonly kind: Wanted };

/** The call, if it is of this kind. */
export function callOf<Wanted extends Kind>({ call }: RecordedStep, kind: Wanted): CallOf<Wanted> | undefined {
  return call.kind === kind ? (call as CallOf<Wanted>) : undefined;
}

type Type = RecordedMessage["type"];
type MessageOf<Wanted extends Type> = RecordedMessage & { readonly type: Wanted };

/** The message that arrived in this step, if it is of this type. */
export function received<Wanted extends Type>(step: RecordedStep, type: Wanted): MessageOf<Wanted> | undefined {
  const { message } = callOf(step, "step") ?? {};
  return message?.type === type ? (message as MessageOf<Wanted>) : undefined;
}

/** The step, with this message as the one that arrived. */
export function receiving(step: RecordedStep, message: RecordedMessage): RecordedStep {
  const call = callOf(step, "step");
  return call === undefined ? step : { ...step, call: { ...call, message } };
}

/** The effects that the step returned, if any. */
export function effectsOf(step: RecordedStep): RecordedEffects | undefined {
  return callOf(step, "effects")?.returned;
}

/** The step, with these effects instead of those it returned. */
export function yielding(step: RecordedStep, effects: Partial<RecordedEffects>): RecordedStep {
  const returned = effectsOf(step);
  return returned === undefined ? step : { ...step, call: { kind: "effects", returned: { ...returned, ...effects } } };
}

/** Changes the first outgoing message of this type for which `change` returns one, or returns undefined. */
export function sending<Wanted extends Type>(
  step: RecordedStep,
  when: "before" | "after",
  type: Wanted,
  change: (message: MessageOf<Wanted>) => RecordedMessage | undefined,
): RecordedStep | undefined {
  const outgoing: readonly RecordedOutgoing[] = effectsOf(step)?.[when] ?? [];
  for (const [at, { to, message }] of outgoing.entries()) {
    const changed = message.type === type ? change(message as MessageOf<Wanted>) : undefined;
    if (changed !== undefined) return yielding(step, { [when]: outgoing.with(at, { to, message: changed }) });
  }
  return undefined;
}
