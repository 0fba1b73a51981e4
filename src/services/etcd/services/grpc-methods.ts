import { clearInterval, setInterval } from "../../../timers.ts";
import type { Tokens } from "../auth/tokens.ts";
import { errorOf, refusal } from "../errors.ts";
import type { Member } from "../member/member.ts";
import { Client, type Method, type Receiver, type RpcCall, type UnaryMethod } from "../transport/call.ts";
import type { Services } from "./services.ts";

/** How often a stream that needs a leader checks that its member has one, in milliseconds. */
const POLL_MS = 300;
/** The stream ends after this many consecutive checks without a leader. */
const MAX_MISSES = 3;

/** The packages of the services that are not in the main one. */
const PACKAGES: Readonly<Record<string, string>> = {
  Lock: "v3lockpb",
  Election: "v3electionpb",
  Health: "grpc.health.v1",
};

/** The streaming methods that take any number of messages. The others take exactly one. */
export const BIDIRECTIONAL: ReadonlySet<string> = new Set(["Watch/Watch", "Lease/LeaseKeepAlive"]);

/** All gRPC methods of a member, by path. */
export function grpcMethods(member: Member, tokens: Tokens, { unary, streams }: Services): Map<string, Method> {
  const methods = new Map<string, Method>();
  for (const [name, method] of unary) methods.set(pathOf(name), unaryMethod(member, tokens, method));
  for (const [name, method] of streams)
    methods.set(pathOf(name), streamMethod(member, method, !BIDIRECTIONAL.has(name)));
  return methods;
}

function pathOf(name: string): string {
  return `/${PACKAGES[name.slice(0, name.indexOf("/"))] ?? "etcdserverpb"}.${name}`;
}

/** Whether the client wants to fail fast, rather than wait, when the member has no leader. */
export function needsLeader(headers: { readonly [name: string]: unknown }): boolean {
  return headers["hasleader"] === "true";
}

function unaryMethod(member: Member, tokens: Tokens, method: UnaryMethod): Method {
  const serve = async (call: RpcCall, request: Uint8Array, client: Client) => {
    try {
      if (needsLeader(call.headers) && !(await member.hasLeader())) throw refusal("noLeader");
      call.send(await method(request, tokens.userOf(call.headers, call.commonName), client));
      call.end();
    } catch (error) {
      call.end(errorOf(error));
    }
  };
  return (call) => new UnaryReceiver(call, serve);
}

type Serve = (call: RpcCall, request: Uint8Array, client: Client) => Promise<void>;

/** Serves the one message of a call. */
class UnaryReceiver extends Client implements Receiver {
  readonly takesOneMessage = true;
  readonly #call: RpcCall;
  readonly #serve: Serve;

  constructor(call: RpcCall, serve: Serve) {
    super(call.deadline);
    this.#call = call;
    this.#serve = serve;
  }

  override drained(): Promise<void> {
    return this.#call.drained();
  }

  onMessage(request: Uint8Array): Promise<void> {
    return this.#serve(this.#call, request, this);
  }

  onClose(): void {
    this.leave();
  }
}

function streamMethod(member: Member, method: Method, takesOneMessage: boolean): Method {
  return (call) => {
    const receiver = method(call);
    const timer = needsLeader(call.headers) ? endWithoutLeader(member, call) : undefined;
    return {
      takesOneMessage,
      onMessage: (message) => receiver.onMessage(message),
      onEnd: () => receiver.onEnd?.(),
      onClose() {
        clearInterval(timer);
        receiver.onClose?.();
      },
    };
  };
}

/** Ends a call when its member has no leader. @returns the timer that polls for one. */
export function endWithoutLeader(member: Member, call: RpcCall): NodeJS.Timeout {
  let misses = MAX_MISSES;
  const poll = async () => {
    misses = (await member.hasLeader()) ? 0 : misses + 1;
    if (misses >= MAX_MISSES) call.end(refusal("noLeader"));
  };
  poll();
  return setInterval(poll, POLL_MS).unref();
}
