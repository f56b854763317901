export { BadFrame, FRAME_LIMITS } from "./check.ts";
export {
  type CallOrReply,
  type ClientHello,
  copyFrame,
  decodeClientFrames,
  decodeClientHello,
  decodeServerFrames,
  decodeServerHello,
  encodeClientFrames,
  encodeClientHello,
  encodeServerFrames,
  encodeServerHello,
} from "./client-frame.ts";
export {
  decodePeerFrame,
  decodePeerHello,
  type EncodedItem,
  encodePeerHello,
  encodePeerMessage,
  encodeSender,
  joinItems,
  type PeerHello,
  type ReceivedMessage,
} from "./peer-frame.ts";
export { SUB_PROTOCOL, WIRE_VERSION } from "./tags.ts";
