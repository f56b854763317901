import type { RequestId } from "@quorate/base";
import type { ReplicaObserver, SnapshotHead } from "@quorate/log";
import type { Composite, Settlement } from "@quorate/machine";
import type { DurableState, Engine, Entry, Member, Output } from "@quorate/paxos";
import type { Observer } from "./facts/observer.ts";
import { freesEntries, keptEntry, keptOutput } from "./kept-entries.ts";
import { probePromise } from "./probe-promise.ts";

/** Passes the events of one process's replica on to the observers of the run. */
export class ObservedReplica implements ReplicaObserver {
  readonly keptEntryBytesMax: number = freesEntries() ? 0 : Infinity;
  readonly #node: number;
  readonly #group: number;
  readonly #observer: Observer;
  #leader = 0;
  /** The ballot in which the node leads and accepts requests; 0 if it does not. */
  openBallot = 0;
  /** The machines after the last entry or snapshot. */
  state: Composite | null = null;
  /** The step that began last. Its outcomes count only once its entry is applied: it may be torn, or part of a rebuild. */
  step: { readonly slot: number; readonly outcomes: [RequestId, Settlement, revisionBefore: number][] } = {
    slot: 0,
    outcomes: [],
  };
  #promised = 0;
  #chosenTo = 0;

  constructor(node: number, group: number, observer: Observer) {
    this.#node = node;
    this.#group = group;
    this.#observer = observer;
  }

  began(self: Member, life: number, durable: DurableState, composite: Composite): void {
    this.state = composite;
    this.#observer.replicaBegan(this.#node, self, life, durable, composite, this.#group);
  }

  output(output: Output, nowMs: number): void {
    this.#observer.output(this.#node, keptOutput(output), nowMs, this.#group);
    const { leader, openBallot, promised, chosenTo } = output;
    if (chosenTo > this.#chosenTo) {
      this.#chosenTo = chosenTo;
      this.#observer.chosenKnown(this.#node, chosenTo, this.#group);
    }
    if (leader === this.#leader && openBallot === this.openBallot && promised === this.#promised) return;
    this.#leader = leader;
    this.openBallot = openBallot;
    this.#promised = promised;
    this.#observer.roleChanged(this.#node, leader, openBallot, promised, this.#group);
  }

  readsAsked(token: number): void {
    this.#observer.readsAsked(this.#node, token, this.#group);
  }

  readsAnswered(bound: number, validUntilMs: number): void {
    this.#observer.readsAnswered(this.#node, bound, validUntilMs, this.#group);
  }

  applied(entry: Entry, tookEffect: boolean, composite: Composite): void {
    this.state = composite;
    if (this.step.slot === entry.slot)
      for (const outcome of this.step.outcomes.splice(0)) this.#observer.settled(this.#node, ...outcome, this.#group);
    this.#observer.applied(this.#node, keptEntry(entry), tookEffect, composite, this.#group);
  }

  checkpointing(head: SnapshotHead, composite: Composite): void {
    this.#observer.snapshotBegun(this.#node, head, composite, this.#group);
  }

  checkpointed(head: SnapshotHead): void {
    this.#observer.snapshotTaken(this.#node, head, this.#group);
  }

  installed(head: SnapshotHead, composite: Composite, engine: Pick<Engine, "copy">): void {
    this.state = composite;
    this.#observer.snapshotInstalled(this.#node, head, composite, this.#group);
    const promiseMessage = probePromise(engine, this.#node, head);
    if (promiseMessage !== null) this.#observer.promiseProbed(this.#node, head.slot, promiseMessage, this.#group);
  }
}
