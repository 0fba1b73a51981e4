import { randomUUID } from "node:crypto";
import type { ApplyContext, StateReader, StateWriter } from "../../../../src/index.ts";
import Stock, { type Command, type Hold } from "./stock.ts";

export { simulation } from "./stock.ts";

// Next releases of stock.ts. The option `variant` selects one.

interface Shelf {
  readonly free: number;
}

/** Claims to apply the old commands as they were meant. */
class Next extends Stock {
  override readonly version: number = 2;
  readonly appliesSince: number = 1;
}

/** Stores an object for each item, where the old release has a number. Old commands keep the old format. */
class Shelves extends Next {
  override read(state: StateReader, item: string, version: number) {
    if (version < 2) return super.read(state, item, version);
    const shelf = state.get(`stock/${item}`) as Shelf | undefined;
    return shelf === undefined ? 0 : shelf.free;
  }
  override write(state: StateWriter, item: string, free: number, version: number) {
    state.put(`stock/${item}`, version < 2 ? free : { free });
  }
}

function toShelves(state: StateWriter): void {
  for (const [key, free] of state.entries({ prefix: "stock/" })) state.put(key, { free });
}

class Migrating extends Shelves {
  migrate(from: number, state: StateWriter, to: number) {
    if (from < 2 && to >= 2) toShelves(state);
  }
}

/** Reads both formats, and converts an item when a new command writes it. */
class Lazy extends Shelves {
  override read(state: StateReader, item: string) {
    const stored = (state.get(`stock/${item}`) as Shelf | number | undefined) ?? 0;
    return typeof stored === "number" ? stored : stored.free;
  }
}

/** Stores the number of holds. Old commands count too, so `migrate` must count anew. */
class CountingHolds extends Next {
  override apply(command: Command, context: ApplyContext, state: StateWriter) {
    const result = super.apply(command, context, state);
    if (command.op === "receive") return result;
    state.put("holds", Number(state.get("holds") ?? 0) + (command.op === "reserve" ? 1 : -1));
    return result;
  }
  migrate(_from: number, state: StateWriter) {
    state.put("holds", [...state.entries({ prefix: "hold/" })].length);
  }
}

/** Keeps the names of the items that had pieces when it was opened, as a cache that no result depends on. */
class Caching extends Migrating {
  inStock: string[] = [];
  opened(state: StateReader) {
    const stocked = [...state.entries({ prefix: "stock/" })].filter(([, stored]) => this.hasPieces(stored));
    this.inStock = stocked.map(([key]) => key);
  }
  hasPieces(stored: unknown) {
    return (typeof stored === "number" ? stored : (stored as Shelf).free) > 0;
  }
}

const DAY_MS = 86_400_000;
let lastNumber = 0;

