import { crc32c, type RequestId } from "@quorate/base";
import { mayResultDiffer } from "../../world/state/impure-parts.ts";
import { beginsLossyTimeline, commandsOf, timelineOf } from "../../world/state/value.ts";
import {
  type BatchCommand,
  type Composite,
  type Reply,
  SESSION_MACHINE,
  sessionCommands,
  sessionResults,
} from "@quorate/machine";
import type { Entry } from "@quorate/paxos";
import { GhostSessions } from "../ghost/sessions.ts";
import type { SettledRequest } from "../ghost/step-outcomes.ts";
import type { CallKind } from "../../world/facts/observer.ts";
import { Checker } from "./checker.ts";

interface Effect {
  readonly revision: number;
  readonly replyChecksum: number;
  /** The ballot in which the batch with this request was first proposed. */
  origin: number;
}

/** A slot, as the first node has applied it. */
interface Step {
  readonly node: number;
  readonly entry: Entry;
  readonly tookEffect: boolean;
  readonly logTimeMs: number;
  /** Whether an evicted session must live until it expires (rule 25). */
  readonly keepsEvicted: boolean;
  readonly settledRequests: readonly SettledRequest[];
}

/**
 * Checks F1 to F3: each request takes effect at most once, always gets the same reply, and has no
 * effect after its session has ended. Also checks that clients learn the true outcome of their
 * calls (J2, J3), and that revisions increase from call to call (J1).
 */
export class SessionChecker extends Checker {
  /** The state of sessions, computed from the log alone. */
  readonly sessions: GhostSessions = new GhostSessions();
  readonly #effects = new Map<string, Effect>();
  readonly #requestsByRevision = new Map<number, string>();
  /**
   * Requests whose caller was told that they were not applied, each with a description of the call.
   */
  readonly #deniedRequests = new Map<string, string>();
  /** Requests whose caller was told that the outcome is unknown. */
  readonly #unknownRequests = new Set<string>();
  /**
   * For each open call of a command: the highest revision that any client had received when the
   * call began. The key is the number of the call.
   */
  readonly #calls = new Map<number, number>();
  /** The highest revision in any reply to a command so far. */
  #highestAnswered = 0;
  readonly #steps: Step[] = [];
  /** The last timeline that a batch has begun. */
  #timeline = 0;

  override continueFrom(earlier: this, chosenTo: number): void {
    for (const step of earlier.#steps) if (step.entry.slot <= chosenTo) this.#take(step);
  }

  /**
   * Checks the effect of each request. When the first node applies a slot, this method also updates
   * the sessions, and checks that the sessions of the commands were alive.
   */
  override applied(node: number, entry: Entry, tookEffect: boolean, { logTimeMs, versions }: Composite): void {
    const keepsEvicted = (versions.get(SESSION_MACHINE) ?? 0) >= 8;
    this.#take({ node, entry, tookEffect, logTimeMs, keepsEvicted, settledRequests: this.ghost.outcomes.all });
  }

  #take(step: Step): void {
    const { node, entry, tookEffect, logTimeMs, settledRequests } = step;
    const { impureMachine } = this.ghost.run;
    for (const [index, settled] of settledRequests.entries()) {
      const mayDiffer = impureMachine !== undefined && mayResultDiffer(commandsOf(entry.bytes)[index]!, impureMachine);
      this.#recordEffect(node, settled, mayDiffer);
    }
    if (entry.slot <= (this.#steps.at(-1)?.entry.slot ?? 0)) return;
    this.#steps.push(step);
    if (!tookEffect || entry.kind !== "batch") return;
    this.sessions.beginBatch();
    this.sessions.advanceTo(logTimeMs);
    if (timelineOf(entry.bytes) > this.#timeline) {
      this.#timeline = timelineOf(entry.bytes);
      if (beginsLossyTimeline(entry.bytes)) this.sessions.endAll("a failover has lost entries");
    }
    const commands = commandsOf(entry.bytes);
    for (const [index, command] of commands.entries()) {
      this.sessions.setCommandIndex(index);
      this.#checkSettlement(step, command, settledRequests[index]!);
    }
  }

  #recordEffect(node: number, { request, settlement }: SettledRequest, mayDiffer: boolean): void {
    if (settlement.error !== "" || settlement.revision === 0) return;
    const id = requestKeyOf(request);
    if (request.session === 0) {
      // A request that opens a session may be applied twice. If a copy of it arrives after that
      // session has ended, the copy opens another session, which no client uses. The leader's dates,
      // firings and pieces of outcomes have no session either.
      this.#requestsByRevision.set(settlement.revision, id);
      return;
    }
    const replyChecksum = crc32c(settlement.bytes);
    const firstEffect = this.#effects.get(id);
    if (firstEffect === undefined) {
      this.#effects.set(id, { revision: settlement.revision, replyChecksum, origin: 0 });
      this.#requestsByRevision.set(settlement.revision, id);
      const denial = this.#deniedRequests.get(id);
      if (denial !== undefined)
        this.report(
          "J3",
          `request ${id} was applied at revision ${settlement.revision}, but ${denial}, outcome not-applied`,
        );
      return;
    }
    if (firstEffect.revision !== settlement.revision) {
      const bothRevisions = `${firstEffect.revision} and ${settlement.revision} (on node ${node})`;
      this.report("F1", `request ${id} was applied twice, at revisions ${bothRevisions}`);
    } else if (firstEffect.replyChecksum !== replyChecksum && !mayDiffer) {
      this.report("F2", `request ${id} has a different result on node ${node} than on the first node`);
    }
  }

  #checkSettlement(step: Step, command: BatchCommand, settled: SettledRequest): void {
    const { node, logTimeMs, keepsEvicted } = step;
    const { slot, origin } = step.entry;
    const { request, settlement, isNew } = settled;
    const id = requestKeyOf(request);
    if (request.session === 0) {
      // The leader also sends dates, firings and pieces of outcomes without a session.
      if (!isNew || settlement.error !== "" || command.machine !== SESSION_MACHINE) return;
      const { session, ttlMs } = sessionResults.decodeOpened(settlement.bytes);
      return this.sessions.add(session, ttlMs, logTimeMs, this.ghost.trueMs);
    }
    const effect = this.#effects.get(id);
    if (effect !== undefined && isNew) effect.origin = origin;
    if (effect !== undefined && !isNew && settlement.revision > 0 && effect.origin !== origin) {
      this.coverage.hit("retry answered from the session after a fail-over");
    }
    const isSessionAlive = this.sessions.isAlive(request.session);
    if (isNew && !isSessionAlive) {
      const why = `session ${request.session} is over: ${this.sessions.whyEnded(request.session)}`;
      this.report(
        "F3",
        `request ${id} was applied on node ${node} at revision ${settlement.revision} in slot ${slot}, but ${why}`,
      );
    } else if (settlement.error === "SESSION_ENDED" && isSessionAlive) {
      // Only an eviction has a message.
      if (settlement.bytes.length > 0) {
        if (!keepsEvicted) this.sessions.end(request.session, "too many of its results were unconfirmed");
        return;
      }
      this.report(
        "F3",
        `request ${id} was refused on node ${node} in slot ${slot} because its session had ended, but that session is alive`,
      );
    }
    if (isNew && settlement.error === "" && command.machine === SESSION_MACHINE)
      this.#applySessionCommand(request.session, command, logTimeMs);
  }

