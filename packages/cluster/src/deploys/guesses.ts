import type { Runner } from "@quorate/app";
import { Knob } from "@quorate/base";

/** What a runner and this node keep for a room besides its state. */
const ROOM_WEIGHT = 300;
const WEIGHT_MAX = new Knob("app.guessWeightMax", Infinity);

/** What this node knows of the state that a runner has of a room (deploy rule 17). */
export interface Guess {
  readonly key: string;
  /** Names the room in the runner. It changes with each drop, because the runner empties a slot only after its batch. */
  slot: number;
  /** The runner that has a state in the slot; null if none has one that may be right. */
  runner: Runner | null;
  /** See `baseOf`. It is up to date while `open` is 0. */
  base: number;
  /** The run records that a runner or the log works on. */
  open: number;
  /** How many of `open` a runner has not answered yet. */
  running: number;
  /** How many of `open` are commands that went to the log without a run. */
  unrun: number;
  /** Whether one of `open` will leave an intent on the room. */
  isReserving: boolean;
  /** The sessions whose claim on the room one of `open` will use up; null if there are none. */
  spentClaims: Set<number> | null;
  /** The jobs that use the room, also those that wait. */
  users: number;
  weight: number;
  isRecent: boolean;
  readonly ofGroup: Map<string, Guess>;
}

/** Decides which states the runners of a node keep. */
export class Guesses {
  readonly #weightMax: number;
  /** In the order of the CLOCK algorithm. */
  readonly #all = new Set<Guess>();
  #weight = 0;
  #lastSlot = 0;

  constructor(weightMax: number) {
    this.#weightMax = Math.min(weightMax, WEIGHT_MAX.value);
  }

  /** Returns the entry of a room, which stays until `release`. */
  use(ofGroup: Map<string, Guess>, key: string): Guess {
    let guess = ofGroup.get(key);
    if (guess === undefined) {
      guess = {
        key,
        slot: ++this.#lastSlot,
        runner: null,
        base: 0,
        open: 0,
        running: 0,
        unrun: 0,
        isReserving: false,
        spentClaims: null,
        users: 0,
        weight: 0,
        isRecent: false,
        ofGroup,
      };
      ofGroup.set(key, guess);
      this.#all.add(guess);
      this.#weight += ROOM_WEIGHT;
    } else guess.isRecent = true;
    guess.users++;
    return guess;
  }

  release(guess: Guess): void {
    if (--guess.users === 0 && (guess.runner === null || guess.base === 0)) this.#remove(guess);
    if (this.#weight > this.#weightMax) this.#evict();
  }

  /** Notes what a runner has answered about the slot. */
  update(guess: Guess, base: number, weight: number): void {
    this.#weight += weight - guess.weight;
    guess.base = base;
    guess.weight = weight;
  }

  drop(guess: Guess): void {
    guess.runner?.forget(guess.slot);
    guess.slot = ++this.#lastSlot;
    guess.runner = null;
    if (guess.users === 0) this.#remove(guess);
  }

  #evict(): void {
    let visitsLeft = 2 * this.#all.size;
    for (const guess of this.#all) {
      if (visitsLeft-- === 0 || this.#weight <= (7 / 8) * this.#weightMax) return;
      if (guess.users === 0 && !guess.isRecent) this.drop(guess);
      else if (this.#all.delete(guess)) this.#all.add(guess);
      guess.isRecent = false;
    }
  }

  #remove(guess: Guess): void {
    if (!this.#all.delete(guess)) return;
    guess.ofGroup.delete(guess.key);
    this.#weight -= ROOM_WEIGHT + guess.weight;
  }
}
