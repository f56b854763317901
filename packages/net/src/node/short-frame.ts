/** Up to this size, the frame comes from the pool of `Buffer`, so it needs no memory of its own. */
export const SHORT_MESSAGE_BYTES_MAX = 4_000;

const FINAL_BINARY = 0x82;
const MASKED = 0x80;
/** This length says that the real one follows in two bytes. */
const LENGTH_FOLLOWS = 126;
const MASK_BYTES = 4;

/**
 * Returns a short binary message as one WebSocket frame (RFC 6455, section 5.2).
 *
 * It exists for speed: `ws` corks the connection and writes the head and the payload as two buffers.
 *
 * @param hasZeroMask - a client must name a mask. One of zeros leaves the payload as it is.
 */
export function frameShortMessage(message: Uint8Array, hasZeroMask: boolean): Uint8Array {
  const { length } = message;
  const maskAt = length < LENGTH_FOLLOWS ? 2 : 4;
  const payloadAt = hasZeroMask ? maskAt + MASK_BYTES : maskAt;
  const frame = Buffer.allocUnsafe(payloadAt + length);
  frame[0] = FINAL_BINARY;
  frame[1] = (hasZeroMask ? MASKED : 0) | Math.min(length, LENGTH_FOLLOWS);
  if (length >= LENGTH_FOLLOWS) {
    frame[2] = length >>> 8;
    frame[3] = length;
  }
  for (let at = maskAt; at < payloadAt; at++) frame[at] = 0;
  frame.set(message, payloadAt);
  return frame;
}
