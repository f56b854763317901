/** One step of a test script. */
export interface ScriptStep {
  /**
   * In a step of kind `command`, the session sends the command. In a step of kind `end`, the
   * session ends, and `command` is not used.
   */
  readonly kind: "command" | "end";
  readonly session: number;
  readonly command: Uint8Array;
  /** Log time that passes before the step, in milliseconds. */
  readonly delayMs: number;
}

/** Number of sessions that are alive at the same time. */
const LIVE_SESSIONS = 4;

/**
 * Returns random steps of a few sessions. Some sessions end and are replaced by new ones, and
 * sometimes log time jumps ahead.
 */
export function makeScript(
  random: () => number,
  steps: number,
  createCommand: () => Uint8Array,
): readonly ScriptStep[] {
  const sessions: number[] = [];
  for (let session = 1; session <= LIVE_SESSIONS; session++) sessions.push(session);
  let lastSession = LIVE_SESSIONS;
  const script: ScriptStep[] = [];
  for (let index = 0; index < steps; index++) {
    const sessionIndex = Math.floor(random() * LIVE_SESSIONS);
    const isSessionEnd = random() < 0.05;
    script.push({
      kind: isSessionEnd ? "end" : "command",
      session: sessions[sessionIndex]!,
      command: createCommand(),
      delayMs: randomDelayMs(random),
    });
    if (isSessionEnd) sessions[sessionIndex] = ++lastSession;
  }
  return script;
}

function randomDelayMs(random: () => number): number {
  const luck = random();
  if (luck < 0.4) return 0;
  if (luck < 0.9) return random() * 100;
  return random() * 60_000;
}

/**
 * Returns a generator of random numbers from 0 to less than 1. Equal `seed` and `run` give equal
 * numbers. The algorithm is SplitMix32: the finalizer of MurmurHash3 over a Weyl sequence (G. L.
 * Steele et al., "Fast Splittable Pseudorandom Number Generators", 2014).
 */
export function createSeededRandom(seed: number, run: number): () => number {
  let state = Math.imul(seed, 0x9e3779b1) ^ Math.imul(run + 1, 0x85ebca6b);
  return () => {
    state = (state + 0x9e3779b9) | 0;
    let mixed = state ^ (state >>> 16);
    mixed = Math.imul(mixed, 0x21f0aaad);
    mixed ^= mixed >>> 15;
    mixed = Math.imul(mixed, 0x735a2d97);
    return ((mixed ^ (mixed >>> 15)) >>> 0) / 0x100000000;
  };
}
