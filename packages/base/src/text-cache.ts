const utf8Encoder = new TextEncoder();
const utf8Decoder = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

/**
 * Caches the UTF-8 of texts that occur again and again, such as names. For short texts, a call of
 * the platform's encoder or decoder takes longer than all other work on the text. The cache keeps
 * the first texts that it sees, up to `countMax`, each of at most `bytesMax` bytes. It encodes and
 * decodes all others each time.
 */
export class TextCache {
  readonly #countMax: number;
  readonly #bytesMax: number;
  readonly #texts: string[] = [];
  readonly #bytes: Uint8Array[] = [];

  constructor(countMax: number, bytesMax: number) {
    this.#countMax = countMax;
    this.#bytesMax = bytesMax;
  }

  /** Returns the UTF-8 of `text`. Do not change these bytes: the cache keeps them. */
  bytesOf(text: string): Uint8Array {
    const index = this.#texts.indexOf(text);
    if (index >= 0) return this.#bytes[index]!;
    const bytes = utf8Encoder.encode(text);
    // Do not cache a string with half a surrogate pair. The encoder replaces that half, so the
    // bytes would decode to another text.
    if (utf8Decoder.decode(bytes) === text) this.#remember(text, bytes);
    return bytes;
  }

  /**
   * Returns the text whose UTF-8 is `bytes[from … end)`.
   *
   * @throws TypeError if the bytes are not valid UTF-8.
   */
  textOf(bytes: Uint8Array, from: number, end: number): string {
    for (let index = 0; index < this.#bytes.length; index++) {
      if (isEqualToRange(this.#bytes[index]!, bytes, from, end)) return this.#texts[index]!;
    }
    const copy = bytes.slice(from, end);
    const text = utf8Decoder.decode(copy);
    this.#remember(text, copy);
    return text;
  }

  #remember(text: string, bytes: Uint8Array): void {
    if (this.#texts.length >= this.#countMax || bytes.length > this.#bytesMax) return;
    this.#texts.push(text);
    this.#bytes.push(bytes);
  }
}

function isEqualToRange(known: Uint8Array, bytes: Uint8Array, from: number, end: number): boolean {
  if (known.length !== end - from) return false;
  for (let index = 0; index < known.length; index++) if (known[index] !== bytes[from + index]) return false;
  return true;
}
