import { EtcdError, errorOf } from "../errors.ts";
import { decode, encode } from "../proto/protobuf.ts";
import type { Method, UnaryMethods } from "../transport/call.ts";

/* The service grpc.health.v1.Health, by which tools see that a server of gRPC is there. As in etcd it tells nothing of the member. */

/** @throws EtcdError when a client asks for anything but the server as a whole. */
function check(request: Uint8Array): Uint8Array {
  const { service } = decode("HealthCheckRequest", request);
  if (service !== "") throw new EtcdError("NOT_FOUND", "unknown service");
  return encode("HealthCheckResponse", { status: "SERVING" });
}

/** The service Health, but for its stream. */
export const healthService: UnaryMethods = { Check: async (bytes) => check(bytes) };

/** The method Watch of Health: says it once, since it does not change. */
export const watchHealth: Method = (call) => ({
  onMessage(request) {
    try {
      call.send(check(request));
    } catch (error) {
      call.end(errorOf(error));
    }
  },
});
