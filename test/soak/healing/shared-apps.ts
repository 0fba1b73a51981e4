import { hashSeed } from "../../../src/base/random.ts";
import { until } from "../load.ts";
import type { Methods } from "./app.ts";
import type { RemoteApp } from "./remote-app.ts";

/** What a run needs of its app. */
export type App = Pick<RemoteApp, "start" | "kill" | "stop" | "call">;

/** Several apps with `attach`, as one. Each client stays with one of them; all other calls, and kills, go to the owner. */
export class SharedApps implements App {
  readonly #apps: readonly RemoteApp[];
  #killed: RemoteApp[];

  constructor(apps: readonly RemoteApp[]) {
    this.#apps = apps;
    this.#killed = [...apps];
  }

  start(): void {
    for (const app of this.#killed.splice(0)) app.start();
  }

  /** During a takeover it kills any of them, which may be the next owner. */
  async kill(): Promise<void> {
    const any = this.#apps[Math.floor(Math.random() * this.#apps.length)] as RemoteApp;
    const victim = this.#owner() ?? any;
    this.#killed.push(victim);
    await victim.kill();
  }

  /** Stops the owner first, so that the others take over in turn. */
  async stop(): Promise<void> {
    for (const _ of this.#apps) await (await this.#nextOwner()).stop();
  }

  async call<Name extends keyof Methods>(
    method: Name,
    ...args: Parameters<Methods[Name]>
  ): Promise<Awaited<ReturnType<Methods[Name]>>> {
    const client = method === "perform" ? hashSeed(0, String(args[0])) >>> 0 : undefined;
    const app = client === undefined ? await this.#nextOwner() : this.#apps[client % this.#apps.length];
    return await (app as RemoteApp).call(method, ...args);
  }

  #owner(): RemoteApp | undefined {
    const owners = this.#apps.filter(({ isOwner }) => isOwner);
    if (owners.length > 1) throw new Error("the cluster has several owners");
    return owners[0];
  }

  async #nextOwner(): Promise<RemoteApp> {
    for (;;) {
      for (const { failure } of this.#apps) if (failure !== undefined) throw failure;
      const owner = this.#owner();
      if (owner !== undefined) return owner;
      await until("a process owns the cluster", () => this.#apps.some((app) => app.isOwner || app.failure));
    }
  }
}
