/**
 * A state machine of one's own, as a user may have written it. It takes three of the key-value map's commands and one of its
 * queries. The snapshots in stored directories are of this very module, so it never changes.
 */
export default class Notes {
  version = 2;
  #most;
  #notes = new Map();

  constructor({ most }) {
    this.#most = most;
  }

  apply({ op, key, value }) {
    const { value: before = "", version = 0 } = this.#notes.get(key) ?? {};
    if (op === "delete") return this.#notes.delete(key);
    if (version === 0 && this.#notes.size === this.#most) throw new Error(`there are ${this.#most} notes`);
    this.#notes.set(key, { value: op === "append" ? before + value : value, version: version + 1 });
    return version + 1;
  }

  query({ key }) {
    return this.#notes.get(key);
  }

  snapshot() {
    return encode([...this.#notes]);
  }

  restore(chunks) {
    const lines = Buffer.concat([...chunks])
      .toString()
      .split("\n");
    this.#notes = new Map(lines.filter(Boolean).map((line) => JSON.parse(line)));
  }
}

function* encode(notes) {
  for (const note of notes) yield Buffer.from(`${JSON.stringify(note)}\n`);
}
