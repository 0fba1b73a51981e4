import { once } from "node:events";
import { type ClientHttp2Session, type ClientSessionOptions, connect } from "node:http2";
import { type AddressInfo, connect as connectSocket, createServer, type Server } from "node:net";
import * as fc from "fast-check";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { limitsOf } from "../../../../src/services/etcd/limits.ts";
import { type Account, Budget } from "../../../../src/services/etcd/transport/budget.ts";
import { Http2Connection } from "../../../../src/services/etcd/transport/http2/connection.ts";

/** Answers with the headers of the request as JSON, and then with its data. */
describe("a connection of HTTP/2", () => {
  let server: Server;
  let port: number;
  const sessions: ClientHttp2Session[] = [];

  beforeAll(async () => {
    server = createServer((socket) => {
      const account = new Budget(limitsOf()).open(() => socket.destroy()) as Account;
      new Http2Connection(socket, account, 3, ({ headers, inbox, outbox }) => {
        outbox.respond(Buffer.of(0x88));
        outbox.write(Buffer.from(JSON.stringify(headers)));
        return {
          onInput() {
            outbox.write(inbox.take(inbox.size));
            if (inbox.hasEnded) outbox.end(Buffer.from("\0\x03end\x011", "latin1"));
          },
          onTimeout: () => {},
          onClose: () => {},
        };
      });
    });
    server.listen(0, "127.0.0.1");
    await once(server, "listening");
    ({ port } = server.address() as AddressInfo);
  });
  afterAll(async () => {
    for (const session of sessions) session.destroy();
    server.close();
    await once(server, "close");
  });

  function open(settings: ClientSessionOptions["settings"] = {}): ClientHttp2Session {
    const session = connect(`http://127.0.0.1:${port}`, { settings });
    sessions.push(session);
    return session;
  }

  async function ask(session: ClientHttp2Session, headers: Record<string, string>, data = Buffer.alloc(0)) {
    const stream = session.request({ ":method": "POST", ":path": "/", ...headers });
    const trailers = once(stream, "trailers");
    stream.end(data);
    const bytes = Buffer.concat(await stream.toArray());
    const end = bytes.indexOf("}") + 1;
    return {
      headers: JSON.parse(bytes.toString("utf8", 0, end)) as Record<string, string>,
      data: bytes.subarray(end),
      trailers: (await trailers)[0],
    };
  }

  it("reads all headers that a client may write, though it refers to earlier ones", async () => {
    const session = open();
    const name = fc.stringMatching(/^x[a-z0-9-]{0,20}$/);
    // No "}", by which the test finds the end, and no spaces at the ends, which clients leave out.
    const value = fc.stringMatching(/^(?:[!-|~](?:[ -|~]{0,300}[!-|~])?)?$/);
    const requests = fc.array(fc.dictionary(name, value, { maxKeys: 20 }), { minLength: 1, maxLength: 10 });
    const check = async (given: Record<string, string>[]) => {
      for (const headers of given) expect((await ask(session, headers)).headers).toMatchObject({ ...headers });
    };
    await fc.assert(fc.property(requests, check), { numRuns: 50 });
  });

  it("reads headers that are longer than a frame", async () => {
    const value = "~".repeat(20_000);
    expect((await ask(open(), { "x-long": value })).headers["x-long"]).toBe(value);
  });

  it.each([1, 1_000, 65_535, 1 << 20])(
    "sends no more than the client wants, here %i bytes at a time",
    async (window) => {
      const session = open({ initialWindowSize: window });
      const lengths = window === 1 ? [0, 300] : [0, 10, 400_000];
      const answers = await Promise.all(
        lengths.map(async (length, at) => {
          const data = Buffer.alloc(length, `${at}`);
          const answer = await ask(session, {}, data);
          return answer.data.equals(data) && answer.trailers.end;
        }),
      );
      expect(answers).toEqual(lengths.map(() => "1"));
    },
  );

  it("refuses a stream too many, and goes on with the others", async () => {
    const session = open();
    await once(session, "remoteSettings");
    const streams = Array.from({ length: 3 }, () => session.request({ ":method": "POST" }, { endStream: false }));
    await Promise.all(streams.map((stream) => once(stream, "response")));
    const [first] = streams;
    first?.end("last");
    expect(String(Buffer.concat((await first?.toArray()) ?? []))).toMatch(/last$/);
    expect((await ask(session, { a: "b" })).headers).toMatchObject({ a: "b" });
  });

  it.each([
    ["another beginning", "PRI * HTTP/1.0\r\n\r\nSM\r\n\r\n", 1],
    ["too long a frame", "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\x01\0\0\0\0\0\0\0\x01", 6],
    [
      "headers that refer to none",
      "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0\0\0\x01\x01\x05\0\0\0\x01\xff",
      9,
    ],
    ["data of no stream", "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0\0\0\x01\0\0\0\0\0\x01a", 1],
  ])("ends after %s, and says why", async (_, text, code) => {
    const socket = connectSocket(port, "127.0.0.1");
    socket.write(text, "latin1");
    const received = Buffer.concat(await socket.toArray());
    expect(received.at(-14)).toBe(7);
    expect(received.readUInt32BE(received.length - 4)).toBe(code);
  });
});
