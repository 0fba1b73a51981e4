import { expect, test } from "vitest";
import { RaftError } from "../../../src/base/errors/errors.ts";
import type { Session } from "../../../src/cluster/client/session.ts";
import { readEvents } from "../../../src/services/object/events/read-events.ts";

/** Reads from a session that gives these answers and errors, one for each query. */
function readFrom(...replies: (RaftError | object)[]) {
  const read = async () => {
    const reply = replies.shift();
    if (reply instanceof RaftError) throw reply;
    return { answer: { gaps: [], ...reply }, index: 1 };
  };
  return readEvents({ read } as Pick<Session, "read">, new Map(), { after: 1 });
}

const NONE = { first: 2, events: [], last: 1 };

test("a reader waits while the cluster is away", async () => {
  const away = (["ERR_TIMEOUT", "ERR_TIMEOUT", "ERR_NOT_LEADER"] as const).map((code) => new RaftError(code, "away"));
  const events = readFrom(NONE, ...away, { first: 2, events: ['["back"]'], objects: ["Show/a"], ids: ["e"], last: 2 });
  expect((await events.next()).value).toEqual({ event: "back", position: 2, eventId: "e", class: "Show", id: "a" });
});

test("a reader whose position was lost with a restored backup gets an error, and skips nothing", async () => {
  const events = readFrom(NONE, { first: 2, events: [], last: 0 });
  await expect(events.next()).rejects.toMatchObject({ code: "ERR_UNKNOWN_POSITION" });
});
