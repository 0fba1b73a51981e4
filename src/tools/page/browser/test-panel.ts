import { byId, write } from "./dom.ts";

/** The box with the equivalent test, and its button. */
export class TestPanel {
  readonly #box = byId("lines");

  constructor() {
    byId("copy").addEventListener("click", () => this.#copy());
  }

  /** @param file the text of the test. The box is hidden while that is empty. */
  show(file: string): void {
    write(this.#box, file);
    byId("code").hidden = file === "";
  }

  async #copy(): Promise<void> {
    await navigator.clipboard.writeText(`${this.#box.textContent}\n`);
    write(byId("copy"), "Copied");
    setTimeout(() => write(byId("copy"), "Copy"), 1_500);
  }
}
