// Answers etcd's clients with constants, which shows the least that a gRPC call costs with `node:http2`.
// It has no peers, no state and no limits, and does not decode requests.
//
//   node bare-grpc.mjs PORT VALUE_BYTES
import { createServer } from "node:http2";
import protobuf from "protobufjs";

const [port, valueBytes] = process.argv.slice(2);
const HEADERS = { ":status": 200, "content-type": "application/grpc" };
const WITH_TRAILERS = { waitForTrailers: true, sendDate: false };
const TRAILERS = { "grpc-status": "0" };
const LENGTH_DELIMITED = 2;

/** @param {number} number @param {Uint8Array} content */
function encodeField(number, content) {
  const tag = (number << 3) | LENGTH_DELIMITED;
  return protobuf.Writer.create().uint32(tag).bytes(content).finish();
}

/** @param {Uint8Array[]} fields */
function encodeFrame(...fields) {
  const prefixBytes = 5;
  const frame = Buffer.concat([Buffer.alloc(prefixBytes), ...fields]);
  frame.writeUInt32BE(frame.length - prefixBytes, 1);
  return frame;
}

const header = encodeField(1, Buffer.alloc(0));
const keyValue = encodeField(5, Buffer.alloc(Number(valueBytes)));
const rangeResponse = encodeFrame(header, encodeField(2, keyValue));
const otherResponse = encodeFrame(header);

const server = createServer();
server.on("stream", (/** @type {import("node:http2").ServerHttp2Stream} */ stream, headers) => {
  stream.on("wantTrailers", () => stream.sendTrailers(TRAILERS));
  stream.on("end", () => {
    stream.respond(HEADERS, WITH_TRAILERS);
    stream.end(headers[":path"] === "/etcdserverpb.KV/Range" ? rangeResponse : otherResponse);
  });
  stream.resume();
});
server.listen(Number(port), "127.0.0.1", () => console.log("ready"));
