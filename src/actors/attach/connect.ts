import { writeFile } from "node:fs/promises";
import type { Socket } from "node:net";
import { RaftError } from "../../base/errors/errors.ts";
import { forgetAbort, whenAborted } from "../../base/time/abort.ts";
import { codeOf } from "../../storage/files/system-calls.ts";
import { connectSocket } from "../../storage/lock/liveness-socket.ts";
import { clearTimeout, setTimeout } from "../../timers.ts";
import { proofFile, removeProof } from "./files.ts";
import { readFrames, writeFrame } from "./frames.ts";
import { type Greeting, type OwnerMessage, PROTOCOL, type Welcome } from "./messages.ts";
import { type Survey, serially, surveyAll } from "./survey.ts";

/** A connection to the owner of a directory, which has admitted this process. */
export interface Attachment {
  readonly socket: Socket;
  /** The directory through which it was made. */
  readonly directory: string;
  readonly welcome: Welcome;
  /** Resolves when the connection has closed. */
  readonly closed: Promise<void>;
  /** See `SnapshotAtStop`. Resolves with false if the connection closes before the owner has confirmed it. */
  requestSnapshotAtStop(): Promise<boolean>;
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
  readonly directories: readonly string[];
  /** See `machineKind`. */
  readonly machine: string;
  readonly signal: AbortSignal;
}

/**
 * Connects to the sockets of all processes that own the directories or try to, and waits for one to become the owner.
 * @param surveys of the directories that have just answered.
 * @param patienceMs how long to wait at most.
 * @throws RaftError `ERR_DIRECTORY_IN_USE` if the owner has another protocol, `ERR_INVALID_OPTION` if it has another
 * state machine; the error of the file system if this process may write none of the directories that have sockets.
 */
export async function findOwner(
  search: Search,
  surveys: readonly Survey[],
  patienceMs: number,
): Promise<Attachment | Absence> {
  const sockets: Socket[] = [];
  let found: Attachment | Absence | undefined;
  let giveUp = () => {};
  const timer = setTimeout(() => giveUp(), patienceMs);
  const onAbort = () => giveUp();
  whenAborted(search.signal, onAbort);
  try {
    found = await new Promise<Attachment | Absence>((resolve, reject) => {
      giveUp = () => resolve("unsure");
      const promising = surveys.filter((survey) => survey.sockets.length > 0);
      const failed = new Set<string>();
      const closed = promising.flatMap(({ directory, sockets: names }) =>
        names.map((name) => {
          const socket = connectSocket(directory, name);
          sockets.push(socket);
          return shakeHands(socket, directory, search.machine, resolve, (error) => {
            // One disk may fail, or be full, while the others lead to the owner.
            if (error instanceof RaftError || failed.add(directory).size === promising.length) reject(error);
            socket.destroy();
          });
        }),
      );
      const judge = async (wasAlive: boolean[]): Promise<Absence> => {
        if (wasAlive.includes(true)) return "unsure";
        const names = promising.flatMap((survey) => survey.sockets);
        const now = await surveyAll(promising.map(({ directory }) => directory));
        return now.some((survey) => survey.sockets.some((name) => names.includes(name))) ? "dead" : "nobody";
      };
      Promise.all(closed)
        .then((wasAlive) => found ?? judge(wasAlive))
        .then(resolve, reject);
    });
    return found;
  } finally {
    found ??= "unsure";
    clearTimeout(timer);
    forgetAbort(search.signal, onAbort);
    for (const socket of sockets) if (typeof found !== "object" || socket !== found.socket) socket.destroy();
  }
}

/** Resolves when the socket has closed, with whether its process appeared to be alive. */
function shakeHands(
  socket: Socket,
  directory: string,
  machine: string,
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
  const confirmed = Promise.withResolvers<boolean>();
  const requestSnapshotAtStop = () => {
    writeFrame(socket, { kind: "snapshot-at-stop" });
    return Promise.race([confirmed.promise, closed.then(() => false)]);
  };
  socket.on("error", (error) => {
    // The listen backlog is full.
    if (codeOf(error) === "EAGAIN") wasAlive = true;
    else if (!["ENOENT", "ECONNREFUSED", "ECONNRESET", "EPIPE"].includes(codeOf(error) ?? "")) onRefused(error);
  });
  const onGreeting = async (greeting: Greeting) => {
    wasAlive = true;
    checkGreeting(greeting, directory, machine);
    const file = proofFile(directory, greeting.challenge);
    proof = file;
    await serially(directory, () => writeFile(file, "", { flag: "wx" }));
    writeFrame(socket, { kind: "proof" });
  };
  readFrames<OwnerMessage>(
    socket,
    () => Number.POSITIVE_INFINITY,
    (message) => {
      if (message.kind === "greeting") onGreeting(message).catch(onRefused);
      else if (message.kind === "welcome") {
        // The owner has removed it.
        proof = undefined;
        onAttached({ socket, directory, welcome: message, closed, requestSnapshotAtStop, listen });
      } else if (message.kind === "snapshot-at-stop") confirmed.resolve(true);
      else deliver(message);
    },
  );
  return closed.then(() => {
    const file = proof;
    if (file !== undefined) void serially(directory, () => removeProof(file));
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
