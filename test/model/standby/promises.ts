/** What the manual promises about timelines and acknowledged writes, given what the operator has consented to. */
import assert from "node:assert/strict";
import type { Timeline } from "@quorate/log";
import { otherThan, type Site, SITES } from "./commands.ts";

export class Promises {
  /** The acknowledged writes that the primary must have. */
  readonly kept = new Set<string>();
  /** The id of each timeline that a node has opened, by its number. */
  readonly #ids = new Map<number, number>();
  /** The sites whose acknowledgements count. */
  #trusted: readonly Site[] = SITES;
  /** The sites with a command that has accepted a loss, and that may still take effect. */
  readonly #pending = new Set<Site>();
  /** Whether a failover was forced past the arbiter. */
  #isBypassed = false;
  #isEmptied = false;

  get isArbiterEmptied(): boolean {
    return this.#isEmptied;
  }

  /** Returns whether another timeline has opened with this number. */
  opened({ number, id }: Timeline): boolean {
    const isTie = (this.#ids.get(number) ?? id) !== id;
    assert.ok(!isTie || this.#isBypassed || this.#isEmptied, `two failovers have opened timeline ${number}`);
    this.#ids.set(number, id);
    return isTie;
  }

  acknowledged(site: Site, key: string): void {
    if (this.#trusted.includes(site)) this.kept.add(key);
  }

  lossAccepted(site: Site): void {
    this.#pending.add(site);
    this.#distrust();
  }

  arbiterBypassed(): void {
    this.#isBypassed = true;
    this.#distrust();
  }

  /** This excuses no loss by itself. But the arbiter cannot order a later failover after those that it has forgotten. */
  arbiterEmptied(): void {
    this.#isEmptied = true;
  }

  /** The operator was told that `site` is the primary. */
  tookOver(site: Site): void {
    this.#pending.delete(site);
    const isContested = this.#isBypassed || this.#isEmptied || this.#pending.has(otherThan(site));
    if (this.#trusted.length === 0 && !isContested) this.#trusted = [site];
  }

  /** All nodes are in one timeline again. */
  reunited(): void {
    this.#trusted = SITES;
    this.#pending.clear();
    this.#ids.clear();
    this.#isBypassed = false;
    this.#isEmptied = false;
  }

  #distrust(): void {
    this.kept.clear();
    this.#trusted = [];
  }
}
