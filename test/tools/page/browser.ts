import { type ChildProcess, spawn, spawnSync } from "node:child_process";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Readable, Writable } from "node:stream";
import { reportMissing } from "../../fixtures/programs.ts";

// Drives Chromium through a pair of pipes, over which it speaks its DevTools protocol: JSON, with a zero byte behind each message.

/** The program of the browser. Undefined if it is not installed. */
export const CHROMIUM: string | undefined =
  ["chromium", "chromium-browser", "google-chrome"].find((name) => spawnSync(name, ["--version"]).status === 0) ??
  reportMissing("chromium");

interface Reply {
  readonly id?: number;
  readonly method?: string;
  readonly sessionId?: string;
  readonly result?: unknown;
  readonly error?: { readonly message: string };
  readonly params?: unknown;
}

/** How a tab is shown. */
export interface TabOptions {
  /** In px. Default 1280 by 900. */
  readonly width?: number;
  readonly height?: number;
  readonly isDark?: boolean;
}

/** A browser without a window. */
export class Browser implements AsyncDisposable {
  readonly #process: ChildProcess;
  readonly #profile: string;
  readonly #waiting = new Map<number, { resolve(result: unknown): void; reject(error: Error): void }>();
  readonly #listeners = new Set<(reply: Reply) => void>();
  readonly #tabs: string[] = [];
  #lastId = 0;

  private constructor(process: ChildProcess, profile: string) {
    this.#process = process;
    this.#profile = profile;
    let text = "";
    (process.stdio[4] as Readable).setEncoding("utf8").on("data", (chunk: string) => {
      const messages = (text + chunk).split("\0");
      text = messages.pop() ?? "";
      for (const message of messages) this.#take(JSON.parse(message) as Reply);
    });
    process.once("exit", (code) => {
      for (const { reject } of this.#waiting.values()) reject(new Error(`the browser has ended with ${code}`));
    });
  }

  static async start(): Promise<Browser> {
    const profile = await mkdtemp(join(tmpdir(), "flotilla-browser-"));
    const flags = [
      "--headless=new",
      "--no-sandbox",
      "--disable-gpu",
      "--remote-debugging-pipe",
      "--disable-dev-shm-usage",
      "--disable-background-networking",
      "--disable-component-update",
      "--disable-extensions",
    ];
    const process = spawn(CHROMIUM ?? "chromium", [...flags, `--user-data-dir=${profile}`, "about:blank"], {
      stdio: ["ignore", "ignore", "ignore", "pipe", "pipe"],
    });
    return new Browser(process, profile);
  }

  /** Opens an address in a new tab, and waits until it is loaded. */
  async open(url: string, options: TabOptions = {}): Promise<Tab> {
    const { targetId } = await this.send<{ targetId: string }>("Target.createTarget", { url: "about:blank" });
    this.#tabs.push(targetId);
    const attached = await this.send<{ sessionId: string }>("Target.attachToTarget", { targetId, flatten: true });
    const tab = new Tab(this, attached.sessionId);
    await tab.load(url, options);
    return tab;
  }

  /** Closes all tabs that were opened. Otherwise their pages go on drawing and reconnecting. */
  async closeTabs(): Promise<void> {
    await Promise.all(this.#tabs.splice(0).map((targetId) => this.send("Target.closeTarget", { targetId })));
  }

  send<Result>(method: string, params: unknown, sessionId?: string): Promise<Result> {
    const id = ++this.#lastId;
    const pipe = this.#process.stdio[3] as Writable;
    return new Promise<Result>((resolve, reject) => {
      this.#waiting.set(id, { resolve: (result) => resolve(result as Result), reject });
      pipe.write(`${JSON.stringify({ id, method, params, sessionId })}\0`);
    });
  }

  /** Calls `listener` with each event. @returns a function that ends this. */
  listen(listener: (reply: Reply) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const exited = new Promise((resolve) => this.#process.once("exit", resolve));
    if (this.#process.exitCode === null) {
      this.send("Browser.close", {}).catch(() => {});
      await exited;
    }
    await rm(this.#profile, { recursive: true, force: true, maxRetries: 5 });
  }

  #take(reply: Reply): void {
    if (reply.id === undefined) {
      for (const listener of this.#listeners) listener(reply);
      return;
    }
    const waiting = this.#waiting.get(reply.id);
    this.#waiting.delete(reply.id);
    if (reply.error === undefined) waiting?.resolve(reply.result);
    else waiting?.reject(new Error(reply.error.message));
  }
}

/** A tab of the browser. */
export class Tab {
  readonly #browser: Browser;
  readonly #session: string;
  /** What went wrong on the page: uncaught errors, and what its policy has blocked. */
  readonly problems: string[] = [];

  constructor(browser: Browser, session: string) {
    this.#browser = browser;
    this.#session = session;
  }

  async load(url: string, { width = 1280, height = 900, isDark = false }: TabOptions): Promise<void> {
    const loaded = new Promise<void>((resolve) => {
      this.#browser.listen(({ method, sessionId, params }) => {
        if (sessionId !== this.#session) return;
        if (method === "Page.loadEventFired") resolve();
        if (method === "Runtime.exceptionThrown" || method === "Log.entryAdded")
          this.problems.push(JSON.stringify(params));
      });
    });
    await Promise.all(["Page.enable", "Runtime.enable", "Log.enable"].map((method) => this.#send(method, {})));
    await this.#send("Emulation.setDeviceMetricsOverride", {
      width,
      height,
      deviceScaleFactor: 1,
      mobile: width < 500,
    });
    await this.#send("Emulation.setEmulatedMedia", {
      features: [{ name: "prefers-color-scheme", value: isDark ? "dark" : "light" }],
    });
    await this.#send("Page.navigate", { url });
    await loaded;
  }

  /** The value of an expression on the page. A promise is waited for. */
  async evaluate<Value = unknown>(expression: string): Promise<Value> {
    const { result, exceptionDetails } = await this.#send<{
      result: { value: Value };
      exceptionDetails?: { text: string; exception?: { description?: string } };
    }>("Runtime.evaluate", { expression, awaitPromise: true, returnByValue: true, userGesture: true });
    if (exceptionDetails === undefined) return result.value;
    throw new Error(exceptionDetails.exception?.description ?? exceptionDetails.text);
  }

