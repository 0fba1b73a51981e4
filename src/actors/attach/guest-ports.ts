import type { Proposer } from "../../cluster/client/proposer.ts";
import type { ChannelReply, ChannelRequest } from "../../cluster/client/protocol.ts";
import type { PeerId } from "../../raft/message.ts";
import type { ChannelMessage } from "./messages.ts";

/** Gives a proposer a port for each channel of one owner, which may be this process. */
export class GuestPorts {
  readonly #proposer: Proposer;
  readonly #send: (channel: number, request: ChannelRequest) => void;
  readonly #poll: ((channel: number) => void) | undefined;
  /** The peers that have had a channel. */
  readonly #peers = new Set<PeerId>();
  readonly #open = new Map<number, { onReply(reply: ChannelReply): void; onClose(): void }>();

  /** @param poll see `Port.poll`. */
  constructor(
    proposer: Proposer,
    send: (channel: number, request: ChannelRequest) => void,
    poll: ((channel: number) => void) | undefined,
  ) {
    this.#poll = poll;
    this.#proposer = proposer;
    this.#send = send;
  }

  receive(message: ChannelMessage): void {
    const { channel } = message;
    if (message.kind === "reply") this.#open.get(channel)?.onReply(message.reply);
    else if (message.kind === "closed") this.#open.get(channel)?.onClose();
    else {
      this.#peers.add(message.peer);
      this.#proposer.addChannel(message.peer, {
        listen: (onReply, onClose) => this.#open.set(channel, { onReply, onClose }),
        send: (request) => this.#send(channel, request),
        drain: () => {},
        poll: this.#poll?.bind(undefined, channel),
        close: () => this.#open.delete(channel),
      });
    }
  }

  /** The owner is gone. The proposer keeps the calls that it can resend. */
  close(): void {
    for (const { onClose } of [...this.#open.values()]) onClose();
    // An exit that no event has explained may have ended the whole process.
    for (const peer of this.#peers) this.#proposer.onExit(peer, "crash");
  }
}
