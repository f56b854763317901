/** The pipes of a runner. A frame is its length in 32 bits, little-endian, and its bytes. */

export const FRAMES_FD = 3;
/** The watchdog writes its `RunnerEnd` here as JSON, because the runner may be in the middle of a frame. */
export const VERDICT_FD = 4;

const HEAD_BYTES = 4;

export function withLength(frame: Uint8Array): Buffer {
  const bytes = Buffer.allocUnsafe(HEAD_BYTES + frame.length);
  bytes.writeUInt32LE(frame.length);
  bytes.set(frame, HEAD_BYTES);
  return bytes;
}

/** Returns a function that takes the chunks of a pipe. It keeps them until their frame is complete. */
export function splitFrames(onFrame: (frame: Uint8Array) => void): (chunk: Buffer) => void {
  let chunks: Buffer[] = [];
  let [size, needed] = [0, HEAD_BYTES];
  return (chunk) => {
    chunks.push(chunk);
    size += chunk.length;
    if (size < needed) return;
    let rest = chunks.length === 1 ? chunk : Buffer.concat(chunks, size);
    for (;;) {
      needed = rest.length < HEAD_BYTES ? HEAD_BYTES : HEAD_BYTES + rest.readUInt32LE(0);
      if (rest.length < needed) break;
      onFrame(new Uint8Array(rest.buffer, rest.byteOffset + HEAD_BYTES, needed - HEAD_BYTES));
      rest = rest.subarray(needed);
    }
    [chunks, size] = [rest.length === 0 ? [] : [rest], rest.length];
  };
}
