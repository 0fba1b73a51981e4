import { isIP } from "node:net";
import { checkServerIdentity } from "node:tls";
import type * as Grpc from "@grpc/grpc-js";
import type { EtcdSettings } from "../settings.ts";

const OPTIONS: Grpc.ClientOptions = {
  // A dead connection is detected after 15 seconds. etcd refuses more than one ping per 5 seconds.
  "grpc.keepalive_time_ms": 10_000,
  "grpc.keepalive_timeout_ms": 5_000,
  // A watch delivers many puts in one message.
  "grpc.max_receive_message_length": -1,
  "grpc.max_send_message_length": -1,
  "grpc.initial_reconnect_backoff_ms": 100,
  "grpc.max_reconnect_backoff_ms": 2_000,
  "grpc.enable_retries": 0,
};

/**
 * HTTP/2's default window admits 64 KiB per round trip, so bulk reads get a larger one. They need a connection of their
 * own for it: on a slow link, pings and small responses would queue behind a full window.
 */
export const BULK_OPTIONS: Grpc.ClientOptions = { "grpc-node.flow_control_window": 4 << 20 };

/**
 * Whether {@link BULK_OPTIONS} speed a read up. Before 1.14, grpc-js widens only the stream's window and not the
 * connection's, which slows a read. It exports no version, so a class that 1.14.0 added stands for that.
 */
export function hasBulkWindow(grpc: object): boolean {
  return "ServerMetricRecorder" in grpc;
}

/** The TLS server name for a member that is known by its IP address. RFC 6761 reserves the domain. */
const NO_SERVER_NAME = "etcd.invalid";

/** The arguments for the gRPC client of one member. */
export interface Channel {
  readonly credentials: Grpc.ChannelCredentials;
  readonly options: Grpc.ClientOptions;
}

/** @param address a host and a port. @throws Error if the credentials are invalid. */
export function channelTo(grpc: typeof Grpc, address: string, { credentials }: EtcdSettings): Channel {
  if (credentials === undefined) return { credentials: grpc.credentials.createInsecure(), options: OPTIONS };
  const { rootCertificate, privateKey, certChain } = credentials;
  const [root, key, chain] = [rootCertificate, privateKey, certChain].map((pem) => pem && Buffer.from(pem));
  const host = address.replace(/^\[|\]?:\d+$/g, "");
  if (isIP(host) === 0) return { credentials: grpc.credentials.createSsl(root, key, chain), options: OPTIONS };
  // Node.js refuses an IP address as the server name, and grpc-js always sends one. So it gets a placeholder, and the
  // certificate is checked against the address.
  // A proxy that selects its certificate by name presents its default one for the placeholder.
  return {
    credentials: grpc.credentials.createSsl(root, key, chain, {
      checkServerIdentity: (_, certificate) => checkServerIdentity(host, certificate),
    }),
    options: { ...OPTIONS, "grpc.ssl_target_name_override": NO_SERVER_NAME },
  };
}
