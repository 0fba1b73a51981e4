import { Supervisor } from "../../actors/app/supervisor.ts";
import { RaftError } from "../../base/errors/errors.ts";
import { type CommandObserver, observeCommands } from "../../cluster/client/command-observer.ts";
import { kindOfModule } from "../../machine/release/kinds.ts";
import type { PeerId } from "../../raft/message.ts";
import { destroyDisk } from "./destroy-disk.ts";
import type { ActiveFaults, Setup } from "./frame.ts";
import type { HoldAction, ManualFault } from "./manual-fault.ts";
import { ManualHold } from "./manual-hold.ts";
import type { PageOptions } from "./options.ts";
import { literalOf } from "./test-code/literal.ts";
import { Recorder } from "./test-code/recorder.ts";

/** Executes the requests of the page's buttons on a cluster. */
export class Controls {
  readonly setup: Setup;
  /** The peers whose disks were destroyed. */
  readonly destroyed = new Set<PeerId>();
  readonly #supervisor: Supervisor;
  readonly #options: PageOptions;
  readonly #recorder: Recorder;
  readonly #inProgress = new Set<Promise<unknown>>();
  readonly #disks = new Map<PeerId, ActiveFaults["disks"][number][1]>();
  /** Aborted by the first request. */
  readonly #untouched = new AbortController();
  /** Resolves when the script has ended. Undefined unless one is running. */
  #script: Promise<void> | undefined;
  #hold: ManualHold | undefined;
  #holdCount = 0;
  #isDestroying = false;
  #isLocked = false;

  constructor(supervisor: Supervisor, options: PageOptions) {
    this.#supervisor = supervisor;
    this.#options = options;
    this.setup = {
      delayMs: options.delayMs ?? 0,
      canSendCommands: options.sendCommand !== undefined,
      canDestroyDisks: options.destroyDisks ?? Supervisor.isTemporary(supervisor),
    };
    this.#recorder = new Recorder(supervisor, this.setup.delayMs > 0);
  }

  /** A test file that repeats the requests so far. Empty before the first. */
  get testFile(): string {
    return this.#recorder.testFile;
  }

  /**
   * Injects a fault. Resolves once it is in effect.
   * @throws RaftError as the supervisor's methods do, and `ERR_INVALID_OPTION` for what the options do not allow.
   */
  async inflict(fault: ManualFault): Promise<void> {
    this.#untouched.abort();
    // The script undoes its faults as it ends, which must not undo this one.
    if (this.#script !== undefined) await this.#script;
    if (this.#isLocked) throw new RaftError("ERR_STOPPED", "the run is over, and the page only shows its end");
    const done = this.#execute(fault);
    this.#inProgress.add(done);
    return done.finally(() => this.#inProgress.delete(done));
  }

  /** See `Page.runScript`. */
  runScript(script: (touched: AbortSignal) => Promise<void>): Promise<void> {
    const running = script(this.#untouched.signal);
    const onEnd = () => {
      this.#script = undefined;
    };
    this.#script = running.then(onEnd, onEnd);
    return running;
  }

  /** @throws RaftError `ERR_STOPPED` */
  async activeFaults(): Promise<ActiveFaults> {
    const rule = await this.#supervisor.ruleOfAllLinks();
    return { rule, hold: this.#hold?.view, disks: [...this.#disks], isScripted: this.#script !== undefined };
  }

  /** Refuses all further requests, and releases the hold. Never rejects. */
  async close(): Promise<void> {
    this.#isLocked = true;
    this.#recorder.close();
    await this.#hold?.end("release").catch(() => {});
  }

  /** Closes, ends the page's disk faults, and resolves once the requests in progress have settled. */
  async lock(): Promise<void> {
    const repairs = [...this.#disks.keys()].map((peer) => this.#inflict({ kind: "disk", peer, disk: {} }));
    await Promise.allSettled([this.close(), ...repairs, ...this.#inProgress]);
  }

  async #execute(fault: ManualFault): Promise<void> {
    if (fault.kind === "hold") return this.#actOnHold(fault);
    if (fault.kind === "command") return this.#sendCommand();
    await this.#recorder.record(fault, async (step) => {
      if (fault.kind === "add") step.added = (await this.#supervisor.addPeer({ learner: fault.learner })).id;
      else await this.#inflict(fault);
    });
    if (fault.kind === "link" && !fault.blocked) await this.#checkRestored(fault.from, fault.to);
  }

  async #actOnHold(fault: HoldAction): Promise<void> {
    const hold = this.#hold;
    if (fault.action === "start") return this.#startHold(fault);
    if (hold === undefined) throw new RaftError("ERR_INVALID_OPTION", "the hold has ended");
    if (!("message" in fault)) return this.#recorder.record(fault, () => hold.end(fault.action));
    const message = hold.take(fault);
    const { from, to, type } = message;
    const { action } = fault;
    return this.#recorder.record({ kind: "decision", action, hold: hold.step, from, to, type }, message[action]);
  }

  async #startHold(fault: Extract<HoldAction, { action: "start" }>): Promise<void> {
    if (this.#hold !== undefined) throw new RaftError("ERR_INVALID_OPTION", "the page has a hold: end that first");
    await this.#recorder.record(fault, (step) => {
      this.#hold = new ManualHold(this.#supervisor.faults, fault.match, ++this.#holdCount, step, () => {
        this.#hold = undefined;
      });
      return this.#hold.started;
    });
  }

  async #inflict(fault: Exclude<ManualFault, { kind: "hold" | "command" | "add" }>): Promise<void> {
    const supervisor = this.#supervisor;
    const { faults } = supervisor;
    switch (fault.kind) {
      case "link":
        return faults.link(fault.from, fault.to, fault.blocked ? { blocked: true } : {});
      case "partition":
        return faults.partition(...fault.groups);
      case "all":
        return this.#setRule(fault.rule);
      case "disk":
        return faults.disk(fault.peer, fault.disk).then(() => void this.#disks.set(fault.peer, fault.disk));
      case "heal":
        await faults.heal();
        return this.slowDown();
      case "promote":
        return supervisor.promotePeer(fault.peer);
      case "remove":
        return supervisor.removePeer(fault.peer);
      case "transfer":
        await supervisor.transferLeadership(fault.peer);
        return;
      case "destroy":
        return this.#destroy(fault.peer);
      default:
        return supervisor.peer(fault.peer)[fault.kind]();
    }
  }

  /** @throws RaftError `ERR_INVALID_OPTION` if a link is still blocked after its rule was removed. */
  async #checkRestored(from: PeerId, to: PeerId): Promise<void> {
    const supervisor = this.#supervisor;
    if (supervisor.links().find((link) => link.from === from && link.to === to)?.fault !== "blocked") return;
    const cause = (await supervisor.ruleOfAllLinks()).blocked ? "the rule of all links" : "a partition or an isolation";
    const message = `The link from ${from} to ${to} stays cut by ${cause}. "Heal the network" ends that.`;
    throw new RaftError("ERR_INVALID_OPTION", message);
  }