  /** Waits until an expression is true. It is looked at whenever the page changes. */
  async until(expression: string): Promise<void> {
    await this.evaluate(`new Promise((resolve) => {
      const look = () => {
        if (!(${expression})) return;
        observer.disconnect();
        resolve();
      };
      const observer = new MutationObserver(look);
      observer.observe(document, { subtree: true, childList: true, attributes: true, characterData: true });
      look();
    })`);
  }

  /** The middle of an element, in px. */
  async placeOf(selector: string): Promise<{ readonly x: number; readonly y: number }> {
    return this.evaluate(`(() => {
      const { x, y, width, height } = document.querySelector(${JSON.stringify(selector)}).getBoundingClientRect();
      return { x: x + width / 2, y: y + height / 2 };
    })()`);
  }

  async click(selector: string): Promise<void> {
    await this.evaluate(`document.querySelector(${JSON.stringify(selector)}).scrollIntoView({ block: "center" })`);
    const place = await this.placeOf(selector);
    await this.drag([place]);
  }

  /** Chooses the option with this text in a list. */
  async choose(selector: string, text: string): Promise<void> {
    await this.evaluate(`{
      const select = document.querySelector(${JSON.stringify(selector)});
      [...select.options].find(({ text }) => text === ${JSON.stringify(text)}).selected = true;
      select.dispatchEvent(new Event("change"));
    }`);
  }

  /** Presses the mouse at the first place, moves it over the others, and releases it at the last. In px. */
  async drag(places: readonly { readonly x: number; readonly y: number }[]): Promise<void> {
    const [first, last] = [places[0], places.at(-1)];
    await this.#mouse("mouseMoved", first, 0);
    await this.#mouse("mousePressed", first, 1);
    for (const place of places.slice(1)) await this.#mouse("mouseMoved", place, 1);
    await this.#mouse("mouseReleased", last, 0);
  }

  async press(key: string): Promise<void> {
    const text = key.length === 1 ? { text: key } : {};
    await this.#send("Input.dispatchKeyEvent", { type: "keyDown", key, ...text });
    await this.#send("Input.dispatchKeyEvent", { type: "keyUp", key });
  }

  async screenshot(format: "png" | "webp" = "png"): Promise<Buffer> {
    const quality = format === "webp" ? { quality: 72 } : {};
    const { data } = await this.#send<{ data: string }>("Page.captureScreenshot", { format, ...quality });
    return Buffer.from(data, "base64");
  }

  #mouse(
    type: string,
    place: { readonly x: number; readonly y: number } | undefined,
    buttons: number,
  ): Promise<unknown> {
    return this.#send("Input.dispatchMouseEvent", { type, ...place, button: "left", buttons, clickCount: 1 });
  }

  #send<Result>(method: string, params: unknown): Promise<Result> {
    return this.#browser.send(method, params, this.#session);
  }
}
