import { ConnectionError, DEFAULT_FRAME_BYTES, FLOW_CONTROL_ERROR, MAX_WINDOW, PROTOCOL_ERROR } from "./frames.ts";
import { MAX_HEADER_LIST_BYTES } from "./headers.ts";

/* The payload of SETTINGS frames (RFC 9113, section 6.5). */

const HEADER_TABLE_SIZE = 1;
const ENABLE_PUSH = 2;
const MAX_CONCURRENT_STREAMS = 3;
const INITIAL_WINDOW_SIZE = 4;
const MAX_FRAME_SIZE = 5;
const MAX_HEADER_LIST_SIZE = 6;

/** The settings of a client that concern this server. Those that the frame leaves unchanged are missing. */
export interface Settings {
  hasTableSize?: true;
  initialWindow?: number;
  maxFrameBytes?: number;
}

/** What the server announces. */
export function encodeSettings(maxStreams: number): Buffer {
  const payload = Buffer.alloc(12);
  payload.writeUInt16BE(MAX_CONCURRENT_STREAMS, 0);
  payload.writeUInt32BE(Math.min(maxStreams, MAX_WINDOW), 2);
  payload.writeUInt16BE(MAX_HEADER_LIST_SIZE, 6);
  payload.writeUInt32BE(MAX_HEADER_LIST_BYTES, 8);
  return payload;
}

/** @throws ConnectionError when a value is out of range. */
export function decodeSettings(payload: Buffer): Settings {
  const settings: Settings = {};
  for (let at = 0; at < payload.length; at += 6) {
    const value = payload.readUInt32BE(at + 2);
    switch (payload.readUInt16BE(at)) {
      case HEADER_TABLE_SIZE:
        settings.hasTableSize = true;
        break;
      case ENABLE_PUSH:
        if (value > 1) throw new ConnectionError(PROTOCOL_ERROR);
        break;
      case INITIAL_WINDOW_SIZE:
        if (value > MAX_WINDOW) throw new ConnectionError(FLOW_CONTROL_ERROR);
        settings.initialWindow = value;
        break;
      case MAX_FRAME_SIZE:
        if (value < DEFAULT_FRAME_BYTES || value >= 1 << 24) throw new ConnectionError(PROTOCOL_ERROR);
        settings.maxFrameBytes = value;
        break;
      default:
    }
  }
  return settings;
}
