import { crc32 } from "node:zlib";
import { importClass, type MachineSpec } from "../../machine/load.ts";
import type { ApplyContext } from "../../machine/state-machine.ts";
import { type ObjectClass, readClass } from "../../object/legacy/object-class.ts";
import ObjectMachine from "../../object/legacy/object-machine.ts";
import { open } from "../../object/legacy/remote.ts";
import type { MethodName } from "../../object/types.ts";
import type { Random } from "../../raft/random.ts";
import type { Simulated } from "./run.ts";

/**
 * What clients call in a simulation of a replicated object. The module of its class exports it as `simulation`. All randomness must come
 * from `random`, so that a seed always leads to the same run.
 */
export interface ObjectWorkload<Instance> {
  /** By method, the arguments of the next call. `count` is another number at each call. All methods are called equally often. */
  readonly calls: {
    readonly [Name in MethodName<Instance>]?: Instance[Name] extends (...given: infer Given) => unknown
      ? (random: Random, count: number) => Readonly<Given>
      : never;
  };
}

/** `ObjectWorkload.calls` of any class. */
export type SampleCalls = Readonly<Record<string, (random: Random, count: number) => readonly unknown[]>>;

/** How many modules are loaded. Replicas that live at the same time must not share one, as they do not in real threads. */
const MODULES = 16;
const CODE = "simulated";

export function isObjectWorkload(value: unknown): value is { readonly calls: SampleCalls } {
  return typeof value === "object" && value !== null && "calls" in value && typeof value.calls === "object";
}

/** @throws RaftError `ERR_MACHINE_MODULE` for a class that cannot be replicated. */
export async function loadSimulatedObject(
  { module = "", options }: MachineSpec,
  { calls }: { readonly calls: SampleCalls },
  leftOut: readonly string[],
): Promise<Simulated> {
  const classes: ObjectClass[] = [];
  for (let at = 0; at < MODULES; at++) {
    classes.push(
      readClass(await importClass(`${module}#replica-${at}`, leftOut), { class: module, argument: options }, CODE),
    );
  }
  const { reads = [], methods } = classes[0] ?? {};
  const named = Object.keys(calls).filter((name) => methods?.has(name));
  const drawCall = (names: readonly string[], random: Random, count: number): unknown[] => {
    const name = names[Math.floor(random() * names.length)] ?? "";
    return [name, ...(calls[name]?.(random, count) ?? [])];
  };
  const isRead = (name: string) => reads.includes(name);
  const writes = named.filter((name) => !isRead(name));
  let next = 0;
  let mistake: string | undefined;
  return {
    createMachine: () => {
      const loaded = classes[next++ % MODULES] as ObjectClass;
      return new SimulatedObject(loaded, (message) => {
        mistake ??= message;
      });
    },
    workload: {
      command: (random, count) => drawCall(writes, random, count),
      ...(named.some(isRead) && { query: (random) => drawCall(named.filter(isRead), random, 0) }),
      check: () => mistake,
    },
  };
}

/** An object that says with each result what state it is in: so the first call that makes replicas differ is found. */
class SimulatedObject extends ObjectMachine {
  readonly #onMistake: (message: string) => void;

  constructor(loaded: ObjectClass, onMistake: (message: string) => void) {
    super(loaded);
    this.#onMistake = onMistake;
    open(super.apply({ begin: CODE }, { index: 0, term: 0, time: 0 }));
  }

  override apply(command: unknown, context: ApplyContext): unknown {
    const result = super.apply(command, context);
    if (this.mistake !== undefined) this.#onMistake(`${(command as unknown[])[0]}(): ${this.mistake.message}`);
    return [result, this.#hash()];
  }

  #hash(): number {
    let hash = 0;
    for (const chunk of this.snapshot()) hash = crc32(chunk, hash);
    return hash;
  }
}