export const BUGS = {
  "a new limit that refuses old commands": class extends Next {
    override apply(command: Command, context: ApplyContext, state: StateWriter) {
      if (command.op === "reserve" && command.count > 9) throw new RangeError("at most 9");
      return super.apply(command, context, state);
    }
  },
  "holds that now expire, also for old commands": class extends Next {
    override apply(command: Command, context: ApplyContext, state: StateWriter) {
      const hold = command.op === "ship" ? (state.get(`hold/${command.customer}`) as Hold | undefined) : undefined;
      if (hold !== undefined && context.time - hold.at > DAY_MS / 24) throw new RangeError("the hold has expired");
      return super.apply(command, context, state);
    }
  },
  "old commands that write the new format before the migration": class extends Lazy {
    override write(state: StateWriter, item: string, free: number) {
      super.write(state, item, free, 2);
    }
    migrate(_from: number, state: StateWriter) {
      toShelves(state);
    }
  },
  "old commands that write the new format, without a migration": class extends Lazy {
    override write(state: StateWriter, item: string, free: number) {
      super.write(state, item, free, 2);
    }
  },
  "empty shelves that are now deleted, also by old commands": class extends Next {
    override write(state: StateWriter, item: string, free: number, version: number) {
      if (free === 0) state.delete(`stock/${item}`);
      else super.write(state, item, free, version);
    }
  },
  "a migration that adds to what old commands have counted": class extends CountingHolds {
    override migrate(_from: number, state: StateWriter) {
      for (const _ of state.entries({ prefix: "hold/" })) state.put("holds", Number(state.get("holds") ?? 0) + 1);
    }
  },
  "a new format without migrate": Shelves,
  "a migration that waits for the wrong version": class extends Shelves {
    migrate(from: number, state: StateWriter) {
      if (from < 1) toShelves(state);
    }
  },
  "a migration whose version was not raised": class extends Migrating {
    override readonly version = 1;
    override read(state: StateReader, item: string) {
      return super.read(state, item, 2);
    }
    override write(state: StateWriter, item: string, free: number) {
      super.write(state, item, free, 2);
    }
  },
  "a migration that converts the keys of other kinds too": class extends Shelves {
    migrate(_from: number, state: StateWriter) {
      for (const [key, free] of state.entries()) if (typeof free === "number") state.put(key, { free });
    }
  },
  "a migration that takes an empty shelf for a missing one": class extends Shelves {
    migrate(_from: number, state: StateWriter) {
      for (const [key, free] of state.entries({ prefix: "stock/" })) if (free) state.put(key, { free });
    }
  },
  "a migration that throws for a key without a slash": class extends Next {
    migrate(_from: number, state: StateWriter) {
      for (const [key, value] of [...state.entries()]) {
        const [kind, name] = key.split("/") as [string, string];
        state.delete(key);
        state.put(`${kind}/${name.toLowerCase()}`, value);
      }
    }
  },
  "a migration that meets its own writes": class extends Next {
    migrate(_from: number, state: StateWriter) {
      for (const [key, hold] of state.entries({ prefix: "hold/" })) state.put(`${key}/original`, hold);
    }
  },
  "a migration that numbers the holds with a variable of its module": class extends Next {
    migrate(_from: number, state: StateWriter) {
      for (const [key, hold] of state.entries({ prefix: "hold/" })) {
        state.put(key, { ...(hold as Hold), number: ++lastNumber });
      }
    }
  },
  "an async migration": class extends Shelves {
    async migrate(_from: number, state: StateWriter) {
      toShelves(state);
    }
  },
  "an opened that expects the migrated state": class extends Caching {
    override hasPieces(stored: unknown) {
      return "free" in (stored as Shelf) && super.hasPieces(stored);
    }
  },
  "a version that was lowered": class extends Stock {
    override readonly version = 0;
  },
  "a higher version with neither migrate nor appliesSince": class extends Stock {
    override readonly version = 2;
  },
};

export const CORRECT = {
  "the same rules under a higher version": Next,
  "a new limit for new commands only": class extends Next {
    override apply(command: Command, context: ApplyContext, state: StateWriter) {
      if (context.version >= 2 && command.op === "reserve" && command.count > 9) throw new RangeError("at most 9");
      return super.apply(command, context, state);
    }
  },
  "a new limit under the same version": class extends Stock {
    override apply(command: Command, context: ApplyContext, state: StateWriter) {
      if (command.op === "reserve" && command.count > 9) throw new RangeError("at most 9");
      return super.apply(command, context, state);
    }
  },
  "a migration, with the old rules": Migrating,
  "a migration, without the old rules": class extends Migrating {
    override readonly appliesSince = 2;
    override apply(command: Command, context: ApplyContext, state: StateWriter) {
      return super.apply(command, { ...context, version: 2 }, state);
    }
  },
  "a migration that draws ids and reads the clock": class extends Next {
    migrate(_from: number, state: StateWriter) {
      for (const [key, hold] of state.entries({ prefix: "hold/" })) {
        state.put(key, { ...(hold as Hold), id: randomUUID(), lot: Math.random(), until: Date.now() + DAY_MS });
      }
    }
  },
  "a migration over two versions": class extends Migrating {
    override readonly version = 3;
    override migrate(from: number, state: StateWriter, to: number) {
      super.migrate(from, state, to);
      if (from < 3 && to >= 3) state.put("currency", "EUR");
    }
  },
  "a migration that recounts what old commands have counted": CountingHolds,
  "a format that is converted by new commands": Lazy,
  "an opened that reads both formats": Caching,
};

const VARIANTS = { ...BUGS, ...CORRECT };

/** The variant that the option names. */
export default function Release({ variant }: { readonly variant: keyof typeof VARIANTS }) {
  return new VARIANTS[variant]();
}
