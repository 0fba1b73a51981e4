import { EtcdError, errorOf } from "../errors.ts";
import { decode, encode } from "../proto/protobuf.ts";
import type { Method, UnaryMethods } from "../transport/call.ts";

/*
 * The grpc.health.v1.Health service, which tools use to check that a gRPC server is up. As in etcd, it does not reflect
 * the member's health.
 */

/** @throws EtcdError when a client asks for anything but the server as a whole. */
function check(request: Uint8Array): Uint8Array {
  const { service } = decode("HealthCheckRequest", request);
  if (service !== "") throw new EtcdError("NOT_FOUND", "unknown service");
  return encode("HealthCheckResponse", { status: "SERVING" });
}

export const healthService: UnaryMethods = { Check: async (bytes) => check(bytes) };

/** Health's Watch method. It sends the status once, since that never changes. */
export const watchHealth: Method = (call) => ({
  onMessage(request) {
    try {
      call.send(check(request));
    } catch (error) {
      call.end(errorOf(error));
    }
  },
});
