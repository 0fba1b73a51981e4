import { existsSync, writeFileSync } from "node:fs";
import type { Socket } from "node:net";
import { join } from "node:path";
import { RaftError } from "../../base/errors.ts";
import { codeOf } from "../../storage/files/sync.ts";
import { connectSocket } from "../../storage/lock/liveness-socket.ts";
import { clearTimeout, setTimeout } from "../../timers.ts";
import { forgetAbort, whenAborted } from "../shared/abort.ts";
import { proofFile, removeProof, socketNames } from "./files.ts";
import { readFrames, writeFrame } from "./frames.ts";
import { type Greeting, type OwnerMessage, PROTOCOL, type Welcome } from "./messages.ts";

/** A connection to the owner of a directory, which has admitted this process. */
export interface Attachment {
  readonly socket: Socket;
  readonly welcome: Welcome;
  /** Resolves when the connection has closed. */
  readonly closed: Promise<void>;
  /** Delivers all messages after the welcome, including those that have already arrived. */
  listen(onMessage: (message: OwnerMessage) => void): void;
}

/**
 * Why no owner was found.
 * - "nobody": there was no socket, or each has been removed.
 * - "dead": a socket remains that refused or closed the connection. Its process is dying, dead or on another machine.
 * - "unsure": a socket is still silent, or has broken off the handshake.
 */
export type Absence = "nobody" | "dead" | "unsure";

/** Where to look for an owner, and which state machine it must run. */
export interface Search {
  readonly directory: string;
  /** See `machineKind`. */
  readonly machine: string;
  readonly signal: AbortSignal;
}

/**
 * Connects to the sockets of all processes that own the directory or try to, and waits for one to become the owner.
 * @param patienceMs how long to wait at most.
 * @throws RaftError `ERR_DIRECTORY_IN_USE` if the owner has another protocol, `ERR_INVALID_OPTION` if it has another
 * state machine; the error of the file system if this process may not write the directory.
 */
export async function findOwner(search: Search, patienceMs: number): Promise<Attachment | Absence> {
  const sockets: Socket[] = [];
  let found: Attachment | Absence | undefined;
  let giveUp = () => {};
  const timer = setTimeout(() => giveUp(), patienceMs);
  const onAbort = () => giveUp();
  whenAborted(search.signal, onAbort);
  try {
    found = await new Promise<Attachment | Absence>((resolve, reject) => {
      giveUp = () => resolve("unsure");
      const names = socketNames(search.directory);
      for (const name of names) sockets.push(connectSocket(search.directory, name));
      const closed = sockets.map((socket) => shakeHands(socket, search, resolve, reject));
      void Promise.all(closed).then((wasAlive) => {
        const isLeft = names.some((name) => existsSync(join(search.directory, name)));
        resolve(wasAlive.includes(true) ? "unsure" : isLeft ? "dead" : "nobody");
      });
    });
    return found;
  } finally {
    clearTimeout(timer);
    forgetAbort(search.signal, onAbort);
    for (const socket of sockets) if (typeof found !== "object" || socket !== found.socket) socket.destroy();
  }
}

/** Resolves when the socket has closed, with whether its process gave a sign of life. */
function shakeHands(
  socket: Socket,
  { directory, machine }: Search,
  onAttached: (attachment: Attachment) => void,
  onRefused: (error: unknown) => void,
): Promise<boolean> {
  let wasAlive = false;
  let proof: string | undefined;
  const early: OwnerMessage[] = [];
  let deliver = (message: OwnerMessage): void => void early.push(message);
  const listen = (onMessage: typeof deliver) => {
    deliver = onMessage;
    for (const message of early.splice(0)) onMessage(message);
  };
  const closed = new Promise<void>((resolve) => socket.once("close", () => resolve()));
  socket.on("error", (error) => {
    // The listen backlog is full.
    if (codeOf(error) === "EAGAIN") wasAlive = true;
    else if (!["ENOENT", "ECONNREFUSED", "ECONNRESET", "EPIPE"].includes(codeOf(error) ?? "")) onRefused(error);
  });
  const onGreeting = (greeting: Greeting) => {
    wasAlive = true;
    try {
      checkGreeting(greeting, directory, machine);
      proof = proofFile(directory, greeting.challenge);
      writeFileSync(proof, "", { flag: "wx" });
      writeFrame(socket, { kind: "proof" });
    } catch (error) {
      onRefused(error);
    }
  };
  readFrames<OwnerMessage>(
    socket,
    () => Number.POSITIVE_INFINITY,
    (message) => {
      if (message.kind === "greeting") onGreeting(message);
      else if (message.kind === "welcome") onAttached({ socket, welcome: message, closed, listen });
      else deliver(message);
    },
  );
  return closed.then(() => {
    if (proof !== undefined) removeProof(proof);
    return wasAlive;
  });
}

function checkGreeting(greeting: Greeting, directory: string, machine: string): void {
  if (greeting.protocol !== PROTOCOL) {
    throw new RaftError(
      "ERR_DIRECTORY_IN_USE",
      `${directory} is in use by a version of flotilla with protocol ${greeting.protocol}, and this one has ` +
        `${PROTOCOL}; stop its processes first, or use the same version`,
    );
  }
  if (greeting.machine === machine) return;
  const message = `machine: expected ${greeting.machine}, which the owner of ${directory} runs, got ${machine}`;
  throw new RaftError("ERR_INVALID_OPTION", message);
}
