import { type Entry, NO_BYTES, type Output } from "@quorate/paxos";
import type { Observer } from "../../sim/src/world/facts/observer.ts";
import { commandsOf } from "../../sim/src/world/state/value.ts";
import { batchOf, commandOf } from "./batches.ts";
import { GROUP } from "./judge.ts";
import type { LabNode } from "./lab-node.ts";

/** The id of the client, for observers. Nodes have lower ones. */
const CLIENT = 1024;

/**
 * The only client of a lab. It reports its requests and their answers, so that the checkers know
 * which values were requested (C4) and what each read must show (H2).
 */
export class LabClient {
  private readonly observer: Observer;
  private calls = 0;
  /** The call number of each read that is not answered yet, by node, life and token. */
  private readonly reads = new Map<string, number>();
  /** The revision after each slot that a node has applied. */
  private readonly revisions: number[] = [0];

  constructor(observer: Observer) {
    this.observer = observer;
  }

  /** Returns a batch with a new request, which consists of `text`. */
  request(text: string): Uint8Array {
    const call = ++this.calls;
    const { request, machine, command } = commandOf(text, call);
    this.observer.callInvoked(CLIENT, call, "call", machine, null, command, GROUP);
    this.observer.requestSent(CLIENT, request.session, request.number, machine, command, GROUP);
    return batchOf(text, call);
  }

  /** Called when a node has applied an entry. The client may learn the outcome from any node. */
  applied({ slot, kind, bytes }: Entry, revision: number): void {
    if (this.revisions[slot] !== undefined) return;
    this.revisions[slot] = revision;
    if (kind === "batch" && revision > this.revisions[slot - 1]!)
      this.answer(commandsOf(bytes)[0]!.request.number, revision);
  }

  /** Called before a node gets a read. */
  reading({ id, life }: LabNode, token: number, lease: boolean): void {
    const call = ++this.calls;
    this.reads.set(`${id} ${life} ${token}`, call);
    this.observer.callInvoked(CLIENT, call, "read", "", lease ? "lease" : "linearizable", NO_BYTES, GROUP);
    this.observer.readsAsked(id, token, GROUP);
  }

  /** Answers a read from the state at its read index, unless it was refused or its lease is over. */
  answerRead({ id, life, tickedMs }: LabNode, { token, bound, validUntilMs }: Output["reads"][number]): void {
    const key = `${id} ${life} ${token}`;
    const call = this.reads.get(key);
    if (call === undefined) throw new Error(`node ${id} answers read ${token}, which nobody asked for`);
    this.reads.delete(key);
    if (bound >= 0 && validUntilMs > tickedMs) this.answer(call, this.revisions[bound]!);
  }

  private answer(call: number, revision: number): void {
    this.observer.callAnswered(CLIENT, call, { revision, logTimeMs: 0, bytes: NO_BYTES }, GROUP);
  }
}
