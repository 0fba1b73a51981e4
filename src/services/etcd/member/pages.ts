import { EtcdError } from "../errors.ts";
import type { ResponseGap } from "../machine.ts";
import type { Message } from "../proto/messages.ts";
import { decode } from "../proto/protobuf.ts";
import type { LongMessage } from "../transport/call.ts";
import type { Hold, Holds } from "./holds.ts";

/* Messages that are read from the peer page by page while they are sent. */

/** The part of a member that long messages need. */
export interface PageSource {
  readonly holds: Holds;
  readPage(method: "RangePage" | "EventsPage", request: Uint8Array, signal: AbortSignal): Promise<Uint8Array>;
}

/** The longest message that gRPC clients accept. */
const MAX_MESSAGE_BYTES = 2 ** 31 - 1;

/** Yields the pages of a request. The peer reads the next page while the previous one is sent. */
export async function* pagesOf(
  source: PageSource,
  method: "RangePage" | "EventsPage",
  first: Uint8Array,
  hold: Hold,
  signal: AbortSignal,
): AsyncGenerator<Uint8Array> {
  const read = (request: Uint8Array) => {
    const page = source.readPage(method, request, signal).then((bytes) => decode("PageResponse", bytes));
    // It is never awaited if the client disconnects.
    page.catch(() => {});
    return page;
  };
  for (let page: Promise<Message<"PageResponse">> | undefined = read(first); page !== undefined;) {
    const { data, next }: Message<"PageResponse"> = await page;
    hold.touch();
    page = next.length === 0 ? undefined : read(next);
    if (data.length > 0) yield data;
  }
}

/**
 * A response with its gaps filled. The history that they need is held until the message is sent or the signal aborts.
 * @throws EtcdError when it is too long for gRPC.
 */
export function fillGaps(
  source: PageSource,
  response: Uint8Array,
  gaps: readonly ResponseGap[],
  signal: AbortSignal,
): LongMessage {
  const length = gaps.reduce((sum, [, bytes]) => sum + bytes, response.length);
  checkLength(length);
  const oldest = gaps.reduce(
    (least, [, , request]) => Math.min(least, decode("RangePageRequest", request).revision - 1),
    Number.POSITIVE_INFINITY,
  );
  const hold = source.holds.hold(oldest, signal);
  async function* parts(): AsyncGenerator<Uint8Array> {
    let at = 0;
    for (const [fromEnd, , request] of gaps) {
      const end = response.length - fromEnd;
      if (end > at) yield response.subarray(at, end);
      at = end;
      yield* pagesOf(source, "RangePage", request, hold, signal);
    }
    hold.release();
    if (at < response.length) yield response.subarray(at);
  }
  return { length, parts: parts() };
}

/** @throws EtcdError when a message is too long for gRPC. */
export function checkLength(length: number): void {
  if (length <= MAX_MESSAGE_BYTES) return;
  const text = `grpc: trying to send message larger than max (${length} vs. ${MAX_MESSAGE_BYTES})`;
  throw new EtcdError("RESOURCE_EXHAUSTED", text);
}
