import childProcess from "node:child_process";
import crypto from "node:crypto";
import dns from "node:dns";
import fs from "node:fs";
import { Socket } from "node:net";
import zlib from "node:zlib";
import { queueMicrotask } from "../../../timers.ts";
import { intercept } from "../../testing/globals/replace.ts";
import type { LabEvent } from "./events.ts";
import { Failure, type Owner } from "./failure.ts";
import { currentLines, traced } from "./solution-lines.ts";

const ADVICE =
  "Virtual time does not wait for real work, so a seed would not repeat the run. Use a synchronous function, such as " +
  "gzipSync, or do the work at the top of the module.";

/** A synchronous module hook calls this, so that it can be intercepted. */
export const moduleHook = { onResolve: <Found>(found: Found) => found };

/** A run of a test. */
interface WatchedTest {
  readonly events: readonly LabEvent[];
  fail(failure: Failure): unknown;
}

/**
 * Fails a run in which a peer waits for work outside virtual time. Most such work is begun only for its result, and fails
 * at once. Work on a file may be for a debug log, so it fails only if the peer acts on its completion.
 */
export class RealWork {
  readonly #run: WatchedTest;
  /** The latest work on a file, with the solution's lines. */
  #fileWork: string | undefined;

  constructor(run: WatchedTest) {
    this.#run = run;
  }

  /** The peer has called a function whose result it needs. */
  refuse(owner: Owner, name: string): void {
    this.#fail(owner, this.#locate(name) ?? name);
  }

  /** The peer has begun work on a file. @returns a function to call before the peer learns of its completion. */
  watch(owner: Owner, name: string): () => void {
    // A stream makes its calls later, without the solution on the stack.
    const work = this.#locate(name) ?? this.#fileWork ?? name;
    this.#fileWork = work;
    return () => {
      const { events } = this.#run;
      const before = events.length;
      afterPromises(() => {
        if (events.slice(before).some(({ kind }) => kind !== "log")) this.#fail(owner, work);
      });
    };
  }

  /** Names work on a file as a possible cause, since a test may fail before that work completes. */
  annotate(failure: Failure): Failure {
    if (this.#fileWork === undefined) return failure;
    failure.message += `\nIf the solution waits for this real work, that may be the cause: ${this.#fileWork}\n${ADVICE}`;
    return failure;
  }

  #fail(owner: Owner, work: string): void {
    this.#fileWork = undefined;
    this.#run.fail(new Failure(`${owner.subject} waits for real work: ${work}\n${ADVICE}`, owner));
  }

  #locate(name: string): string | undefined {
    const lines = currentLines();
    return lines.length === 0 ? undefined : [name, ...lines].join("\n");
  }
}

/** The peer whose code is running. */
type FindPeer = () => { readonly owner: Owner; readonly realWork: RealWork } | undefined;

/** Makes Node's asynchronous functions report to the peer that calls them. They still do their work. */
export function interceptRealWork(find: FindPeer): void {
  const refuse = (owner: object, names: string[], label: (name: string) => string, when = (_: unknown[]) => true) => {
    for (const name of names) {
      intercept(owner, name, {
        apply(real, self, args) {
          const found = find();
          if (found !== undefined && when(args)) found.realWork.refuse(found.owner, label(name));
          return Reflect.apply(real, self, args);
        },
      });
    }
  };
  const of = (module: string) => (name: string) => `${name}() of node:${module}`;
  const hasCallback = (args: unknown[]) => typeof args.at(-1) === "function";
  const subtle = Object.getOwnPropertyNames(Object.getPrototypeOf(crypto.subtle)).filter(
    (one) => one !== "constructor",
  );
  refuse(zlib, [...asynchronous(zlib), ...Object.keys(zlib).filter((name) => name.startsWith("create"))], of("zlib"));
  refuse(crypto, [...asynchronous(crypto), "sign", "verify"], of("crypto"), hasCallback);
  refuse(crypto.subtle, subtle, (name) => `crypto.subtle.${name}()`);
  refuse(childProcess, [...asynchronous(childProcess), "fork"], of("child_process"));
  refuse(Socket.prototype, ["connect"], of("net"));
  refuse(globalThis, ["fetch"], () => "fetch()");
  for (const owner of [dns, dns.promises]) refuse(owner, ["lookup"], of("dns"));
  // `import()` is no function, but it reaches the module hook of load.ts.
  const isImport = () => String(traced().stack).includes("importModuleDynamically");
  refuse(moduleHook, ["onResolve"], () => "import()", isImport);
  for (const owner of [fs, fs.promises]) {
    refuse(owner, ["read", "readFile", "createReadStream"], of("fs"));
    for (const name of [...asynchronous(fs), "createWriteStream"]) watchFileWork(owner, name, find);
  }
}

function watchFileWork(owner: object, name: string, find: FindPeer): void {
  intercept(owner, name, {
    apply(real, self, args) {
      const found = find();
      if (found === undefined) return Reflect.apply(real, self, args);
      const onComplete = found.realWork.watch(found.owner, `${name}() of node:fs`);
      const callback: unknown = args.at(-1);
      if (typeof callback === "function") {
        args[args.length - 1] = (...results: unknown[]) => {
          onComplete();
          callback(...results);
        };
      }
      const result: unknown = Reflect.apply(real, self, args);
      return result instanceof Promise ? result.finally(onComplete) : result;
    },
  });
}

/** The functions of a module that have a synchronous variant. */
function asynchronous(module: object): string[] {
  return Object.keys(module).filter((name) => `${name}Sync` in module);
}

/** Runs a task when all promises have run that can, and before the event loop continues. */
function afterPromises(task: () => void): void {
  // biome-ignore lint/plugin: nothing fakes timers in the grader's threads.
  queueMicrotask(() => process.nextTick(task));
}
