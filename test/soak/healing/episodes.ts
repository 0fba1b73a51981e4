import { RaftError } from "../../../src/base/errors/errors.ts";
import type { Random } from "../../../src/base/random.ts";
import { sleep, until } from "../load.ts";
import type { Disks } from "./disks.ts";
import type { App } from "./shared-apps.ts";

const VOTERS = 3;
const NEEDLE = "a value whose bits are flipped";
/** The actions of an episode begin within this time, which is about that of a change. */
const SPREAD_MS = 500;
/** The longest time until a kill: within a change, or within a repair, which begins up to a second after the damage. */
const KILL_WITHIN_MS = [400, 800, 2_500] as const;

type Action = readonly [name: string, run: () => unknown];

/**
 * An episode begins with a healthy cluster. A change, damage to a minority, the crash of a peer and SIGKILL then
 * overlap at random, and the cluster must become healthy again.
 */
export class Episodes {
  readonly #app: App;
  readonly #disks: Disks;
  readonly #random: Random;
  readonly #note: (name: string, detail?: string) => void;

  constructor(app: App, disks: Disks, random: Random, note: (name: string, detail?: string) => void) {
    this.#app = app;
    this.#disks = disks;
    this.#random = random;
    this.#note = note;
  }

  async next(): Promise<void> {
    await this.#app.call("perform", "needle", false, { op: "put", key: "needle", value: NEEDLE }, 60_000, {});
    const { voters } = await this.#app.call("status");
    const faults: Action[] = [];
    if (this.#random() < 0.6) faults.push(this.#drawDamage(voters));
    if (this.#random() < 0.25) faults.push(["crash", () => this.#app.call("crash", this.#pick(voters))]);
    if (this.#random() < 0.4) faults.push(["SIGKILL", () => this.#kill()]);
    const actions = this.#random() < 0.8 ? [this.#drawChange(voters), ...faults] : faults;
    await Promise.all(actions.map((action) => this.#run(action, actions.length > 1)));
    await this.recover({ scrub: faults.some(([name]) => name === "flip bits") });
  }

  /** Waits until all members are voters, run, and nothing is left over; with `scrub`, also until a pass is sound. */
  async recover({ scrub = true } = {}): Promise<void> {
    let troubles: string[] = [];
    await until("full health", async () => {
      await sleep(500);
      troubles = await this.#troubles();
      if (troubles.length === 0 && scrub) troubles = await this.#app.call("scrub");
      if (troubles.length === 0) troubles = await this.#troubles();
      return troubles.length === 0;
    }).catch((cause: unknown) => {
      throw new Error(`the cluster does not recover: ${troubles.join("; ")}`, { cause });
    });
    for (let kept = this.#disks.deleteKept(); kept > 0; kept--) this.#note("folders kept");
  }

  async #troubles(): Promise<string[]> {
    const { voters, learners, states } = await this.#app.call("status");
    const isWell = (id: string) => states[id] === "up" && voters.includes(id);
    return [
      ...(voters.length === VOTERS ? [] : [`the voters are ${voters}`]),
      ...[...new Set([...voters, ...learners, ...Object.keys(states)])]
        .filter((id) => !isWell(id))
        .map((id) => `${id} is ${states[id]}, and ${voters.includes(id) ? "a" : "no"} voter`),
      ...this.#disks.discrepancies(voters),
    ];
  }

  /** @param mayFail whether something else happens meanwhile, so that the cluster may refuse. */
  async #run([name, run]: Action, mayFail: boolean): Promise<void> {
    await sleep(this.#random() * SPREAD_MS);
    this.#note(name);
    try {
      await run();
    } catch (error) {
      if (!mayFail || !(error instanceof RaftError) || error.code === "ERR_TIMEOUT") throw error;
      this.#note(`ended by ${error.code}`, `${name}: ${error.message}`);
    }
  }

  #drawChange(voters: readonly string[]): Action {
    const app = this.#app;
    const peer = this.#pick(voters);
    return this.#pick<Action>([
      ["transfer", () => app.call("transfer")],
      ["replace", () => app.call("replace", peer)],
    ]);
  }

  #drawDamage(voters: readonly string[]): Action {
    const disks = this.#disks;
    const peer = this.#pick(voters);
    const unmount = async () => {
      const mount = disks.unmount(this.#pick(disks.paths));
      await sleep(this.#random() * 5_000);
      mount();
      this.#note("mount");
    };
    return this.#pick<Action>([
      ["delete a folder", () => disks.deleteFolder(peer)],
      ["flip bits", () => disks.flipBits(peer, NEEDLE)],
      ["unmount", unmount],
    ]);
  }

  /** Kills the app and starts it again. Some starts are killed too. */
  async #kill(): Promise<void> {
    do {
      await sleep(this.#random() * this.#pick(KILL_WITHIN_MS));
      await this.#app.kill();
      this.#note("processes killed");
      this.#app.start();
    } while (this.#random() < 0.25);
  }

  #pick<T>(all: readonly T[]): T {
    return all[Math.floor(this.#random() * all.length)] as T;
  }
}
