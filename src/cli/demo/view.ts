import type { PeerStatus } from "../../actors/shared/status-table.ts";
import { fold, foldWords } from "../../tools/text/table.ts";
import type { Output } from "../output.ts";
import { colourOf, type Snapshot, table } from "./table.ts";

/** Shows the progress of the demo. */
export interface View {
  /** Shows an event that happened `seconds` after the start. */
  say(seconds: number, text: string): void;
  /** Shows a line that stays visible. */
  announce(text: string): void;
  /** Shows the state of the cluster. Called ten times a second. */
  show(snapshot: Snapshot): void;
  /** Restores the terminal. Nothing more is shown. */
  end(): void;
}

/** How many events the live view shows below its table. */
const MAX_EVENTS = 10;
/** The line view prints on every tenth call to `show`: one line a second. */
const SHOWS_PER_LINE = 10;

/** For a terminal: a table that is redrawn in place, with the latest events below it. */
export function liveView(output: Pick<Output, "write" | "columns" | "rows">, hasColours: boolean): View {
  const events: string[] = [];
  let height = 0;
  const hideCursor = "\x1b[?25l";
  const showCursor = "\x1b[?25h";
  output.write(hideCursor);
  return {
    say(seconds, text) {
      events.push(`${stamp(seconds)}  ${text}`);
      if (events.length > MAX_EVENTS) events.shift();
    },
    announce(text) {
      output.write(`${home()}\x1b[J${text}\n\n`);
      height = 0;
    },
    show(snapshot) {
      // A frame that scrolls cannot be erased, so it must be smaller than the terminal.
      const width = (output.columns || 80) - 1;
      const rows = (output.rows || 24) - 1;
      const above = [...table(snapshot, width), ""];
      const told = events.flatMap((event) => foldWords(event, width)).flatMap((line) => fold([...line], width));
      const lines = [...above, ...told.slice(Math.max(0, above.length + told.length - rows))].slice(0, rows);
      // Each line is erased by itself, since tmux adds a screen that is erased at once to its history.
      output.write(`${home()}${lines.map((line) => `${paint(line, snapshot.peers)}\x1b[K\n`).join("")}\x1b[J`);
      height = lines.length;
    },
    end() {
      output.write(showCursor);
    },
  };

  /** The escape sequence that moves to the start of the previous frame. */
  function home(): string {
    return `${height === 0 ? "" : `\x1b[${height}A`}\r`;
  }

  function paint(line: string, peers: readonly PeerStatus[]): string {
    const colour = hasColours ? colourOf(line, peers) : undefined;
    return colour === undefined ? line : `\x1b[${colour}m${line}\x1b[0m`;
  }
}

/** For a pipe or file: a line for each event, and one a second for the state of the cluster. */
export function lineView(output: Pick<Output, "write">): View {
  let shows = 0;
  return {
    say(seconds, text) {
      output.write(`${stamp(seconds)}  ${text}\n`);
    },
    announce(text) {
      output.write(`${text}\n`);
    },
    show(snapshot) {
      if (++shows % SHOWS_PER_LINE !== 0) return;
      const { seconds, peers, acked, perSecond } = snapshot;
      const applied = peers.map(({ id, state, role, lastApplied }) => {
        if (state !== "up") return `${id} ${state}`;
        return `${id}${role === "leader" ? "*" : ""} ${lastApplied}`;
      });
      output.write(`${stamp(seconds)}  ${acked} commands, ${perSecond}/s; applied: ${applied.join(", ")}\n`);
    },
    end() {},
  };
}

function stamp(seconds: number): string {
  return `${seconds.toFixed(3).padStart(7)} s`;
}
