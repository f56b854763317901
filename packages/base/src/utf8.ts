/** Checks and reads UTF-8 strictly: invalid bytes throw a TypeError, and a byte order mark stays part of its text. */

interface NodeProcess {
  readonly versions?: { readonly node?: string };
  getBuiltinModule?(name: "node:buffer"): { readonly isUtf8?: (bytes: Uint8Array) => boolean } | undefined;
}

/** Up to this length, a loop is faster than `TextDecoder`. */
const LOOP_BYTES_MAX = 64;

const decoder = /* @__PURE__ */ new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });
/** Unlike the decoder, it makes no string. Browsers lack it. */
const isUtf8 = /* @__PURE__ */ findIsUtf8();
/** One list of code units for each length. Joining pieces would make a rope, which its first reader must copy. */
const unitsByLength: number[][] = [];

function findIsUtf8(): ((bytes: Uint8Array) => boolean) | undefined {
  const { process } = globalThis as { readonly process?: NodeProcess };
  // The edge runtime of Next.js has a `process` whose functions throw.
  return process?.versions?.node === undefined ? undefined : process.getBuiltinModule?.("node:buffer")?.isUtf8;
}

export function requireUtf8(bytes: Uint8Array): void {
  if (isUtf8?.(bytes) !== true) decoder.decode(bytes);
}

/** Returns the text in `bytes[from … end)`. */
export function decodeUtf8(bytes: Uint8Array, from: number, end: number): string {
  const length = end - from;
  if (length <= LOOP_BYTES_MAX) {
    const units = (unitsByLength[length] ??= Array.from({ length }, () => 0));
    let bits = 0;
    for (let index = 0; index < length; index++) bits |= units[index] = bytes[from + index]!;
    if (bits < 0x80) return Reflect.apply(String.fromCharCode, null, units) as string;
  }
  return decoder.decode(bytes.subarray(from, end));
}

/** Whether a text has a UTF-8 form: it must not contain half a surrogate pair. */
export const isWellFormed: (text: string) => boolean =
  "isWellFormed" in String.prototype
    ? (text) => (text as unknown as { isWellFormed(): boolean }).isWellFormed()
    : (text) => !/[\uD800-\uDFFF]/u.test(text);
