import { xxh32 } from "@quorate/base";

const encoder = new TextEncoder();

/** Rendezvous hashing. Callers and workers must agree on the result, also during a rolling upgrade. */
export function chooseWorker(urls: readonly string[], key: string): string | undefined {
  let best: string | undefined;
  let bestScore = -1;
  for (const url of urls) {
    const score = xxh32(encoder.encode(`${url} ${key}`)) >>> 0;
    if (score > bestScore) [best, bestScore] = [url, score];
  }
  return best;
}
