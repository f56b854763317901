import type { SourceMapPayload } from "node:module";
import type { Metafile } from "esbuild";

const BASE64 = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
const LINE_END = /\r\n|[\n\r\u2028\u2029]/gu;

/** What a build has kept of its sources after tree shaking. */
export class KeptCode {
  readonly #files: readonly string[];
  /** By the text of a source, because versions of esbuild spell the paths in a source map differently. */
  readonly #offsets = new Map<string, Set<number>>();

  constructor({ mappings, sourcesContent }: SourceMapPayload, { outputs }: Metafile) {
    const inputs = Object.values(outputs).flatMap((output) => Object.entries(output.inputs));
    this.#files = inputs.filter(([, { bytesInOutput }]) => bytesInOutput > 0).map(([path]) => `/${path}`);
    // A library's own source map may lack the texts of its sources.
    const texts = sourcesContent.map((text: string | null) => text ?? "");
    for (const text of texts) this.#offsets.set(text, new Set());
    const sources = texts.map((text) => ({
      offsets: this.#offsets.get(text)!,
      lineStarts: [0, ...Array.from(text.matchAll(LINE_END), (end) => end.index + end[0].length)],
    }));
    let [source, line, column] = [0, 0, 0];
    for (const segment of mappings.split(/[,;]/u)) {
      const steps = decodeVlq(segment);
      if (steps.length < 4) continue;
      source += steps[1]!;
      line += steps[2]!;
      column += steps[3]!;
      const { offsets, lineStarts } = sources[source]!;
      if (line < lineStarts.length) offsets.add(lineStarts[line]! + column);
    }
  }

  /** Returns the offsets of the names and expressions that are left of a source. */
  offsetsIn(text: string): ReadonlySet<number> {
    return this.#offsets.get(text) ?? new Set();
  }

  /** Returns whether anything is left of a file with this name, in any folder. */
  hasFile(name: string): boolean {
    return this.#files.some((path) => path.includes(`/${name}`));
  }
}

/** Each digit has 5 bits, and a sixth if another follows. The lowest bit of a number is its sign. */
function decodeVlq(segment: string): readonly number[] {
  const numbers: number[] = [];
  let [value, shift] = [0, 0];
  for (const character of segment) {
    const digit = BASE64.indexOf(character);
    value |= (digit & 31) << shift;
    shift += 5;
    if (digit >= 32) continue;
    numbers.push(value & 1 ? -(value >>> 1) : value >>> 1);
    [value, shift] = [0, 0];
  }
  return numbers;
}
