/** Finds the timers that no run has lasted long enough for, such as an hourly clean-up. Their code is untested. */
import { showTimeSpan } from "../../world/facts/show-time-span.ts";
import { findCallSite } from "../platform/call-site.ts";

/** A shorter timer comes due in any run, and a stack for each would be slow. */
const LONG_MS = 1_000;
const SHOWN_MAX = 5;

interface Site {
  /** The number of its timers that have neither fired nor been cleared. */
  pending: number;
  hasFired: boolean;
  shortestMs: number;
}

export class TimerTally {
  /** By the user's line, or else by library. */
  readonly #sites = new Map<string, Site>();

  /** Notes a timer of the caller. Returns the function that notes its end, or undefined if it does not count. */
  noteStart(ms: number): ((how: "fired" | "cleared") => void) | undefined {
    if (ms < LONG_MS) return undefined;
    const { line, libraries } = findCallSite();
    // Node's own timers have neither.
    const name = line || libraries[0];
    if (name === undefined) return undefined;
    const site = this.#add(name, { pending: 1, hasFired: false, shortestMs: ms });
    let hasEnded = false;
    return (how) => {
      if (hasEnded) return;
      hasEnded = true;
      site.pending -= 1;
      site.hasFired ||= how === "fired";
    };
  }

  add(other: TimerTally): void {
    for (const [name, site] of other.#sites) this.#add(name, site);
  }

  listNeverDue(): string[] {
    const names = [...this.#sites]
      .filter(([, { pending, hasFired }]) => pending > 0 && !hasFired)
      .map(([name, { shortestMs }]) => `${name} (${showTimeSpan(shortestMs)})`);
    return names.length <= SHOWN_MAX ? names : [...names.slice(0, SHOWN_MAX), `and ${names.length - SHOWN_MAX} more`];
  }

  #add(name: string, more: Site): Site {
    const site = this.#sites.getOrInsert(name, { pending: 0, hasFired: false, shortestMs: Infinity });
    site.pending += more.pending;
    site.hasFired ||= more.hasFired;
    site.shortestMs = Math.min(site.shortestMs, more.shortestMs);
    return site;
  }
}
