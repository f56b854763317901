/**
 * Returns large buffers to the allocator at once, instead of leaving them to the garbage collector.
 *
 * V8 marks its whole heap whenever the memory of `ArrayBuffer`s has grown by some tens of megabytes, even if all of them
 * are dead. A freed buffer does not count, and the allocator reuses its memory without page faults.
 *
 * Freeing detaches the buffer, so a stale view never shows the data of others: it is empty, and copying it throws.
 * docs/internals/buffers.md lists the owner of each buffer.
 */
import { Knob } from "./knobs.ts";

/** For shorter arrays, freeing or avoiding a copy costs more than it saves. */
export const LARGE_BYTES_MIN: Knob = /* @__PURE__ */ new Knob("buffers.largeBytesMin", 8_192);

/**
 * Frees the buffer of `bytes` if they are large and fill it. A part of a buffer is left to the garbage collector.
 *
 * Only the owner may call this, and only after all I/O on the bytes has ended: the system would not notice the loss.
 */
export function freeBytes(bytes: Uint8Array): void {
  if (bytes.length < LARGE_BYTES_MIN.value) return;
  const { buffer } = bytes;
  if (buffer.byteLength === bytes.length && buffer instanceof ArrayBuffer) buffer.transfer(0);
}
