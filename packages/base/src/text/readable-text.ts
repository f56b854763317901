const utf8Decoder = new TextDecoder("utf-8", { fatal: true });

/** Returns bytes as text, or null if they are not UTF-8, or have control characters other than tabs and line ends. */
export function readableText(bytes: Uint8Array): string | null {
  try {
    const text = utf8Decoder.decode(bytes);
    return /[^\P{Cc}\t\r\n]/u.test(text) ? null : text;
  } catch {
    return null;
  }
}