  /** Applies the option `delayMs`. */
  async slowDown(): Promise<void> {
    if (this.setup.delayMs > 0) await this.#setRule({});
  }

  /** Sets the rule of all links. Its delay is added to the option `delayMs`. */
  #setRule(rule: Extract<ManualFault, { kind: "all" }>["rule"]): Promise<void> {
    const { faults } = this.#supervisor;
    const { delayMs } = this.setup;
    const [min, max] = rule.delayMs ?? [0, 0];
    const slowed = delayMs === 0 ? rule : { ...rule, delayMs: [min + delayMs, max + delayMs] };
    return faults.all(slowed as Parameters<typeof faults.all>[0]);
  }

  async #destroy(id: PeerId): Promise<void> {
    if (!this.setup.canDestroyDisks) {
      throw new RaftError("ERR_INVALID_OPTION", "this page destroys no disks: open it with destroyDisks: true");
    }
    if (this.#isDestroying) throw new RaftError("ERR_MEMBERSHIP", "another disk is being destroyed: wait for that");
    this.#isDestroying = true;
    try {
      await destroyDisk(this.#supervisor, id, () => this.destroyed.add(id));
    } finally {
      this.#isDestroying = false;
    }
  }

  async #sendCommand(): Promise<void> {
    const { sendCommand } = this.#options;
    if (sendCommand === undefined) {
      throw new RaftError(
        "ERR_INVALID_OPTION",
        "this page has no command to send: open it with the option sendCommand",
      );
    }
    let last: Promise<void> | undefined;
    const record: CommandObserver = (command, result) => {
      last = result;
      this.#recorder.record({ kind: "command", literal: literalOf(command) }, () => result).catch(() => {});
    };
    // The commands of objects are internal, and mean nothing without the state that they were computed from.
    const hasObjects = kindOfModule(Supervisor.optionsOf(this.#supervisor).machine.module) === "objects";
    await (hasObjects ? sendCommand() : observeCommands(record, sendCommand));
    // `sendCommand` may have caught the error of its last attempt, and the page must not call that a success.
    await (last ?? this.#recorder.record({ kind: "unknown-command" }, async () => {}));
  }
}
