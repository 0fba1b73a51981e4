import { randomUUID } from "node:crypto";
import { chmodSync, lstatSync, renameSync, symlinkSync, unlinkSync } from "node:fs";
import type { Socket } from "node:net";
import { join, resolve } from "node:path";
import { unlessThrown } from "../../base/errors/thrown.ts";
import { removeFile } from "../../base/system/busy-files.ts";
import { platform } from "../../base/system/platform.ts";
import { ANY_FILE } from "../../base/system/special-files.ts";
import { inheritOwner } from "../files/owner.ts";
import { withOpen } from "../files/system-calls.ts";

/*
 * A liveness socket is a Unix domain socket in a folder. A thread listens on it for as long as it lives, so that any
 * process on the same kernel can probe whether the thread is alive. This works across containers, where pids are not
 * comparable. The thread does not have to respond: the kernel accepts a connection even while the thread is blocked or
 * stopped, and refuses it once the thread has exited. By then all threads that it started have exited too, since Node
 * terminates them first.
 */

/**
 * The result of a probe: the thread is alive, the connection was refused, or there is no socket. A refusal means that
 * the thread has exited, unless the platform `refusesWhenBacklogIsFull`.
 */
export type Liveness = "open" | "closed" | "missing";

/** A liveness socket that this thread has opened. */
export interface LivenessSocket {
  readonly name: string;
  /** Closes the socket and removes its file. */
  close(): void;
}

/** The longest socket address that every system accepts. Linux accepts four bytes more. */
const MAX_ADDRESS_BYTES = 103;

/** Loads the module on first use. Most threads that import this file never need it, and start sooner without it. */
const net = () => process.getBuiltinModule("node:net");

/**
 * Opens a liveness socket in a folder. It stays open until it is closed or this thread exits, and does not keep the
 * thread alive.
 * @param name the socket's file name, which no other holder may have used in this folder.
 * @param onConnection receives each connection, which anybody may make. Default: it is closed.
 * @returns undefined if the file system does not support sockets.
 */
export function openLivenessSocket(
  folder: string,
  name: string,
  onConnection: (socket: Socket) => void = (socket) => socket.destroy(),
): LivenessSocket | undefined {
  // When the thread exits, Node unlinks the path that the socket was bound to. The file is renamed below so that it
  // survives, and the kernel then refuses connections to it.
  const bound = platform.hasNamedPipes ? name : `${name}.new`;
  const server = net().createServer(onConnection);
  // Whether the socket is listening is checked below. An error while accepting a connection is harmless, since the
  // kernel has already answered the probe.
  server.on("error", () => {});
  const file = join(folder, name);
  const remove = (path: string) => {
    if (!platform.hasNamedPipes) removeFile(path);
  };
  try {
    withAddress(folder, bound, (address) => {
      // Without this, the primary process of node:cluster would listen on behalf of its worker, and outlive it.
      server.listen({ path: address, exclusive: true });
    });
    if (!server.listening) {
      // Some file systems create the file, but cannot listen on it.
      remove(join(folder, bound));
      return undefined;
    }
    server.unref();
    if (!platform.hasNamedPipes) {
      // Connecting requires permission to write, and the next process that wants the folder may belong to another user.
      chmodSync(join(folder, bound), 0o666);
      inheritOwner(join(folder, bound));
      renameSync(join(folder, bound), file);
    }
  } catch {
    server.close();
    return undefined;
  }
  return {
    name,
    close() {
      remove(file);
      server.close();
    },
  };
}

/** Whether the file of a socket has been removed, as cleaners of temporary files do. */
export function isRemoved(folder: string, name: string): boolean {
  return unlessThrown(() => !platform.hasNamedPipes && lstatSync(join(folder, name), ANY_FILE) === undefined) ?? false;
}

/** Probes whether the thread that opened a liveness socket is alive. */
export async function probe(folder: string, name: string): Promise<Liveness> {
  for (;;) {
    const code = await connectTo(folder, name);
    switch (code) {
      case undefined:
      // The thread is blocked, and its listen backlog is full.
      case "EAGAIN":
      // The file's permissions allow everybody to connect. So a security module has refused the connection, and it does
      // that only if a process listens.
      case "EACCES":
      case "EPERM":
        return "open";
      case "ECONNREFUSED":
        return "closed";
      // The thread exited while the connection was pending. Retry.
      case "ECONNRESET":
        break;
      // On Windows the socket is a named pipe, which disappears with the thread.
      case "ENOENT":
        return platform.hasNamedPipes ? "closed" : "missing";
      // The pipe exists, but its thread is blocked, and earlier probes have taken all its instances.
      case "ETIMEDOUT":
        return platform.hasNamedPipes ? "open" : "missing";
      default:
        return "missing";
    }
  }
}

/** Connects to a socket in a folder, however long its path is. @throws if the folder cannot be opened. */
export function connectSocket(folder: string, name: string): Socket {
  return withAddress(folder, name, (path) => net().connect({ path }));
}

/** @returns the error's code, or undefined if the connection was accepted. */
async function connectTo(folder: string, name: string): Promise<string | undefined> {
  return new Promise((settle) => {
    try {
      const socket = connectSocket(folder, name);
      socket.once("connect", () => {
        settle(undefined);
        socket.destroy();
      });
      socket.on("error", (error: NodeJS.ErrnoException) => settle(error.code));
    } catch (error) {
      settle((error as NodeJS.ErrnoException).code ?? "unknown");
    }
  });
}

/** Calls `use` with an address of the file that is short enough for a socket. `use` must be synchronous. */
function withAddress<Result>(folder: string, name: string, use: (address: string) => Result): Result {
  if (platform.hasNamedPipes) return use(`\\\\.\\pipe\\flotilla-${name}`);
  const file = join(folder, name);
  if (Buffer.byteLength(file) <= MAX_ADDRESS_BYTES) return use(file);
  if (!platform.isLinux) return withShortLink(folder, (link) => use(join(link, name)));
  // An open folder has a short path under /proc.
  return withOpen(folder, "r", (descriptor) => use(`/proc/self/fd/${descriptor}/${name}`));
}

/** Calls `use` with a temporary symbolic link to a folder. It is in /tmp, since the path of `os.tmpdir()` may be long. */
function withShortLink<Result>(folder: string, use: (link: string) => Result): Result {
  const link = `/tmp/flotilla-link-${randomUUID()}`;
  try {
    symlinkSync(resolve(folder), link);
  } catch (cause) {
    // Without a code, since a probe would take a denial for the answer of a live socket.
    throw new Error(`the path ${folder} is too long for a socket, and no link to it can be created in /tmp`, { cause });
  }
  try {
    return use(link);
  } finally {
    unlinkSync(link);
  }
}
