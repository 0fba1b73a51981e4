import { clearInterval, setInterval } from "../../timers.ts";
import type { Tokens } from "../auth/tokens.ts";
import { errorOf, refusal } from "../errors.ts";
import type { Member } from "../member/member.ts";
import { type Call, Client, type Method, type Receiver, type UnaryMethod, whole } from "../transport/call.ts";
import type { Services } from "./services.ts";

/** How often a stream that needs a leader checks that its member has one, in milliseconds. */
const LOOK_MS = 300;
/** The stream ends after so many checks in a row without a leader. */
const MAX_MISSES = 3;

/** The packages of the services that are not in the main one. */
const PACKAGES: Readonly<Record<string, string>> = {
  Lock: "v3lockpb",
  Election: "v3electionpb",
  Health: "grpc.health.v1",
};

/** All methods of a member, as gRPC serves them, by their paths. */
export function grpcMethods(member: Member, tokens: Tokens, { unary, streams }: Services): Map<string, Method> {
  const methods = new Map<string, Method>();
  for (const [name, method] of unary) methods.set(pathOf(name), unaryMethod(member, tokens, method));
  for (const [name, method] of streams) methods.set(pathOf(name), streamMethod(member, method));
  return methods;
}

function pathOf(name: string): string {
  return `/${PACKAGES[name.slice(0, name.indexOf("/"))] ?? "etcdserverpb"}.${name}`;
}

/** Whether the client wants an error at once when the member has no leader, and not to wait for one. */
function needsLeader(headers: { readonly [name: string]: unknown }): boolean {
  return headers["hasleader"] === "true";
}

function unaryMethod(member: Member, tokens: Tokens, method: UnaryMethod): Method {
  const serve = async (call: Call, request: Uint8Array, client: Client) => {
    try {
      if (needsLeader(call.headers) && !(await member.hasLeader())) throw refusal("noLeader");
      call.send(await whole(await method(request, tokens.userOf(call.headers, call.commonName), client)));
      call.end();
    } catch (error) {
      call.end(errorOf(error));
    }
  };
  return (call) => new UnaryReceiver(call, serve);
}

/** Has the first message of a call answered. */
class UnaryReceiver extends Client implements Receiver {
  readonly #call: Call;
  readonly #serve: (call: Call, request: Uint8Array, client: Client) => void;
  #isAsked = false;

  constructor(call: Call, serve: (call: Call, request: Uint8Array, client: Client) => void) {
    super();
    this.#call = call;
    this.#serve = serve;
  }

  onMessage(request: Uint8Array): void {
    // A further message is a mistake of the client.
    if (this.#isAsked) return;
    this.#isAsked = true;
    this.#serve(this.#call, request, this);
  }

  onClose(): void {
    this.leave();
  }
}

function streamMethod(member: Member, method: Method): Method {
  return (call) => {
    const receiver = method(call);
    if (!needsLeader(call.headers)) return receiver;
    let misses = MAX_MISSES;
    const look = async () => {
      misses = (await member.hasLeader()) ? 0 : misses + 1;
      if (misses >= MAX_MISSES) call.end(refusal("noLeader"));
    };
    look();
    const timer = setInterval(look, LOOK_MS).unref();
    const onClose = () => {
      clearInterval(timer);
      receiver.onClose?.();
    };
    return { ...receiver, onClose };
  };
}
