import type { Code, QuorateError } from "@quorate/base";
import { showBallot } from "@quorate/paxos";
import type { CallKind } from "../../world/facts/observer.ts";
import { Checker } from "./checker.ts";

/**
 * Errors that do not indicate a fault of the cluster: aborts and mistakes by the caller, and errors
 * that a machine returns.
 */
const EXPECTED_ERRORS: readonly Code[] = ["ABORTED", "BAD_COMMAND", "COMPACTED", "MACHINE_FAULT", "TOO_LARGE"];

/**
 * Checks K4 to K6: nothing fails without a cause once the healed cluster has settled.
 *
 * Every call that begins from then on is answered, no session in use expires, no lock is lost, and
 * the leader keeps leading.
 */
export class CalmChecker extends Checker {
  /**
   * The nodes that must work without failures now. Empty outside the calm phase, which begins when
   * the healed cluster has settled, and ends before the clients finish.
   */
  #calmNodes: readonly number[] = [];
  #leader = 0;
  /** The ballot of the leader. */
  #ballot = 0;
  /** Calls that began since the cluster settled. */
  readonly #calls = new Map<number, string>();
  /** The sessions that sent a request since the cluster settled, each with its client. */
  readonly #sessions = new Map<number, number>();
  readonly #deadProcesses = new Set<number>();

  /** Whether nothing may fail now. */
  get isCalm(): boolean {
    return this.#calmNodes.length > 0;
  }

  override calmed(core: readonly number[]): void {
    this.#calmNodes = core;
    for (const id of core) {
      const { openBallot } = this.ghost.node(id);
      if (openBallot <= this.#ballot) continue;
      this.#leader = id;
      this.#ballot = openBallot;
    }
  }

  override calmOver(): void {
    this.#calmNodes = [];
    this.#calls.clear();
    this.#sessions.clear();
  }

  override processDied(process: number): void {
    this.#deadProcesses.add(process);
  }

  override roleChanged(node: number, _leader: number, openBallot: number): void {
    const leadsInOtherBallot = openBallot !== 0 && openBallot !== this.#ballot;
    const hasStoppedLeading = openBallot === 0 && node === this.#leader;
    if (!this.#calmNodes.includes(node) || (!leadsInOtherBallot && !hasStoppedLeading)) return;
    const what = openBallot === 0 ? "stops leading" : `leads in ballot ${showBallot(openBallot)}`;
    this.report("K6", `node ${node} ${what}, though nothing disturbs ballot ${showBallot(this.#ballot)}`);
  }

  override callInvoked(client: number, call: number, kind: CallKind, machine: string): void {
    if (this.#calmNodes.length > 0) this.#calls.set(call, `a ${kind} of ${machine} by client ${client}`);
  }

  override callAnswered(_client: number, call: number): void {
    this.#calls.delete(call);
  }

  override callFailed(_client: number, call: number, error: QuorateError): void {
    const what = this.#calls.get(call);
    this.#calls.delete(call);
    if (what === undefined || EXPECTED_ERRORS.includes(error.code)) return;
    this.report("K4", `${what} failed with ${error.code}, though nothing disturbs the cluster: ${error.message}`);
  }

  override requestSent(client: number, session: number): void {
    if (this.#calmNodes.length > 0) this.#sessions.set(session, client);
  }

  /** Called when a session has expired. */
  expired(session: number): void {
    const client = this.#sessions.get(session);
    if (client === undefined || this.#deadProcesses.has(client)) return;
    this.report("K5", `session ${session} expired while client ${client} used it and nothing disturbed the cluster`);
  }

  /** Called when a client notices that it lost locks that nobody released by force. */
  lockLost(client: number, locks: string, token: number): void {
    if (this.#calmNodes.length === 0) return;
    this.report("K5", `client ${client} lost ${locks} (token ${token}), though nothing disturbs the cluster`);
  }
}
