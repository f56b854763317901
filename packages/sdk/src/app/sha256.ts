/** SHA-256 (FIPS 180-4). `crypto.subtle` is asynchronous, which would reorder calls, and pages without TLS lack it. */

const BLOCK_BYTES = 64;
const ROUNDS = 64;

type Words = [number, number, number, number, number, number, number, number];

/** Returns the digest as 64 hexadecimal digits. */
export function sha256(bytes: Uint8Array): string {
  const padded = new Uint8Array(Math.ceil((bytes.length + 9) / BLOCK_BYTES) * BLOCK_BYTES);
  const view = new DataView(padded.buffer);
  padded.set(bytes);
  padded[bytes.length] = 0x80;
  view.setBigUint64(padded.length - 8, BigInt(bytes.length) * 8n);
  constants ??= { initial: rootFractions(8, 2n), rounds: rootFractions(ROUNDS, 3n) };
  let state = constants.initial as Words;
  for (let offset = 0; offset < padded.length; offset += BLOCK_BYTES)
    state = compress(state, scheduleOf(view, offset), constants.rounds);
  return state.map((word) => (word >>> 0).toString(16).padStart(8, "0")).join("");
}

let constants: { readonly initial: readonly number[]; readonly rounds: readonly number[] } | undefined;

function scheduleOf(view: DataView, offset: number): Int32Array {
  const words = new Int32Array(ROUNDS);
  for (let index = 0; index < 16; index++) words[index] = view.getInt32(offset + 4 * index);
  for (let index = 16; index < ROUNDS; index++) {
    const [far, near] = [words[index - 15]!, words[index - 2]!];
    const sigma0 = rotate(far, 7) ^ rotate(far, 18) ^ (far >>> 3);
    const sigma1 = rotate(near, 17) ^ rotate(near, 19) ^ (near >>> 10);
    words[index] = words[index - 16]! + sigma0 + words[index - 7]! + sigma1;
  }
  return words;
}

function compress(state: Words, schedule: Int32Array, rounds: readonly number[]): Words {
  let [a, b, c, d, e, f, g, h] = state;
  for (let index = 0; index < ROUNDS; index++) {
    const choice = (e & f) ^ (~e & g);
    const majority = (a & b) ^ (a & c) ^ (b & c);
    const first = h + (rotate(e, 6) ^ rotate(e, 11) ^ rotate(e, 25)) + choice + rounds[index]! + schedule[index]!;
    const second = (rotate(a, 2) ^ rotate(a, 13) ^ rotate(a, 22)) + majority;
    [a, b, c, d, e, f, g, h] = [(first + second) | 0, a, b, c, (d + first) | 0, e, f, g];
  }
  return [a, b, c, d, e, f, g, h].map((word, index) => (word + state[index]!) | 0) as Words;
}

function rotate(word: number, bits: number): number {
  return (word >>> bits) | (word << (32 - bits));
}

/** Returns the first 32 fractional bits of the roots of the first primes. `Math.cbrt` may differ between engines. */
function rootFractions(count: number, degree: bigint): number[] {
  const primes: bigint[] = [];
  for (let number = 2n; primes.length < count; number++)
    if (primes.every((prime) => number % prime !== 0n)) primes.push(number);
  return primes.map((prime) => {
    let root = 0n;
    for (let bit = 1n << 35n; bit > 0n; bit >>= 1n) if ((root | bit) ** degree <= prime << (32n * degree)) root |= bit;
    return Number(BigInt.asIntN(32, root));
  });
}
