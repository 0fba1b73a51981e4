import { fileURLToPath } from "node:url";
import { RaftError } from "../../base/errors/errors.ts";
import { appFlags } from "../../base/system/app-flags.ts";
import { ownModule } from "../../home.ts";

/** Why a module needs the preloads, kept with `reuseThreads` so that no new thread must fail to find that out. */
const learned = new Map<string, RaftError | undefined>();

/** The flags of a thread that runs these preloads of the app, after flotilla's own, which replaces the clocks. */
export function flagsWithPreloads(preloads: readonly string[]): readonly string[] {
  const { common } = appFlags();
  const url = ownModule("machine/loading/first-preload");
  // Node.js runs every `--require` before any `--import`.
  const first = process.features.require_module ? ["--require", fileURLToPath(url)] : ["--import", url.href];
  return [...common, ...first, ...preloads];
}

/**
 * Decides what threads run before they load the user's code. At first that is nothing. If one of them fails to load the
 * code, they run the app's preloads, which may have module hooks that the code needs.
 */
export class Preloads {
  readonly #flags: readonly string[];
  readonly #key: string | undefined;
  /** The error from loading the state machine without the preloads. Once it is set, threads run them. */
  #reason: RaftError | undefined;
  #haveWorked: boolean;

  /**
   * @param flags see `AppFlags.preloads`. May be empty.
   * @param reusedModule the URL of the user's code, if its threads are reused.
   */
  constructor(flags: readonly string[], reusedModule?: string) {
    this.#flags = flags;
    this.#key = reusedModule && JSON.stringify([reusedModule, flags]);
    this.#reason = this.#key === undefined ? undefined : learned.get(this.#key);
    this.#haveWorked = this.#reason !== undefined;
  }

  /** The preloads that a thread started now would skip. */
  get leftOut(): readonly string[] {
    return this.#reason === undefined ? this.#flags : [];
  }

  /** Whether a thread started now would run them. */
  get areRun(): boolean {
    return this.#reason !== undefined;
  }

  /** The flags for a thread started now. */
  get flags(): readonly string[] {
    return this.#reason === undefined ? appFlags().common : flagsWithPreloads(this.#flags);
  }

  /** Makes all further threads run the preloads. */
  need(reason: RaftError | undefined): void {
    this.#reason ??= reason ?? new RaftError("ERR_MACHINE_MODULE", "the state machine's module cannot be loaded");
  }

  /** Records that a thread has loaded the state machine. */
  haveWorked(): void {
    this.#haveWorked = this.#reason !== undefined;
    if (this.#key !== undefined) learned.set(this.#key, this.#reason);
  }

  /**
   * The error to report for a thread that exited before it had loaded the state machine. It names the preloads if they
   * may be the cause.
   */
  blame(cause: RaftError): RaftError {
    if (this.#reason === undefined || this.#haveWorked) return cause;
    const message = `${this.#reason.message}; and with the app's preloads (${this.#flags.join(" ")}), ${cause.message}`;
    return new RaftError("ERR_MACHINE_MODULE", message, { cause });
  }
}
