/** What clients have seen of rooms. Each sighting must be a state that its room had, and fresh enough. */
import assert from "node:assert/strict";
import { isDeepStrictEqual } from "node:util";
import { type Entry, PADDING } from "./code.ts";
import type { Past, Step } from "./past.ts";

/** Whether a room looks so after `step`, which is undefined before its first one. */
export type Look = (step: Step | undefined) => boolean;

export const journalAfter = (step: Step | undefined): readonly Entry[] => step?.journal ?? [];
export const isStored: Look = (step) => journalAfter(step).length > 0;
export const isLarge: Look = (step) => isStored(step) && step!.action.isLarge === true;

/** @param state - undefined if the room is not stored. */
export function hasState(state): Look {
  const { journal = [], padding = "" } = state ?? {};
  return (step) => isDeepStrictEqual(journal, journalAfter(step)) && padding === (isLarge(step) ? PADDING : "");
}

export interface Read {
  /** From `begin`. */
  readonly began: number;
  /** The client, or the watch. */
  readonly reader: object;
  /** A read level, or `write` for a call that has changed the room. The default is `linearizable`. */
  readonly level?: string;
  readonly what: string;
}

interface Sighting extends Read {
  readonly room: string;
  readonly ended: number;
  readonly look: Look;
}

export class Sightings {
  readonly #all: Sighting[] = [];
  #moments = 0;

  begin(): number {
    return ++this.#moments;
  }

  add(room: string, read: Read, look: Look): void {
    this.#all.push({ ...read, room, look, ended: ++this.#moments });
  }

  /** Gives each sighting the earliest place in the past of its room that the earlier sightings allow. */
  judge(past: Past): void {
    const placed: (Sighting & { readonly place: number })[] = [];
    for (const sighting of this.#all) {
      const { room, level, look, what } = sighting;
      const earlier = placed.filter((other) => other.room === room && mustFollow(sighting, other));
      const first = Math.max(0, ...earlier.map(({ place }) => place)) + (level === "write" ? 1 : 0);
      const steps = [undefined, ...past.stepsOf(room)];
      const place = steps.findIndex((step, index) => index >= first && look(step));
      if (place < 0) {
        const tags = steps.map((step) => step?.entry.tag ?? "start");
        const fits = tags.filter((_, index) => look(steps[index]));
        assert.fail(
          `${what} (${level}) of ${room} fits after [${fits.join()}], not from ${tags[first]} on, in ${tags.join()}`,
        );
      }
      placed.push({ ...sighting, place });
    }
  }
}

const isFresh = ({ level }: Read): boolean => level !== "stale" && level !== "session";

function mustFollow(later: Sighting, earlier: Sighting): boolean {
  if (earlier.ended > later.began || later.level === "stale" || earlier.level === "stale") return false;
  return later.reader === earlier.reader || (isFresh(later) && isFresh(earlier));
}
