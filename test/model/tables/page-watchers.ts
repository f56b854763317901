/** The watches of pages. Each shows the versions of its page in order, and soon the last one. */
import assert from "node:assert/strict";
import type { Caller, Run } from "../harness/run.ts";
import { eventually } from "../races/eventually.ts";
import { type KnownTenant, show, type Wanted } from "./known-tenant.ts";

export interface Watcher {
  readonly caller: Caller;
  readonly wanted: Wanted;
  readonly after: string | undefined;
  readonly stop: AbortController;
  /** It leaves its loop after the next page. */
  isLeaving: boolean;
  hasEnded: boolean;
  shown?: { records: object[]; next: string };
}

/** More would only cost time. */
const WATCHERS_MAX = 4;

export class PageWatchers {
  readonly #run: Run;
  readonly #tenant: KnownTenant;
  #all: Watcher[] = [];

  constructor(run: Run, tenant: KnownTenant) {
    this.#run = run;
    this.#tenant = tenant;
  }

  /** Those whose process lives, the newest first. */
  get running(): readonly Watcher[] {
    return this.#all.filter(({ caller }) => caller.client.process.isAlive);
  }

  /** @param readerMs - after each page, the reader is busy for this long. */
  start(caller: Caller, wanted: Wanted, after: string | undefined, readerMs: number): void {
    const isEqual = (other: Watcher) => other.caller === caller && show(other.wanted) === show(wanted);
    if (this.running.some(isEqual)) this.#run.hit("watcher joins an equal one");
    const watcher: Watcher = { caller, wanted, after, stop: new AbortController(), isLeaving: false, hasEnded: false };
    this.#all = [watcher, ...this.running];
    for (const surplus of this.#all.splice(WATCHERS_MAX)) surplus.stop.abort();
    this.#run.spawn(this.#follow(watcher, readerMs).then(() => (watcher.hasEnded = true)));
  }

  async stop(place: number, isGentle: boolean): Promise<void> {
    const watcher = this.running[place];
    if (watcher === undefined) return;
    this.#all = this.#all.filter((each) => each !== watcher);
    watcher.isLeaving = true;
    if (isGentle) return;
    watcher.stop.abort();
    const isOver = () => watcher.hasEnded || !watcher.caller.client.process.isAlive;
    await eventually(this.#run, () => assert.ok(isOver(), "a watch outlives its signal"));
  }

  /** A later write would wake a watcher that has missed this one, so each command ends with this. */
  untilCurrent(): Promise<void> {
    const { versions } = this.#tenant;
    return eventually(this.#run, () => {
      for (const { wanted, shown } of this.running)
        if (shown === undefined || !this.#tenant.fits(versions.length - 1, wanted, shown))
          assert.fail(
            `a watch of ${show(wanted)} still shows ${show(shown)}, and the tenant has ${show(versions.at(-1))}`,
          );
    });
  }

  async #follow(watcher: Watcher, readerMs: number): Promise<void> {
    const { caller, wanted, after, stop } = watcher;
    let oldest = this.#tenant.acknowledged;
    const pages = this.#tenant.queryOf(caller.client, wanted).watch({ ...wanted.paging, after, signal: stop.signal });
    for await (const page of pages) {
      const isSame = page.next === watcher.shown?.next && show(page.records) === show(watcher.shown.records);
      assert.ok(!isSame, `a watch repeats ${show(page)}`);
      oldest = this.#tenant.judgeSnapshot(oldest, wanted, page);
      watcher.shown = structuredClone(page);
      for (const record of page.records.splice(0)) record.color = "spoilt";
      if (watcher.isLeaving) return;
      if (readerMs > 0) await caller.sleep(readerMs);
    }
    assert.ok(stop.signal.aborted, "a watch has ended by itself");
  }
}
