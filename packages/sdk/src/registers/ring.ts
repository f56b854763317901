/** Consistent hashing. The hash and the number of tokens decide where stored keys are, so they must never change. */
import { digestText } from "../hash-text.ts";

export interface Ring {
  /** The number of stores that own each key. */
  readonly n: number;
  readonly names: readonly string[];
}

export type MarkerIds = readonly (readonly [name: string, id: string])[];

export interface Layout {
  /** 0 until the first change. Each store then has every key, and the markers hold no layout. */
  readonly epoch: number;
  /** Drawn by the first change. It reveals a store of other registers with the same name. */
  readonly origin: string;
  /** The marker id with which each added store joined. It reveals an earlier cluster of the same name. */
  readonly admitted: MarkerIds;
  /** N at epoch 0, and the stores that took part in the first change. They reveal other registers that are at epoch 0. */
  readonly founders: { readonly n: number; readonly ids: MarkerIds };
  readonly ring: Ring;
  /** The new ring, during a change. */
  readonly next?: Ring;
}

interface Token {
  readonly position: number;
  readonly name: string;
}

/** Each digest gives eight tokens. With 512 tokens, the share of a store has a standard deviation of at most 4.4 %. */
const DIGESTS_PER_STORE = 64;
const tokensByRing = new WeakMap<Ring, readonly Token[]>();

export function firstLayout(names: readonly string[], n: number = names.length): Layout {
  return { epoch: 0, origin: "", admitted: [], founders: { n, ids: [] }, ring: { n, names } };
}

export function ringsOf({ ring, next }: Layout): Ring[] {
  return next === undefined ? [ring] : [ring, next];
}

export function membersOf(layout: Layout): string[] {
  return [...new Set(ringsOf(layout).flatMap(({ names }) => names))];
}

/** Returns the first N different stores clockwise from the hash of the key. */
export function ownersOf(ring: Ring, key: string): readonly string[] {
  if (ring.n >= ring.names.length) return ring.names;
  const tokens = tokensOf(ring);
  const position = digestOf(key).getUint32(0);
  let [low, high] = [0, tokens.length];
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (tokens[middle]!.position < position) low = middle + 1;
    else high = middle;
  }
  const owners = new Set<string>();
  for (let index = low; owners.size < ring.n; index++) owners.add(tokens[index % tokens.length]!.name);
  return [...owners];
}

function tokensOf(ring: Ring): readonly Token[] {
  const known = tokensByRing.get(ring);
  if (known !== undefined) return known;
  const tokens: Token[] = [];
  for (const name of ring.names)
    for (let number = 0; number < DIGESTS_PER_STORE; number++) {
      const digest = digestOf(`${name}/${number}`);
      for (let at = 0; at < digest.byteLength; at += 4) tokens.push({ position: digest.getUint32(at), name });
    }
  tokens.sort((one, other) => one.position - other.position || (one.name < other.name ? -1 : 1));
  tokensByRing.set(ring, tokens);
  return tokens;
}

function digestOf(text: string): DataView {
  const { buffer, byteOffset, byteLength } = digestText(text);
  return new DataView(buffer, byteOffset, byteLength);
}