  #applySessionCommand(session: number, { command }: BatchCommand, logTimeMs: number): void {
    const { kind } = sessionCommands.decode(command);
    if (kind === "renew") this.sessions.renew(session, logTimeMs, this.ghost.trueMs);
    if (kind === "close") this.sessions.end(session, "it was closed");
  }

  // ── outcomes that callers were told ──

  get highestAnswered(): number {
    return this.#highestAnswered;
  }

  override callInvoked(_client: number, call: number, kind: CallKind): void {
    if (kind === "call") this.#calls.set(call, this.#highestAnswered);
  }

  /**
   * Checks J1 for all machines: a call that begins after another one was answered has a higher
   * revision.
   */
  override callAnswered(client: number, call: number, { revision }: Reply): void {
    const revisionBeforeCall = this.#calls.get(call);
    if (revisionBeforeCall === undefined) return;
    this.#calls.delete(call);
    this.#highestAnswered = Math.max(this.#highestAnswered, revision);
    if (revision > revisionBeforeCall) return;
    const before = `a client had already received revision ${revisionBeforeCall} before the call began`;
    this.report("J1", `call ${call} of client ${client} was applied at revision ${revision}, but ${before}`);
  }

  override callFailed(_client: number, call: number): void {
    this.#calls.delete(call);
  }

  /**
   * Checks that an acknowledged write is in the log at the revision that the client received (J2).
   */
  checkAcknowledged(revision: number, what: string): void {
    if (!this.#requestsByRevision.has(revision)) {
      this.report("J2", `${what} was acknowledged at revision ${revision}, but the log has no request there`);
    }
  }

  /**
   * Checks a reply against the log: the log must have a request at the revision of the reply (J2),
   * and the result of this request must be the same (F2).
   */
  checkReply(reply: Reply, what: string): void {
    this.checkAcknowledged(reply.revision, what);
    const effect = this.#effects.get(this.#requestsByRevision.get(reply.revision) ?? "");
    if (effect === undefined || effect.replyChecksum === crc32c(reply.bytes)) return;
    this.report("F2", `${what} received a different result than the log has at revision ${reply.revision}`);
  }

  /**
   * Checks that a request is never applied if its client received the outcome `not-applied` (J3).
   */
  checkNotApplied(request: RequestId, what: string): void {
    const id = requestKeyOf(request);
    this.#deniedRequests.set(id, what);
    const effect = this.#effects.get(id);
    if (effect !== undefined)
      this.report("J3", `request ${id} was applied at revision ${effect.revision}, but ${what}, outcome not-applied`);
  }

  /** Records that a client was told that the outcome of this request is unknown. */
  addUnknown(request: RequestId): void {
    this.#unknownRequests.add(requestKeyOf(request));
  }

  /**
   * Counts the requests with an unknown outcome: those that were applied, and those that were not.
   * Called at the end of a run.
   */
  countUnknownOutcomes(): void {
    for (const id of this.#unknownRequests) {
      this.coverage.hit(this.#effects.has(id) ? "unknown outcome, applied" : "unknown outcome, not applied");
    }
  }
}

function requestKeyOf({ session, number }: RequestId): string {
  return `${session}:${number}`;
}
